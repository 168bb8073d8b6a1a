/* model_collections.c - the model's lists, hashes, sets, sorted sets and streams.
 *
 * A collection's value is a plain array of elements, which hold checksums instead of strings.
 * Scores are integers, and members of a sorted set differ within their first eight bytes. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/world/world.h"

enum { ENTRY_OVERHEAD_BYTES = 8, SCORE_BYTES = 8, TOTALS_BYTES = 33 };
enum { EXPIRY_BYTES = 9 + ENTRY_OVERHEAD_BYTES }; /* plus the name of the field or key */

struct element {
    u32 name;      /* checksum of the element, field or member; of a stream entry's field */
    u32 value;     /* checksum of the value in a hash or stream */
    u64 order[2];  /* score and first bytes of the member; or a stream entry's ID */
    u64 bytes;     /* logical size */
    u64 due_ms;    /* when a field expires; 0: never */
    bool dated;    /* that is a date, not log time */
    u32 name_size; /* of a field that expires */
};

static u32 checksum(const struct kv_argument *text)
{
    return crc32c(0, text->data, text->size);
}

static u32 length_of(const struct model_item *item)
{
    return item->value_size / (u32)sizeof(struct element);
}

static struct element *elements_of(const struct model_item *item)
{
    return (struct element *)(void *)item->value;
}

/* The position of an element, or the length if it is absent. */
static u32 position_of(const struct model_item *item, const struct kv_argument *name)
{
    u32 wanted = checksum(name);
    u32 at = 0;
    while (at < length_of(item) && elements_of(item)[at].name != wanted)
        at++;
    return at;
}

void model_resize(struct model *model, struct model_item *item, u64 added, u64 removed)
{
    item->collection_bytes += added - removed;
    model->used_bytes += added - removed;
}

static void insert(struct model *model, struct model_item *item, enum kv_type type, u32 at,
                   struct element element)
{
    if (item->value == NULL)
        model_create(model, item, type);
    u32 length = length_of(item);
    item->value_size += (u32)sizeof(element);
    item->value = sim_resize(item->value, item->value_size);
    memmove(elements_of(item) + at + 1, elements_of(item) + at, (length - at) * sizeof(element));
    elements_of(item)[at] = element;
    model_resize(model, item, element.bytes, 0);
}

static struct element take(struct model *model, struct model_item *item, u32 at)
{
    const struct element element = elements_of(item)[at];
    item->value_size -= (u32)sizeof(element);
    memmove(elements_of(item) + at, elements_of(item) + at + 1,
            (length_of(item) - at) * sizeof(element));
    model_resize(model, item, 0, element.bytes);
    return element;
}

/* Simulated hashes are never too large for an order, and never renamed. */
static void resize_index(struct model *model, struct model_item *hash)
{
    bool uses_clock[2] = {false, false};
    u64 bytes = 0;
    if (hash->ordered && length_of(hash) > 1)
        bytes = 1 + ENTRY_OVERHEAD_BYTES + 2 * (u64)length_of(hash);
    for (u32 i = 0; i < length_of(hash); i++) {
        const struct element *field = &elements_of(hash)[i];
        if (field->due_ms == 0)
            continue;
        bytes += 2 * ((u64)EXPIRY_BYTES + field->name_size);
        bytes += uses_clock[field->dated] ? 0 : EXPIRY_BYTES + hash->key_size;
        uses_clock[field->dated] = true;
    }
    model_resize(model, hash, bytes, hash->index_bytes);
    hash->index_bytes = bytes;
}

/* Ends a command that changed the collection. */
static void commit(struct model *model, struct model_item *item)
{
    if (item->type == KV_TYPE_HASH)
        resize_index(model, item);
    model_touch(model, item);
    if (length_of(item) == 0 && item->type != KV_TYPE_STREAM)
        (void)model_remove(model, item);
}

static bool is_due(const struct model *model, const struct element *field)
{
    return model_has_passed(model, field->due_ms, field->dated);
}

/* ---- replies ---- */

static i64 pair(i64 first, i64 second)
{
    return model_answer_add(model_answer_add(0, first), second);
}

