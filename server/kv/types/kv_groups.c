/* kv_groups.c - see kv_groups.h.
 *
 * A snapshot's records are not checked against each other, so no function here relies on one record
 * implying another. */
#include "server/kv/types/kv_groups.h"

#include "common/memory.h"

enum {
    GROUP_MARK = 16,
    FIELDS_MAX = 4,
    PREFIX_SIZE_MAX = 2 * KV_STREAM_NUMBER_SIZE_MAX + 1,
    SHORT_KEY_MAX = 128,
    TAG_CONSUMER = 'c',
    TAG_NAME = 'n',
    TAG_OWNED = 'o',
    TAG_PENDING = 'p',
    TAG_GROUP = 'g',
    TAG_TOTALS = 't'
};

/* ---- keys and values ---- */

/* All of a key but a name. */
struct key {
    u8 data[PREFIX_SIZE_MAX + KV_STREAM_ID_SIZE_MAX];
    u32 size;
};

static struct kv_argument bytes_of(const struct key *key)
{
    return (struct kv_argument){key->data, key->size};
}

/* A number of 0 is left out. */
static struct key key_of(u64 group, u8 tag, u64 consumer)
{
    struct key key;
    u8 *at = key.data;
    if (group != 0) {
        at = kv_stream_number_store(at, group);
        key.data[0] += GROUP_MARK;
    }
    *at++ = tag;
    if (consumer != 0)
        at = kv_stream_number_store(at, consumer);
    key.size = (u32)(at - key.data);
    return key;
}

static struct key pending_prefix(u64 group, u64 consumer)
{
    return key_of(group, consumer != 0 ? TAG_OWNED : TAG_PENDING, consumer);
}

static struct key pending_key(u64 group, u64 consumer, struct kv_stream_id id)
{
    struct key key = pending_prefix(group, consumer);
    key.size += kv_stream_id_store(id, key.data + key.size).size;
    return key;
}

struct named_key {
    struct kv_argument bytes;
    u8 *allocated; /* NULL: the bytes are in `space` */
    u8 space[SHORT_KEY_MAX];
};

static void named_key_init(struct named_key *key, u64 group, u8 tag, const struct kv_argument *name)
{
    const struct key prefix = key_of(group, tag, 0);
    u32 size = prefix.size + name->size;
    key->allocated = size > sizeof(key->space) ? memory_alloc(size) : NULL;
    u8 *to = key->allocated != NULL ? key->allocated : key->space;
    memcpy(to, prefix.data, prefix.size);
    if (name->size > 0)
        memcpy(to + prefix.size, name->data, name->size);
    key->bytes = (struct kv_argument){to, size};
}

static u64 field(const struct kv_entry *entry, size_t position)
{
    size_t offset = position * sizeof(u64);
    return entry->value.size >= offset + sizeof(u64) ? load_u64(entry->value.data + offset) : 0;
}

static void put_at(struct kv_collection *stream, const struct kv_path *path, struct kv_argument key,
                   const u64 *fields, size_t count)
{
    u8 value[FIELDS_MAX * sizeof(u64)] = {0};
    for (size_t i = 0; i < count; i++)
        store_u64(value + i * sizeof(u64), fields[i]);
    kv_tree_put_at(&stream->index, path,
                   &(const struct kv_entry){key, {value, (u32)(count * sizeof(u64))}});
}

static void put(struct kv_collection *stream, struct kv_argument key, const u64 *fields,
                size_t count)
{
    struct kv_path path;
    (void)kv_tree_seek(&stream->index, &key, &path);
    put_at(stream, &path, key, fields, count);
}

static bool get(const struct kv_collection *stream, struct kv_argument key, struct kv_entry *entry)
{
    return kv_tree_find(&stream->index, &key, NULL, entry);
}

static void erase(struct kv_collection *stream, struct kv_argument key)
{
    struct kv_path path;
    if (kv_tree_seek(&stream->index, &key, &path))
        kv_tree_remove_at(&stream->index, &path);
}

