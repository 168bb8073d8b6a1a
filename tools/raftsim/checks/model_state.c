/* model_state.c - see model_state.h. */
#include "tools/raftsim/checks/model_state.h"

#include <stdlib.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/value.h"
#include "tools/raftsim/world/world.h"

enum { KEY_OVERHEAD_BYTES = 80 };

bool model_parse(const struct kv_argument *text, i64 *number)
{
    char digits[VALUE_NUMBER_SIZE + 1] = "";
    u8 canonical[VALUE_NUMBER_SIZE];
    if (text->size > VALUE_NUMBER_SIZE)
        return false;
    memcpy(digits, text->data, text->size);
    *number = strtoll(digits, NULL, 10);
    return value_format_number(*number, canonical) == text->size &&
           memcmp(canonical, digits, text->size) == 0;
}

u64 model_argument(const struct model_call *call, u32 position)
{
    i64 number = 0;
    bool valid = position < call->count && model_parse(&call->arguments[position], &number);
    ASSERT(valid && number >= 0);
    return (u64)number;
}

i64 model_answer_add(i64 answers, i64 next)
{
    return (i64)((u64)answers * 1000003 + (u64)next + 3); /* null and aborted count, too */
}

u64 model_change(u64 revision, const struct kv_argument *key, const struct kv_argument *value)
{
    u64 hash = XXH3_64bits_withSeed(key->data, key->size, revision);
    return value != NULL ? XXH3_64bits_withSeed(value->data, value->size, hash) : hash;
}

/* ---- keys ---- */

static struct model_item *slot_of(struct model_item *items, u32 capacity, const u8 *key, u32 size,
                                  u32 hash)
{
    u32 at = hash & (capacity - 1);
    while (items[at].key != NULL && (items[at].hash != hash || items[at].key_size != size ||
                                     memcmp(items[at].key, key, size) != 0))
        at = (at + 1) & (capacity - 1);
    return &items[at];
}

void model_reserve(struct model *model)
{
    if (model->used * 2 < model->capacity)
        return;
    u32 capacity = model->capacity == 0 ? 64 : model->capacity * 2;
    struct model_item *items = sim_alloc_zero(capacity, sizeof(*items));
    for (u32 i = 0; i < model->capacity; i++) {
        const struct model_item *old = &model->items[i];
        if (old->key != NULL)
            *slot_of(items, capacity, old->key, old->key_size, old->hash) = *old;
    }
    sim_free(model->items);
    model->items = items;
    model->capacity = capacity;
}

struct model_item *model_stored_item(struct model *model, const struct kv_argument *key)
{
    u32 hash = (u32)XXH3_64bits(key->data, key->size);
    struct model_item *item = slot_of(model->items, model->capacity, key->data, key->size, hash);
    if (item->key == NULL) {
        *item = (struct model_item){
            .key = sim_alloc(key->size + 1), .key_size = key->size, .hash = hash};
        memcpy(item->key, key->data, key->size);
        model->used++;
    }
    return item;
}

struct model_item *model_item(struct model *model, const struct kv_argument *key)
{
    struct model_item *item = model_stored_item(model, key);
    if (!model_is_due(model, item))
        return item;
    if (!model->is_writing)
        return &model->absent;
    (void)model_remove(model, item);
    return item;
}

u32 model_group(const struct model_item *item)
{
    return item->hash % MODEL_KEY_GROUPS;
}

static void note_change(struct model *model, const struct model_item *item)
{
    const struct kv_argument key = {item->key, item->key_size};
    const struct kv_argument value = {item->value, item->value_size};
    bool is_string = item->value != NULL && item->type == KV_TYPE_STRING && !item->paged;
    model->changes += model_change(model->now.id.index, &key, is_string ? &value : NULL);
}

u64 model_logical_size(const struct model_item *item)
{
    u64 value_bytes = item->type == KV_TYPE_STRING ? item->value_size : item->collection_bytes;
    return item->value != NULL ? item->key_size + value_bytes + KEY_OVERHEAD_BYTES : 0;
}

static void store(struct model *model, struct model_item *item, u32 offset,
                  const struct kv_argument *data, enum kv_type type, u64 collection_bytes)
{
    model->present += item->value == NULL;
    model->used_bytes -= model_logical_size(item);
    item->type = type;
    item->collection_bytes = collection_bytes;
    item->value_size = offset + data->size;
    item->value = sim_resize(item->value, item->value_size + 1);
    memcpy(item->value + offset, data->data, data->size);
    model->used_bytes += model_logical_size(item);
}

void model_touch(struct model *model, struct model_item *item)
{
    item->revision = model->now.level >= FEATURE_LIVES ? model->now.id.index : 1;
    item->modified = item->revision;
    note_change(model, item);
}

void model_write(struct model *model, struct model_item *item, u32 offset,
                 const struct kv_argument *data)
{
    model_write_part(model, item, offset, data, false);
}