static i64 score_reply(const struct element *element)
{
    char text[24];
    return crc32c(0, text, (size_t)snprintf(text, sizeof(text), "%" PRIu64, element->order[0]));
}

static i64 id_reply(const struct element *element)
{
    char text[48];
    int size =
        snprintf(text, sizeof(text), "%" PRIu64 "-%" PRIu64, element->order[0], element->order[1]);
    return crc32c(0, text, (size_t)size);
}

struct model_answer model_contents(const struct model *model, const struct model_item *item)
{
    i64 all = 0;
    for (u32 i = 0; i < length_of(item); i++) {
        const struct element *element = &elements_of(item)[i];
        if (is_due(model, element))
            continue;
        if (item->type == KV_TYPE_LIST)
            all = model_answer_add(all, element->name);
        else if (item->type == KV_TYPE_ZSET)
            all = model_answer_add(all, pair(element->name, score_reply(element)));
        else if (item->type == KV_TYPE_STREAM)
            all =
                model_answer_add(all, pair(id_reply(element), pair(element->name, element->value)));
        else /* in any order */
            all += item->type == KV_TYPE_HASH ? pair(element->name, element->value) : element->name;
    }
    return model_number(all);
}

/* ---- commands ---- */

/* A call, and its first key. */
struct access {
    struct model *model;
    const struct model_call *call;
    struct model_item *item;
    enum kv_type type;
};

/* Simulated clients always read whole values. */
static struct model_answer contents(const struct access *access)
{
    return model_contents(access->model, access->item);
}

static struct model_answer length(const struct access *access)
{
    return model_number(length_of(access->item));
}

static struct model_answer push(const struct access *access)
{
    struct model_item *item = access->item;
    for (u32 i = 1; i < access->call->count; i++) {
        const struct kv_argument *text = &access->call->arguments[i];
        insert(access->model, item, KV_TYPE_LIST,
               access->call->code == KV_LPUSH ? 0 : length_of(item),
               (struct element){checksum(text), .bytes = text->size + ENTRY_OVERHEAD_BYTES});
    }
    commit(access->model, item);
    return length(access);
}

static struct model_answer pop(const struct access *access)
{
    struct model_item *item = access->item;
    if (item->value == NULL)
        return model_number(MODEL_NULL);
    bool left = access->call->code == KV_LPOP || access->call->code == KV_BLPOP;
    u32 at = left ? 0 : length_of(item) - 1;
    const struct element element = take(access->model, item, at);
    commit(access->model, item);
    return model_number(element.name);
}

/* BLPOP and BRPOP, on keys that are lists or absent. The store itself never blocks. */
static struct model_answer pop_first(const struct access *access)
{
    struct access each = *access;
    for (u32 i = 0; i + 1 < access->call->count; i++) {
        const struct kv_argument *key = &access->call->arguments[i];
        each.item = model_item(access->model, key);
        if (each.item->value != NULL)
            return model_number(pair(checksum(key), pop(&each).number));
    }
    return model_number(MODEL_ABORTED); /* a null array */
}

/* Between two different lists. */
static struct model_answer rpoplpush(const struct access *access)
{
    if (access->item->value == NULL)
        return model_number(MODEL_NULL);
    struct model_item *target = model_item(access->model, &access->call->arguments[1]);
    ASSERT(target != access->item);
    insert(access->model, target, KV_TYPE_LIST, 0,
           elements_of(access->item)[length_of(access->item) - 1]);
    commit(access->model, target);
    return pop(access);
}

/* HSET and SADD, with one element. */
static struct model_answer put(const struct access *access)
{
    const struct kv_argument *arguments = access->call->arguments;
    struct element element = {checksum(&arguments[1]),
                              .bytes = arguments[1].size + ENTRY_OVERHEAD_BYTES};
    u32 at = position_of(access->item, &arguments[1]);
    bool exists = at < length_of(access->item);
    if (access->type == KV_TYPE_HASH) {
        element.value = checksum(&arguments[2]);
        element.bytes += arguments[2].size;
    } else if (exists) {
        return model_number(0);
    }
    if (!exists && length_of(access->item) == 1)
        access->item->ordered = access->model->now.level >= FEATURE_VOLUME;
    if (exists)
        (void)take(access->model, access->item, at);
    insert(access->model, access->item, access->type, at, element);
    commit(access->model, access->item);
    return model_number(!exists);
}