static u64 rank_of(const struct kv_collection *stream, struct key key, bool after)
{
    const struct kv_argument bytes = bytes_of(&key);
    u64 rank;
    bool found = kv_tree_find(&stream->index, &bytes, &rank, NULL);
    return rank + (found && after);
}

static void erase_range(struct kv_collection *stream, struct key first, struct key last)
{
    u64 rank = rank_of(stream, first, false);
    kv_tree_remove(&stream->index, rank, rank_of(stream, last, true) - rank);
}

/* ---- totals ---- */

struct kv_stream_totals kv_stream_totals_get(const struct kv_collection *stream)
{
    const struct key key = key_of(0, TAG_TOTALS, 0);
    struct kv_entry entry = {0};
    (void)get(stream, bytes_of(&key), &entry);
    return (struct kv_stream_totals){
        field(&entry, 0), {field(&entry, 1), field(&entry, 2)}, field(&entry, 3)};
}

void kv_stream_totals_set(struct kv_collection *stream, const struct kv_stream_totals *totals)
{
    const struct key key = key_of(0, TAG_TOTALS, 0);
    const u64 fields[] = {totals->removed, totals->deleted_max.ms, totals->deleted_max.sequence,
                          totals->numbers};
    if ((fields[0] | fields[1] | fields[2] | fields[3]) == 0)
        erase(stream, bytes_of(&key));
    else
        put(stream, bytes_of(&key), fields, ARRAY_LENGTH(fields));
}

static u64 take_number(struct kv_collection *stream)
{
    struct kv_stream_totals totals = kv_stream_totals_get(stream);
    totals.numbers++;
    kv_stream_totals_set(stream, &totals);
    return totals.numbers;
}

/* ---- groups ---- */

static struct kv_group group_of(struct kv_argument name, const struct kv_entry *entry)
{
    return (struct kv_group){
        name, field(entry, 0), {field(entry, 1), field(entry, 2)}, (i64)field(entry, 3)};
}

bool kv_group_find(const struct kv_collection *stream, const struct kv_argument *name,
                   struct kv_group *group)
{
    struct named_key key;
    struct kv_entry entry = {0};
    named_key_init(&key, 0, TAG_GROUP, name);
    bool found = get(stream, key.bytes, &entry);
    memory_free(key.allocated);
    *group = group_of(*name, &entry);
    return found;
}

void kv_group_store(struct kv_collection *stream, struct kv_group *group)
{
    struct named_key key;
    named_key_init(&key, 0, TAG_GROUP, &group->name);
    if (group->number == 0)
        group->number = take_number(stream);
    const u64 fields[] = {group->number, group->delivered.ms, group->delivered.sequence,
                          (u64)group->entries_read};
    put(stream, key.bytes, fields, ARRAY_LENGTH(fields));
    memory_free(key.allocated);
}

void kv_group_remove(struct kv_collection *stream, const struct kv_group *group)
{
    struct named_key key;
    named_key_init(&key, 0, TAG_GROUP, &group->name);
    erase(stream, key.bytes);
    memory_free(key.allocated);
    erase_range(stream, key_of(group->number, 0, 0), key_of(group->number, UINT8_MAX, 0));
}

/* ---- consumers ---- */

static struct kv_consumer consumer_of(struct kv_argument name, const struct kv_entry *entry)
{
    size_t active = entry->value.size > 2 * sizeof(u64) ? 2 : 1;
    return (struct kv_consumer){name, field(entry, 0), (i64)field(entry, 1),
                                (i64)field(entry, active)};
}

bool kv_consumer_find(const struct kv_collection *stream, u64 group, const struct kv_argument *name,
                      struct kv_consumer *consumer)
{
    struct named_key key;
    struct kv_entry entry = {0};
    named_key_init(&key, group, TAG_CONSUMER, name);
    bool found = get(stream, key.bytes, &entry);
    memory_free(key.allocated);
    *consumer = consumer_of(*name, &entry);
    return found;
}

static u64 add_name(struct kv_collection *stream, u64 group, const struct kv_argument *name)
{
    u64 number = take_number(stream);
    const struct key key = key_of(group, TAG_NAME, number);
    const struct kv_entry entry = {bytes_of(&key), *name};
    struct kv_path path;
    (void)kv_tree_seek(&stream->index, &entry.key, &path);
    kv_tree_put_at(&stream->index, &path, &entry);
    return number;
}

