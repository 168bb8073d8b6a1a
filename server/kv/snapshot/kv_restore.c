/* kv_restore.c - putting a taken state (kv_snapshot.c has its form) into an empty machine.
 *
 * The pieces may be cut anywhere. What is whole in a piece is read where it lies; a head or a
 * record that is cut is gathered first. Nothing is believed: sizes ask for no memory before the
 * bytes are there, a key that comes twice is refused, and at the end number and digest must be
 * right.
 *
 * Thread: any; the machine is the caller's alone. */
#include "server/kv/snapshot/kv_record.h"
#include "server/kv/types/kv_fields.h"

static bool read_sections(struct kv *kv, const u8 *data)
{
    u64 size = load_u64(data + 24);
    return size <= KV_SECTIONS_SIZE_MAX &&
           kv_sections_checksum(data + KV_STATE_HEAD_SIZE, size) == load_u64(data + 32) &&
           kv_sections_read(kv, data + KV_STATE_HEAD_SIZE, size);
}

static bool read_head(struct kv *kv, const u8 *data)
{
    struct kv_restoring *restoring = &kv->restoring;
    restoring->with_lives = memcmp(data, KV_STATE_MAGIC, KV_STATE_MAGIC_SIZE) == 0;
    if (!restoring->with_lives && memcmp(data, KV_STATE_OLD_MAGIC, KV_STATE_MAGIC_SIZE) != 0)
        return false;
    if (restoring->with_lives && !read_sections(kv, data))
        return false;
    restoring->head_read = true;
    restoring->count = load_u64(data + 8);
    restoring->digest_sum = load_u64(data + 16);
    /* Some have more than others. */
    u64 mean = restoring->count / KV_TABLES;
    kv->table_keys_expected = mean == 0 ? 0 : mean + mean / 16 + 8;
    return true;
}

/* Reads revision and due time of a record, which there are from level FEATURE_LIVES on: the key is
 * written as it was by its entry then. */
static bool read_life(struct kv *kv, const u8 *data, u64 *due_ms)
{
    *due_ms = 0;
    if (!kv->restoring.with_lives)
        return true;
    kv->now.level = FEATURE_LIVES;
    kv->now.id.index = load_u64(data + KV_RECORD_SIZES_SIZE);
    if (kv->now.id.index < KV_REVISION_OLD)
        return false;
    if ((load_u32(data + 4) & KV_RECORD_ENDS) == 0)
        return true;
    *due_ms = load_u64(data + KV_RECORD_SIZES_SIZE + 8);
    if (*due_ms <= KV_DUE_MAX)
        return *due_ms > 0;
    if (*due_ms > KV_DUE_DATED)
        return kv->restoring.with_quota;
    const struct kv_session *session = kv_sessions_find(&kv->sessions, *due_ms - KV_DUE_BOUND);
    return session != NULL && session->bound.count < KV_BOUND_KEYS_MAX;
}

/* Adds the key of a record. For a collection, its entries have been read. */
static bool add_key(struct kv *kv, const u8 *data)
{
    if (kv->count == kv->restoring.count)
        return false;
    const struct kv_argument key = {data + kv_record_head_size(kv, data),
                                    kv_record_key_size(kv, data)};
    const struct kv_argument value = {key.data + key.size, kv_record_value_size(kv, data)};
    u64 due_ms;
    if (value.size > KV_VALUE_SIZE_MAX || key.size > KV_KEY_SIZE_MAX ||
        !read_life(kv, data, &due_ms))
        return false;
    const u8 *tag = key.data - kv_record_tag_size(kv, data);
    if (tag != key.data && ((tag[0] == 0 && tag[1] == 0) || tag[0] >= KV_DATABASES))
        return false;
    kv->database = tag != key.data ? tag[0] : 0;
    u64 hash = kv_hash(kv->machine.seed, &key);
    if (kv_find_stored(kv, &key, hash) != NULL)
        return false;
    if (kv->restoring.paged_size != 0)
        kv_put_pages(kv, &key, hash, NULL, &kv->restoring.collection, kv->restoring.paged_size,
                     due_ms, "");
    else if (kv->restoring.collection.type == KV_TYPE_STRING)
        kv_put_due(kv, &key, hash, NULL, &value, due_ms);
    else
        kv_put_collection(kv, &key, hash, NULL, &kv->restoring.collection, due_ms, "");
    kv->restoring.collection = (struct kv_collection){.type = KV_TYPE_STRING};
    kv->restoring.paged_size = 0;
    if (!kv_record_is_retimed(kv, data))
        return true;
    u64 retimed = load_u64(tag - 8);
    kv_set_life(kv, hash, kv_find_stored(kv, &key, hash), due_ms, retimed);
    return retimed != 0;
}

