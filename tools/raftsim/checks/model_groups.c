/* model_groups.c - the model's consumer groups.
 *
 * Simulated clients give a stream one group, whose name is a letter, and send each command in
 * the one form that is named above its function. */
#include <string.h>

#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/world/world.h"

/* Logical sizes of the records of server/kv/types/kv_groups.h, without IDs and consumers' names. */
enum { GROUP_BYTES = 42, CONSUMER_BYTES = 40, INACTIVE_BYTES = 8, PENDING_BYTES = 48 };
enum { CONSUMERS_MAX = 16, NAME_SIZE = 32 };

struct pending {
    struct kv_stream_id id;
    u32 consumer; /* checksum of the name */
    u32 deliveries;
    u64 delivered_ms;
};

struct consumer {
    char name[NAME_SIZE];
    u64 seen_ms;
    bool is_active; /* since seen_ms; otherwise it never was */
};

struct model_consumer_group {
    struct kv_stream_id delivered;
    struct consumer consumers[CONSUMERS_MAX]; /* by name */
    u32 consumer_count;
    u32 count;
    struct pending pending[]; /* by ID */
};

struct access {
    struct model *model;
    const struct model_call *call;
    struct model_item *item;
    u64 now_ms;
};

static u32 checksum(const struct kv_argument *text)
{
    return crc32c(0, text->data, text->size);
}

static i64 id_reply(struct kv_stream_id id)
{
    u8 text[KV_STREAM_ID_TEXT_SIZE];
    return crc32c(0, text, kv_stream_id_format(id, text));
}

static i64 array_of(const i64 *elements, size_t count)
{
    i64 all = 0;
    for (size_t i = 0; i < count; i++)
        all = model_answer_add(all, elements[i]);
    return all;
}

static u64 pending_bytes(struct kv_stream_id id)
{
    u8 stored[KV_STREAM_ID_SIZE_MAX];
    return PENDING_BYTES + 2 * (u64)kv_stream_id_store(id, stored).size;
}

static void remove_pending(const struct access *access, u32 at)
{
    struct model_consumer_group *group = access->item->group;
    model_resize(access->model, access->item, 0, pending_bytes(group->pending[at].id));
    memmove(&group->pending[at], &group->pending[at + 1],
            (--group->count - at) * sizeof(struct pending));
}

/* Sets `*at` to the consumer's position, or to the one that it would get. */
static bool find_consumer(const struct model_consumer_group *group, const struct kv_argument *name,
                          u32 *at)
{
    char text[NAME_SIZE] = "";
    ASSERT(name->size < NAME_SIZE);
    memcpy(text, name->data, name->size);
    for (*at = 0; *at < group->consumer_count; ++*at) {
        int order = strcmp(group->consumers[*at].name, text);
        if (order >= 0)
            return order == 0;
    }
    return false;
}

static void touch_consumer(const struct access *access, const struct kv_argument *name,
                           bool is_active)
{
    struct model_consumer_group *group = access->item->group;
    u32 at;
    bool exists = find_consumer(group, name, &at);
    struct consumer *consumer = &group->consumers[at];
    if (!exists) {
        ASSERT(group->consumer_count < CONSUMERS_MAX);
        memmove(consumer + 1, consumer, (group->consumer_count++ - at) * sizeof(*consumer));
        *consumer = (struct consumer){.is_active = true};
        memcpy(consumer->name, name->data, name->size);
        model_resize(access->model, access->item, CONSUMER_BYTES + 2 * (u64)name->size, 0);
    }
    model_resize(access->model, access->item, is_active ? 0 : INACTIVE_BYTES,
                 consumer->is_active ? 0 : INACTIVE_BYTES);
    consumer->is_active = is_active;
    consumer->seen_ms = access->now_ms;
}

/* XGROUP CREATE key group ms */
static struct model_answer create(const struct access *access)
{
    struct model_item *item = access->item;
    if (item->group != NULL)
        return model_error("BUSYGROUP");
    item->group = sim_alloc_zero(1, sizeof(*item->group));
    item->group->delivered.ms = model_argument(access->call, 3);
    model_add_totals(access->model, item);
    model_resize(access->model, item, GROUP_BYTES, 0);
    model_touch(access->model, item);
    return model_number(MODEL_OK);
}