bool kv_consumer_touch(struct kv_collection *stream, u64 group, const struct kv_argument *name,
                       i64 now_ms, bool is_active, u64 *number)
{
    struct named_key key;
    struct kv_path path;
    named_key_init(&key, group, TAG_CONSUMER, name);
    bool is_new = !kv_tree_seek(&stream->index, &key.bytes, &path);
    *number = is_new ? add_name(stream, group, name) : field(&path.entry, 0);
    i64 active_ms = is_new ? KV_NEVER_ACTIVE : consumer_of(*name, &path.entry).active_ms;
    const u64 fields[] = {*number, (u64)now_ms, (u64)active_ms};
    size_t count = is_active || active_ms == now_ms ? 2 : 3;
    if (is_new) /* the path is no longer valid */
        put(stream, key.bytes, fields, count);
    else
        put_at(stream, &path, key.bytes, fields, count);
    memory_free(key.allocated);
    return is_new;
}

struct kv_argument kv_consumer_name(const struct kv_collection *stream, u64 group, u64 consumer)
{
    const struct key key = key_of(group, TAG_NAME, consumer);
    struct kv_entry entry = {0};
    (void)get(stream, bytes_of(&key), &entry);
    return entry.value;
}

static struct kv_argument suffix_of(const struct kv_records *records, const struct kv_entry *entry)
{
    u32 skipped = (u32)u64_min(records->prefix_size, entry->key.size);
    return (struct kv_argument){entry->key.data + skipped, entry->key.size - skipped};
}

static bool next_record(struct kv_records *records, struct kv_entry *entry)
{
    if (records->left == 0)
        return false;
    records->left--;
    return kv_cursor_next(&records->cursor, entry);
}

void kv_consumer_remove(struct kv_collection *stream, u64 group, const struct kv_consumer *consumer)
{
    struct buffer ids = {0}; /* a cursor cannot outlive a change */
    struct kv_records owned;
    struct kv_entry entry;
    (void)kv_pending_open(&owned, stream, group, consumer->number, KV_STREAM_ID_MIN,
                          KV_STREAM_ID_MAX);
    while (next_record(&owned, &entry)) {
        const struct kv_argument stored = suffix_of(&owned, &entry);
        const struct kv_stream_id id = kv_stream_id_load(&stored);
        buffer_append(&ids, &id, sizeof(id));
    }
    const struct kv_stream_id *all = (const void *)ids.data;
    for (size_t i = 0; i < ids.size / sizeof(*all); i++) {
        const struct key pending = pending_key(group, 0, all[i]);
        erase(stream, bytes_of(&pending));
    }
    buffer_deinit(&ids);
    erase_range(stream, pending_key(group, consumer->number, KV_STREAM_ID_MIN),
                pending_key(group, consumer->number, KV_STREAM_ID_MAX));
    const struct key name = key_of(group, TAG_NAME, consumer->number);
    struct named_key key;
    named_key_init(&key, group, TAG_CONSUMER, &consumer->name);
    erase(stream, bytes_of(&name));
    erase(stream, key.bytes);
    memory_free(key.allocated);
}

/* ---- pending entries ---- */

static struct kv_pending pending_of(struct kv_stream_id id, const struct kv_entry *entry)
{
    return (struct kv_pending){id, field(entry, 0), (i64)field(entry, 1), field(entry, 2)};
}

bool kv_pending_find(const struct kv_collection *stream, u64 group, struct kv_stream_id id,
                     struct kv_pending *pending)
{
    const struct key key = pending_key(group, 0, id);
    struct kv_entry entry = {0};
    bool found = get(stream, bytes_of(&key), &entry);
    *pending = pending_of(id, &entry);
    return found;
}

static void disown(struct kv_collection *stream, u64 group, u64 consumer, struct kv_stream_id id)
{
    if (consumer == 0)
        return;
    const struct key key = pending_key(group, consumer, id);
    erase(stream, bytes_of(&key));
}