/* HDEL, SREM and ZREM, with one element. */
static struct model_answer remove_named(const struct access *access)
{
    u32 at = position_of(access->item, &access->call->arguments[1]);
    if (at == length_of(access->item))
        return model_number(0);
    (void)take(access->model, access->item, at);
    commit(access->model, access->item);
    return model_number(1);
}

/* Only of a hash that has never been written below FEATURE_VOLUME. */
static struct model_answer hkeys(const struct access *access)
{
    i64 all = 0;
    for (u32 i = 0; i < length_of(access->item); i++)
        if (!is_due(access->model, &elements_of(access->item)[i]))
            all = model_answer_add(all, elements_of(access->item)[i].name);
    return model_number(all);
}

static struct model_answer hget(const struct access *access)
{
    u32 at = position_of(access->item, &access->call->arguments[1]);
    if (at == length_of(access->item) || is_due(access->model, &elements_of(access->item)[at]))
        return model_number(MODEL_NULL);
    return model_number(elements_of(access->item)[at].value);
}

static u64 log_ms(const struct model *model)
{
    return (model->now.time_ns + NS_PER_MS - 1) / NS_PER_MS;
}

static void set_due(const struct access *access, const struct kv_argument *name, u64 due_ms)
{
    struct element *field = &elements_of(access->item)[position_of(access->item, name)];
    field->due_ms = due_ms;
    field->dated =
        access->call->code == KV_HPEXPIREAT || kv_word_is(&access->call->arguments[1], "pxat");
    if (field->dated && is_due(access->model, field)) { /* the clocks were set back */
        field->due_ms = log_ms(access->model) + due_ms - access->call->wall_us / 1000;
        field->dated = false;
    }
    field->order[1] = 0;
    for (u32 i = 0; i < sizeof(u64); i++)
        field->order[1] = field->order[1] << 8 | (i < name->size ? name->data[i] : 0);
    field->name_size = name->size;
    access->model->next_end_ns = 0; /* the next entry computes it */
    commit(access->model, access->item);
}

/* HSETEX key [PX ttl | PXAT date] FIELDS 1 field value. */
static struct model_answer hsetex(const struct access *access)
{
    const struct model_call *call = access->call;
    const struct model_call hset = {.arguments = &call->arguments[call->count - 3]};
    (void)put(&(struct access){access->model, &hset, access->item, KV_TYPE_HASH});
    if (kv_word_is(&call->arguments[1], "px"))
        set_due(access, &hset.arguments[1], log_ms(access->model) + model_argument(call, 2));
    else if (kv_word_is(&call->arguments[1], "pxat") &&
             model_argument(call, 2) > call->wall_us / 1000)
        set_due(access, &hset.arguments[1], model_argument(call, 2));
    else if (kv_word_is(&call->arguments[1], "pxat"))
        (void)remove_named(&(struct access){access->model, &hset, access->item, KV_TYPE_HASH});
    return model_number(1);
}

/* HPEXPIRE, HPEXPIREAT, HPERSIST and HGETDEL, with one field and no condition. */
static i64 change_field(const struct access *access)
{
    const struct model_call *call = access->call;
    const struct kv_argument *name = &call->arguments[call->count - 1];
    u32 at = position_of(access->item, name);
    if (at == length_of(access->item))
        return call->code == KV_HGETDEL ? MODEL_NULL : -2;
    if (call->code == KV_HPERSIST && elements_of(access->item)[at].due_ms == 0)
        return -1;
    if (call->code == KV_HGETDEL ||
        (call->code == KV_HPEXPIREAT && model_argument(call, 1) <= call->wall_us / 1000)) {
        i64 value = take(access->model, access->item, at).value;
        commit(access->model, access->item);
        return call->code == KV_HGETDEL ? value : 2;
    }
    u64 base_ms = call->code == KV_HPEXPIRE ? log_ms(access->model) : 0;
    set_due(access, name, call->code == KV_HPERSIST ? 0 : base_ms + model_argument(call, 1));
    return 1;
}