void model_write_part(struct model *model, struct model_item *item, u32 offset,
                      const struct kv_argument *data, bool paged)
{
    store(model, item, offset, data, KV_TYPE_STRING, 0);
    item->paged = paged;
    model_touch(model, item);
}

void model_create(struct model *model, struct model_item *item, enum kv_type type)
{
    store(model, item, 0, &(const struct kv_argument){(const u8 *)"", 0}, type, 0);
}

void model_copy(struct model *model, struct model_item *target, const struct model_item *source)
{
    const struct kv_argument value = {source->value, source->value_size};
    store(model, target, 0, &value, source->type, source->collection_bytes);
    target->paged = source->paged;
    model_touch(model, target);
}

void model_set_expiry(struct model *model, struct model_item *item, u64 end_ns, u64 session)
{
    item->end_ns = end_ns;
    item->date_ms = 0;
    item->session = session;
    if (end_ns != 0)
        model->next_end_ns = u64_min(model->next_end_ns, end_ns);
}

static void drop_value(struct model *model, struct model_item *item)
{
    model->present--;
    model->used_bytes -= model_logical_size(item);
    sim_free(item->value);
    sim_free(item->group);
    *item = (struct model_item){
        .key = item->key, .key_size = item->key_size, .hash = item->hash, .removal = item->removal};
}

static void record_by_name(struct model *model, struct model_item *item)
{
    u64 written = model->now.level >= FEATURE_DUE_KEYS ? item->modified : model->now.id.index;
    u64 at = model->named_count % MODEL_NAMED_REMOVALS;
    model->named = sim_grow(model->named, &model->named_capacity, at, sizeof(*model->named));
    struct model_removal *slot = &model->named[at];
    if (model->named_count >= MODEL_NAMED_REMOVALS)
        model->removed[slot->group] = u64_max(model->removed[slot->group], slot->written);
    item->removal = (struct model_removal){written, model->named_count++, model_group(item)};
    *slot = item->removal;
}

bool model_remove(struct model *model, struct model_item *item)
{
    if (item->value == NULL)
        return false;
    if (model->now.level < FEATURE_LIBRARIES)
        model->removed[model_group(item)] = model->now.id.index;
    else
        record_by_name(model, item);
    drop_value(model, item);
    note_change(model, item);
    return true;
}

void model_clear(struct model *model)
{
    model->flushes++;
    if (model->present == 0)
        return;
    for (u32 i = 0; i < model->capacity; i++)
        if (model->items[i].value != NULL)
            drop_value(model, &model->items[i]);
    model->cleared = model->now.id.index;
    note_change(model, &(const struct model_item){0});
}

/* ---- users and sessions ---- */

struct model_user *model_user(struct model *model, u32 user)
{
    for (u32 i = 0; i < MODEL_USERS_MAX; i++)
        if (model->users[i].name == user)
            return &model->users[i];
    return NULL;
}

bool model_knows_user(struct model *model, u32 user, struct model_answer *error)
{
    bool supported = model->now.level >= FEATURE_OWNERS;
    if (user == 0 || (supported && (!model->has_users || model_user(model, user) != NULL)))
        return true;
    *error = model_error(supported ? "NOPERM" : "ERR");
    return false;
}

struct model_session *model_session(struct model *model, u64 id)
{
    for (u32 i = 0; i < model->session_count; i++)
        if (model->sessions[i].id == id)
            return &model->sessions[i];
    return NULL;
}

struct model_session *model_use_session(struct model *model, u32 user, u64 id,
                                        struct model_answer *error)
{
    if (!model_knows_user(model, user, error))
        return NULL;
    struct model_session *session = model_session(model, id);
    if (session == NULL || session->end_ns == 0 || model_session_is_due(model, session)) {
        *error = model_error("NOSESSION");
        return NULL;
    }
    /* Simulated users lack access to all keys, which a session without an owner requires. */
    if (user != 0 && user != session->owner && (session->owner != 0 || model->has_users)) {
        *error = model_error("NOPERM");
        return NULL;
    }
    session->end_ns = model->now.time_ns + session->ttl_ns;
    return session;
}

void model_end_session(struct model *model, struct model_session *session)
{
    for (u32 i = 0; i < model->capacity; i++)
        if (model->items[i].session == session->id)
            (void)model_remove(model, &model->items[i]);
    sim_free(session->replies);
    const struct model_session *last = &model->sessions[--model->session_count];
    memmove(session, session + 1, (size_t)(last - session) * sizeof(*session));
}

void model_deinit(struct model *model)
{
    for (u32 i = 0; i < model->capacity; i++) {
        sim_free(model->items[i].key);
        sim_free(model->items[i].value);
        sim_free(model->items[i].group);
    }
    for (u32 i = 0; i < model->session_count; i++)
        sim_free(model->sessions[i].replies);
    sim_free(model->items);
    sim_free(model->sessions);
    sim_free(model->named);
    memset(model, 0, sizeof(*model));
}