/* XGROUP CREATECONSUMER key group consumer */
static struct model_answer create_consumer(const struct access *access)
{
    const struct kv_argument *name = &access->call->arguments[3];
    u32 at;
    if (find_consumer(access->item->group, name, &at))
        return model_number(0);
    touch_consumer(access, name, access->model->now.level < FEATURE_VERSIONS);
    model_touch(access->model, access->item);
    return model_number(1);
}

static bool find_undelivered(const struct model_item *item, struct model_entry *entry)
{
    struct kv_stream_id next = item->group->delivered;
    return kv_stream_id_increment(&next) && model_stream_seek(item, next, entry);
}

bool model_group_is_ready(const struct model_item *item)
{
    struct model_entry entry;
    return item->group != NULL && find_undelivered(item, &entry);
}

/* XREADGROUP GROUP group consumer COUNT n [BLOCK ms] STREAMS key > */
static struct model_answer deliver(const struct access *access)
{
    struct model_item *item = access->item;
    const struct kv_argument *name = &access->call->arguments[2];
    struct model_entry entry;
    if (!find_undelivered(item, &entry))
        return model_number(MODEL_ABORTED); /* a null array */
    touch_consumer(access, name, true);
    i64 entries = 0;
    for (u64 i = 0; i < model_argument(access->call, 4) && find_undelivered(item, &entry); i++) {
        item->group = sim_resize(item->group, sizeof(*item->group) + (item->group->count + 1U) *
                                                                         sizeof(struct pending));
        item->group->pending[item->group->count++] =
            (struct pending){entry.id, checksum(name), 1, access->now_ms};
        item->group->delivered = entry.id;
        model_resize(access->model, item, pending_bytes(entry.id), 0);
        entries = model_answer_add(entries, entry.reply);
    }
    model_touch(access->model, item);
    return model_number(array_of((const i64[]){crc32c(0, item->key, item->key_size), entries}, 2));
}

/* Finds the position of the pending entry whose ID is this argument. */
static bool find_pending(const struct access *access, u32 argument, u32 *at)
{
    const struct model_consumer_group *group = access->item->group;
    struct kv_stream_id id;
    ASSERT(kv_stream_id_parse(&access->call->arguments[argument], &id, NULL));
    for (*at = 0; group != NULL && *at < group->count; ++*at) {
        if (group->pending[*at].id.ms == id.ms && group->pending[*at].id.sequence == id.sequence)
            return true;
    }
    return false;
}

/* XACK key group id */
static struct model_answer acknowledge(const struct access *access)
{
    u32 at;
    if (!find_pending(access, 2, &at))
        return model_number(0);
    remove_pending(access, at);
    model_touch(access->model, access->item);
    return model_number(1);
}

/* XPENDING key group - + n */
static struct model_answer list_pending(const struct access *access)
{
    const struct model_consumer_group *group = access->item->group;
    i64 rows = 0;
    for (u32 i = 0; i < u64_min(group->count, model_argument(access->call, 4)); i++) {
        const struct pending *pending = &group->pending[i];
        const i64 row[] = {id_reply(pending->id), pending->consumer,
                           (i64)(access->now_ms - pending->delivered_ms), pending->deliveries};
        rows = model_answer_add(rows, array_of(row, ARRAY_LENGTH(row)));
    }
    return model_number(rows);
}

static i64 field_of(const char *name, i64 value)
{
    return array_of((const i64[]){crc32c(0, name, strlen(name)), value}, 2);
}

/* XINFO CONSUMERS key group */
static struct model_answer list_consumers(const struct access *access)
{
    const struct model_consumer_group *group = access->item->group;
    i64 rows = 0;
    for (u32 i = 0; i < group->consumer_count; i++) {
        const struct consumer *consumer = &group->consumers[i];
        u32 name = crc32c(0, consumer->name, strlen(consumer->name));
        i64 idle_ms = (i64)(access->now_ms - consumer->seen_ms);
        i64 pending = 0;
        for (u32 j = 0; j < group->count; j++)
            pending += group->pending[j].consumer == name;
        i64 row = field_of("name", name) + field_of("pending", pending) + field_of("idle", idle_ms);
        if (access->model->now.level >= FEATURE_VERSIONS)
            row += field_of("inactive", consumer->is_active ? idle_ms : -1);
        rows = model_answer_add(rows, row);
    }
    return model_number(rows);
}