static struct model_answer change_fields(const struct access *access)
{
    return model_number(model_answer_add(0, change_field(access)));
}

static bool expires_before(const struct element *one, const struct element *other)
{
    return one->due_ms != other->due_ms ? one->due_ms < other->due_ms
                                        : one->order[1] < other->order[1];
}

u32 model_expire_fields(struct model *model, struct model_item *hash, bool dated, u64 now_ms,
                        u32 limit)
{
    u32 count = 0;
    for (; count < limit; count++) {
        const struct element *first = NULL;
        for (u32 i = 0; i < length_of(hash); i++) {
            const struct element *field = &elements_of(hash)[i];
            if (field->due_ms != 0 && field->dated == dated && field->due_ms <= now_ms &&
                (first == NULL || expires_before(field, first)))
                first = field;
        }
        if (first == NULL)
            break;
        (void)take(model, hash, (u32)(first - elements_of(hash)));
    }
    commit(model, hash);
    return count;
}

u64 model_first_field_ms(const struct model_item *item, bool dated, u64 after_ms)
{
    u64 first_ms = 0;
    for (u32 i = 0; item->type == KV_TYPE_HASH && i < length_of(item); i++) {
        const struct element *field = &elements_of(item)[i];
        if (field->dated == dated && field->due_ms > after_ms &&
            (first_ms == 0 || field->due_ms < first_ms))
            first_ms = field->due_ms;
    }
    return first_ms;
}

/* A write first deletes the field that it names, if that is due. */
static void expire_named_field(const struct access *access)
{
    const struct model_call *call = access->call;
    u32 position = call->code == KV_HSET ? 1 : call->count - 1 - (call->code == KV_HSETEX);
    u32 at = position_of(access->item, &call->arguments[position]);
    if (at == length_of(access->item) || !is_due(access->model, &elements_of(access->item)[at]))
        return;
    (void)take(access->model, access->item, at);
    commit(access->model, access->item);
}

static bool precedes(const struct element *one, const struct element *other)
{
    u32 differing = one->order[0] == other->order[0];
    return one->order[differing] < other->order[differing];
}

/* With one member and a positive increment. */
static struct model_answer zincrby(const struct access *access)
{
    struct model_item *item = access->item;
    const struct kv_argument *member = &access->call->arguments[2];
    struct element element = {
        checksum(member), .bytes = 2 * ((u64)member->size + SCORE_BYTES + ENTRY_OVERHEAD_BYTES)};
    for (u32 i = 0; i < sizeof(u64); i++)
        element.order[1] = element.order[1] << 8 | (i < member->size ? member->data[i] : 0);
    u32 at = position_of(item, member);
    if (at < length_of(item))
        element = take(access->model, item, at);
    element.order[0] += model_argument(access->call, 1);
    for (at = 0; at < length_of(item) && precedes(&elements_of(item)[at], &element);)
        at++;
    insert(access->model, item, KV_TYPE_ZSET, at, element);
    commit(access->model, item);
    return model_number(score_reply(&element));
}

static struct model_answer zpopmin(const struct access *access)
{
    if (access->item->value == NULL)
        return model_number(0);
    const struct element element = take(access->model, access->item, 0);
    commit(access->model, access->item);
    return model_number(pair(element.name, score_reply(&element)));
}

static u64 digits_of(u64 number, u32 bits)
{
    return number == 0 ? 0 : 1 + digits_of(number >> bits, bits);
}

static u64 string_bytes(const struct kv_argument *string)
{
    return digits_of(string->size, 7) + string->size;
}

static u64 id_bytes(const struct element *element)
{
    return 2 + digits_of(element->order[0], 8) + digits_of(element->order[1], 8);
}

void model_add_totals(struct model *model, struct model_item *item)
{
    if (!item->has_totals)
        model_resize(model, item, TOTALS_BYTES + ENTRY_OVERHEAD_BYTES, 0);
    item->has_totals = true;
}