void kv_pending_put(struct kv_collection *stream, u64 group, const struct kv_pending *pending)
{
    const struct key key = pending_key(group, 0, pending->id);
    const struct kv_argument bytes = bytes_of(&key);
    const u64 fields[] = {pending->consumer, (u64)pending->delivered_ms, pending->deliveries};
    struct kv_path path;
    u64 owner = kv_tree_seek(&stream->index, &bytes, &path) ? field(&path.entry, 0) : 0;
    put_at(stream, &path, bytes, fields, ARRAY_LENGTH(fields));
    if (owner == pending->consumer)
        return;
    disown(stream, group, owner, pending->id);
    const struct key owned = pending_key(group, pending->consumer, pending->id);
    put(stream, bytes_of(&owned), NULL, 0);
}

bool kv_pending_remove(struct kv_collection *stream, u64 group, struct kv_stream_id id)
{
    const struct key key = pending_key(group, 0, id);
    const struct kv_argument bytes = bytes_of(&key);
    struct kv_path path;
    if (!kv_tree_seek(&stream->index, &bytes, &path))
        return false;
    u64 owner = field(&path.entry, 0);
    kv_tree_remove_at(&stream->index, &path);
    disown(stream, group, owner, id);
    return true;
}

/* ---- iteration ---- */

static u64 open_ranks(struct kv_records *records, const struct kv_collection *stream, u64 first,
                      u64 end)
{
    records->stream = stream;
    records->left = end - u64_min(first, end);
    kv_cursor_open(&records->cursor, &stream->index, first, false);
    return records->left;
}

static u64 open_names(struct kv_records *records, const struct kv_collection *stream, u64 group,
                      u8 tag)
{
    const struct key prefix = key_of(group, tag, 0);
    records->prefix_size = prefix.size;
    return open_ranks(records, stream, rank_of(stream, prefix, false),
                      rank_of(stream, key_of(group, (u8)(tag + 1), 0), false));
}

u64 kv_groups_open(struct kv_records *records, const struct kv_collection *stream)
{
    return open_names(records, stream, 0, TAG_GROUP);
}

bool kv_groups_next(struct kv_records *records, struct kv_group *group)
{
    struct kv_entry entry;
    if (!next_record(records, &entry))
        return false;
    *group = group_of(suffix_of(records, &entry), &entry);
    return true;
}

u64 kv_consumers_open(struct kv_records *records, const struct kv_collection *stream, u64 group)
{
    return open_names(records, stream, group, TAG_CONSUMER);
}

bool kv_consumers_next(struct kv_records *records, struct kv_consumer *consumer)
{
    struct kv_entry entry;
    if (!next_record(records, &entry))
        return false;
    *consumer = consumer_of(suffix_of(records, &entry), &entry);
    return true;
}

u64 kv_pending_open(struct kv_records *records, const struct kv_collection *stream, u64 group,
                    u64 consumer, struct kv_stream_id first, struct kv_stream_id last)
{
    records->group = group;
    records->consumer = consumer;
    records->prefix_size = pending_prefix(group, consumer).size;
    return open_ranks(records, stream, rank_of(stream, pending_key(group, consumer, first), false),
                      rank_of(stream, pending_key(group, consumer, last), true));
}

bool kv_pending_next(struct kv_records *records, struct kv_pending *pending)
{
    struct kv_entry entry;
    if (!next_record(records, &entry))
        return false;
    const struct kv_argument id = suffix_of(records, &entry);
    *pending = pending_of(kv_stream_id_load(&id), &entry);
    if (records->consumer != 0)
        (void)kv_pending_find(records->stream, records->group, pending->id, pending);
    return true;
}

u64 kv_pending_count(const struct kv_collection *stream, u64 group, u64 consumer)
{
    struct kv_records records;
    return kv_pending_open(&records, stream, group, consumer, KV_STREAM_ID_MIN, KV_STREAM_ID_MAX);
}

void kv_records_skip(struct kv_records *records, u64 count)
{
    ASSERT(count <= records->left);
    records->left -= count;
    kv_cursor_open(&records->cursor, &records->stream->index, records->cursor.rank + count, false);
}