/* Finds the stream's entry, or else drops it from the pending ones. */
static bool find_or_drop(const struct access *access, u32 at, struct model_entry *entry)
{
    const struct kv_stream_id id = access->item->group->pending[at].id;
    if (model_stream_seek(access->item, id, entry) && !kv_stream_id_is_less(id, entry->id))
        return true;
    remove_pending(access, at);
    model_touch(access->model, access->item);
    return false;
}

static bool is_idle_enough(const struct access *access, u32 at)
{
    return access->now_ms - access->item->group->pending[at].delivered_ms >=
           model_argument(access->call, 3);
}

/* Gives the pending entry to the claiming consumer. */
static void transfer(const struct access *access, u32 at, bool is_delivery)
{
    const struct kv_argument *name = &access->call->arguments[2];
    struct pending *pending = &access->item->group->pending[at];
    touch_consumer(access, name, true);
    *pending = (struct pending){pending->id, checksum(name), pending->deliveries + is_delivery,
                                access->now_ms};
    model_touch(access->model, access->item);
}

/* XCLAIM key group consumer idle id [JUSTID] */
static struct model_answer claim(const struct access *access)
{
    bool only_ids = access->call->count > 5;
    struct model_entry entry;
    u32 at;
    if (!find_pending(access, 4, &at) || !find_or_drop(access, at, &entry) ||
        !is_idle_enough(access, at))
        return model_number(0);
    transfer(access, at, !only_ids);
    i64 reply = only_ids ? id_reply(entry.id) : entry.reply;
    return model_number(array_of(&reply, 1));
}

/* XAUTOCLAIM key group consumer idle 0 COUNT 1 */
static struct model_answer claim_first(const struct access *access)
{
    const struct model_consumer_group *group = access->item->group;
    i64 reply[3] = {0}; /* cursor, claimed entries, deleted IDs */
    bool found = false;
    u32 next = 0;
    for (; !found && next < u64_min(group->count, 10); next++) {
        const struct kv_stream_id id = group->pending[next].id;
        struct model_entry entry;
        if (!find_or_drop(access, next, &entry)) {
            reply[2] = model_answer_add(0, id_reply(id));
            break;
        }
        found = is_idle_enough(access, next);
        if (!found)
            continue;
        transfer(access, next, true);
        reply[1] = model_answer_add(0, entry.reply);
    }
    reply[0] = id_reply(next < group->count ? group->pending[next].id : KV_STREAM_ID_MIN);
    return model_number(array_of(reply, ARRAY_LENGTH(reply)));
}

struct model_answer model_group_command(struct model *model, const struct model_call *call)
{
    enum kv_command code = call->code;
    bool reads_group = code == KV_XREADGROUP || code == KV_RAFT_XREADY;
    u32 key = code == KV_XGROUP || code == KV_XINFO ? 1 : reads_group ? call->count - 2 : 0;
    const struct access access = {model, call, model_item(model, &call->arguments[key]),
                                  model->now.time_ns / NS_PER_MS};
    if (model_is_too_new(model, code))
        return model_error("ERR");
    if (code == KV_XACK)
        return acknowledge(&access);
    if ((code == KV_XGROUP || code == KV_XINFO) && access.item->value == NULL)
        return model_error("ERR");
    if (code == KV_XGROUP && kv_word_is(&call->arguments[0], "create"))
        return create(&access);
    if (access.item->group == NULL)
        return model_error("NOGROUP");
    if (code == KV_XGROUP || code == KV_XINFO)
        return code == KV_XGROUP ? create_consumer(&access) : list_consumers(&access);
    if (code == KV_RAFT_XREADY)
        return model_number(model_group_is_ready(access.item));
    return code == KV_XREADGROUP ? deliver(&access)
           : code == KV_XPENDING ? list_pending(&access)
           : code == KV_XCLAIM   ? claim(&access)
                                 : claim_first(&access);
}