bool model_stream_seek(const struct model_item *item, struct kv_stream_id id,
                       struct model_entry *entry)
{
    for (u32 i = 0; i < length_of(item); i++) {
        const struct element *element = &elements_of(item)[i];
        *entry = (struct model_entry){{element->order[0], element->order[1]},
                                      pair(id_reply(element), pair(element->name, element->value))};
        if (!kv_stream_id_is_less(entry->id, id))
            return true;
    }
    return false;
}

/* XADD key MAXLEN n * field value, where n and the field are constant, n is positive, and neither
 * string is empty. The metadata holds the field's name, and each entry one byte in its place. */
static struct model_answer xadd(const struct access *access)
{
    struct model_item *item = access->item;
    const struct kv_argument *strings = &access->call->arguments[4];
    struct element element = {checksum(&strings[0]),
                              checksum(&strings[1]),
                              {access->call->wall_us / 1000, 0},
                              .bytes = ENTRY_OVERHEAD_BYTES};
    u64 fixed_metadata_bytes = ENTRY_OVERHEAD_BYTES + string_bytes(&strings[0]);
    u64 old_metadata_bytes = 0;
    if (item->value != NULL) {
        const struct element *last = &elements_of(item)[length_of(item) - 1];
        old_metadata_bytes = id_bytes(last) + fixed_metadata_bytes;
        if (!precedes(last, &element)) {
            element.order[0] = last->order[0];
            element.order[1] = last->order[1] + 1;
        }
    }
    element.bytes += id_bytes(&element) + 1 + string_bytes(&strings[1]);
    insert(access->model, item, KV_TYPE_STREAM, length_of(item), element);
    model_resize(access->model, item, id_bytes(&element) + fixed_metadata_bytes,
                 old_metadata_bytes);
    commit(access->model, item);
    if (length_of(item) > model_argument(access->call, 2)) {
        (void)take(access->model, item, 0);
        if (access->model->now.level >= FEATURE_REFUSALS)
            model_add_totals(access->model, item);
        commit(access->model, item); /* a second event */
    }
    return model_number(id_reply(&element));
}

static int compare_members(const void *first, const void *second)
{
    const u64 *one = first;
    const u64 *other = second;
    return (*one > *other) - (*one < *other);
}

/* The string "w:" and the member, as an element of a list. */
static struct element look_up(struct model *model, u64 member, bool *exists)
{
    u8 name[2 + sizeof(member)] = "w:";
    u32 size = 2;
    for (; member != 0; member <<= 8)
        name[size++] = (u8)(member >> 56);
    model_reserve(model);
    const struct model_item *item = model_item(model, &(const struct kv_argument){name, size});
    const struct kv_argument value = {item->value, item->value != NULL ? item->value_size : 0};
    *exists = item->value != NULL;
    return (struct element){checksum(&value), .bytes = value.size + ENTRY_OVERHEAD_BYTES};
}

static void store_list(struct model *model, const struct kv_argument *key,
                       const struct element *elements, u32 count)
{
    model_reserve(model);
    struct model_item *list = model_item(model, key);
    while (count > 0 && length_of(list) > 0)
        (void)take(model, list, 0);
    for (u32 i = 0; i < count; i++)
        insert(model, list, KV_TYPE_LIST, i, elements[i]);
    if (count > 0)
        commit(model, list);
    else
        (void)model_remove(model, list);
}

/* SORT or SORT_RO key ALPHA ASC|DESC LIMIT offset count GET w:* [STORE list]. The members have at
 * most eight bytes, and the list has no expiry. */
static struct model_answer sort(const struct access *access)
{
    enum { ORDER = 2, OFFSET = 4, COUNT = 5, DESTINATION = 9 };
    const struct model_call *call = access->call;
    u32 length = length_of(access->item);
    u64 *members = sim_alloc_zero(length + 1, sizeof(*members));
    struct element *results = sim_alloc_zero(length + 1, sizeof(*results));
    for (u32 i = 0; i < length; i++)
        members[i] = elements_of(access->item)[i].order[1];
    qsort(members, length, sizeof(*members), compare_members);
    u32 count = 0;
    i64 all = 0;
    for (u64 at = model_argument(call, OFFSET); at < length && count < model_argument(call, COUNT);
         at++, count++) {
        bool exists = false;
        u64 rank = kv_word_is(&call->arguments[ORDER], "desc") ? length - 1 - at : at;
        results[count] = look_up(access->model, members[rank], &exists);
        all = model_answer_add(all, exists ? (i64)results[count].name : MODEL_NULL);
    }
    if (call->count > DESTINATION)
        store_list(access->model, &call->arguments[DESTINATION], results, count);
    sim_free(members);
    sim_free(results);
    return model_number(call->count > DESTINATION ? count : all);
}