static bool read_record(struct kv *kv, const u8 *data)
{
    struct kv_restoring *restoring = &kv->restoring;
    const u8 *key = data + kv_record_head_size(kv, data);
    u8 type = kv_record_tag_size(kv, data) > 0 ? key[-1] : (u8)KV_TYPE_STRING;
    if (type == KV_TYPE_STRING)
        return add_key(kv, data);
    const u8 *value = key + kv_record_key_size(kv, data);
    u32 size = kv_record_value_size(kv, data);
    if (!kv_record_has_valid_counts(type, value, size))
        return false;
    if (type == KV_RECORD_PAGED) {
        type = KV_TYPE_STRING;
        restoring->paged_size = load_u32(value + KV_ENTRY_COUNT_SIZE);
    }
    restoring->collection = kv_collection_of((enum kv_type)type, &kv->forest);
    restoring->entries_left = load_u64(value);
    restoring->field_records = kv_record_field_records(type, value, size);
    const struct kv_argument metadata = {value + KV_ENTRY_COUNT_SIZE, size - KV_ENTRY_COUNT_SIZE};
    if (type == KV_TYPE_STREAM)
        kv_collection_set_metadata(&restoring->collection, &metadata);
    buffer_clear(&restoring->record);
    buffer_append(&restoring->record, data, (size_t)(value + size - data));
    return restoring->entries_left > 0 || add_key(kv, data);
}

static bool read_entry(struct kv *kv, const u8 *data)
{
    struct kv_restoring *restoring = &kv->restoring;
    const struct kv_argument key = {data + KV_ENTRY_SIZES_SIZE, load_u32(data)};
    const struct kv_entry entry = {key, {key.data + key.size, load_u32(data + 4)}};
    if (key.size > KV_VALUE_SIZE_MAX || entry.value.size > KV_VALUE_SIZE_MAX)
        return false;
    if (restoring->entries_left <= restoring->field_records
            ? !kv_fields_restore(&restoring->collection, &entry)
            : !kv_collection_restore(&restoring->collection, &entry))
        return false;
    return --restoring->entries_left > 0 || add_key(kv, restoring->record.data);
}

/* Reads the whole head, record or entry that is here. */
static bool read_whole(struct kv *kv, const u8 *data)
{
    if (kv->restoring.entries_left > 0)
        return read_entry(kv, data);
    return kv->restoring.head_read ? read_record(kv, data) : read_head(kv, data);
}

/* Adds to what is pending as much as it is known to want, and reads it once it is whole. Returns
 * false when it is wrong. */
static bool complete_pending(struct kv *kv, const u8 **data, size_t *size)
{
    struct buffer *pending = &kv->restoring.pending;
    u64 missing = kv_state_part_size(kv, pending->data, pending->size) - pending->size;
    size_t count = (size_t)u64_min(missing, *size);
    buffer_append(pending, *data, count);
    *data += count;
    *size -= count;
    if (pending->size < kv_state_part_size(kv, pending->data, pending->size))
        return true;
    bool right = read_whole(kv, pending->data);
    buffer_clear(pending);
    return right;
}

static bool restore(struct kv *kv, const u8 *data, size_t size)
{
    struct buffer *pending = &kv->restoring.pending;
    while (size > 0) {
        u64 whole = kv_state_part_size(kv, data, size);
        if (pending->size > 0 || whole > size) {
            if (!complete_pending(kv, &data, &size))
                return false;
            continue;
        }
        if (!read_whole(kv, data))
            return false;
        data += whole;
        size -= (size_t)whole;
    }
    return true;
}

bool kv_restore(struct machine *machine, const u8 *data, size_t size)
{
    struct kv *kv = kv_of(machine);
    ASSERT(!kv->taking.active);
    ASSERT(kv->restoring.head_read || kv->count == 0);
    if (!kv->restoring.failed)
        kv->restoring.failed = !restore(kv, data, size);
    return !kv->restoring.failed;
}

bool kv_restore_end(struct machine *machine)
{
    struct kv *kv = kv_of(machine);
    struct kv_restoring *restoring = &kv->restoring;
    bool right = !restoring->failed && restoring->head_read && restoring->pending.size == 0 &&
                 restoring->entries_left == 0 && kv->count == restoring->count &&
                 kv->digest_sum == restoring->digest_sum;
    u32 level = restoring->with_lives ? FEATURE_LIVES : 0;
    if (restoring->with_quota)
        level = FEATURE_QUOTAS;
    else
        kv->quota.logged.advisory = true;
    buffer_deinit(&restoring->pending);
    buffer_deinit(&restoring->record);
    kv_collection_release(&restoring->collection);
    *restoring = (struct kv_restoring){.failed = !right};
    kv->table_keys_expected = 0;
    kv->work = kv->forest.work = 0; /* nobody waited for that */
    kv->now = (struct machine_context){.level = level};
    return right;
}