static const struct {
    enum kv_type type;
    struct model_answer (*execute)(const struct access *access);
} commands[KV_COMMAND_END] = {
    [KV_LPUSH] = {KV_TYPE_LIST, push},
    [KV_RPUSH] = {KV_TYPE_LIST, push},
    [KV_LPOP] = {KV_TYPE_LIST, pop},
    [KV_RPOP] = {KV_TYPE_LIST, pop},
    [KV_RPOPLPUSH] = {KV_TYPE_LIST, rpoplpush},
    [KV_BLPOP] = {KV_TYPE_LIST, pop_first},
    [KV_BRPOP] = {KV_TYPE_LIST, pop_first},
    [KV_BRPOPLPUSH] = {KV_TYPE_LIST, rpoplpush},
    [KV_LLEN] = {KV_TYPE_LIST, length},
    [KV_LRANGE] = {KV_TYPE_LIST, contents},
    [KV_HSET] = {KV_TYPE_HASH, put},
    [KV_HDEL] = {KV_TYPE_HASH, remove_named},
    [KV_HGET] = {KV_TYPE_HASH, hget},
    [KV_HGETALL] = {KV_TYPE_HASH, contents},
    [KV_HKEYS] = {KV_TYPE_HASH, hkeys},
    [KV_HSETEX] = {KV_TYPE_HASH, hsetex},
    [KV_HPEXPIRE] = {KV_TYPE_HASH, change_fields},
    [KV_HPEXPIREAT] = {KV_TYPE_HASH, change_fields},
    [KV_HPERSIST] = {KV_TYPE_HASH, change_fields},
    [KV_HGETDEL] = {KV_TYPE_HASH, change_fields},
    [KV_SADD] = {KV_TYPE_SET, put},
    [KV_SREM] = {KV_TYPE_SET, remove_named},
    [KV_SMEMBERS] = {KV_TYPE_SET, contents},
    [KV_ZINCRBY] = {KV_TYPE_ZSET, zincrby},
    [KV_ZREM] = {KV_TYPE_ZSET, remove_named},
    [KV_ZPOPMIN] = {KV_TYPE_ZSET, zpopmin},
    [KV_ZRANGE] = {KV_TYPE_ZSET, contents},
    [KV_SORT] = {KV_TYPE_ZSET, sort},
    [KV_SORT_RO] = {KV_TYPE_ZSET, sort},
    [KV_XADD] = {KV_TYPE_STREAM, xadd},
    [KV_XRANGE] = {KV_TYPE_STREAM, contents},
};

bool model_is_too_new(const struct model *model, enum kv_command code)
{
    if (kv_command_info(code)->level >= FEATURE_REFUSALS)
        return model->now.level < kv_command_info(code)->level;
    return commands[code].execute != NULL && model->now.level < FEATURE_QUOTAS;
}

struct model_answer model_collection_command(struct model *model, const struct model_call *call)
{
    if ((call->code >= KV_XGROUP && call->code <= KV_XINFO) || call->code == KV_RAFT_XREADY)
        return model_group_command(model, call);
    const struct access access = {model, call, model_item(model, &call->arguments[0]),
                                  commands[call->code].type};
    ASSERT(commands[call->code].execute != NULL);
    if (model_is_too_new(model, call->code))
        return model_error("ERR");
    if (access.item->value != NULL && access.item->type != access.type)
        return model_error("WRONGTYPE");
    if (access.type == KV_TYPE_HASH && model->is_writing)
        expire_named_field(&access);
    // cppcheck-suppress returnDanglingLifetime ; it takes the call for a constructor
    return commands[call->code].execute(&access);
}
