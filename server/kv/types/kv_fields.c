/* kv_fields.c - see kv_fields.h. */
#include "server/kv/types/kv_fields.h"

#include "server/kv/kv_item.h"

enum { RECORD_DEADLINE, RECORD_EXPIRY, RECORD_ORDER };
enum { DUE_SIZE = 8, DEADLINE_HEAD_SIZE = 1 + DUE_SIZE, POSITION_SIZE = 2 };

static u64 load_due(const u8 *from)
{
    return __builtin_bswap64(load_u64(from));
}

static void store_due(u8 *to, u64 due_ms)
{
    store_u64(to, __builtin_bswap64(due_ms));
}

/* `due_ms` is only used for RECORD_DEADLINE. */
static struct kv_argument key_of(u8 kind, u64 due_ms, const struct kv_argument *name,
                                 struct buffer *scratch)
{
    u32 head_size = kind == RECORD_DEADLINE ? DEADLINE_HEAD_SIZE : 1;
    u8 *key = buffer_reserve(scratch, (size_t)DEADLINE_HEAD_SIZE + name->size);
    key[0] = kind;
    store_due(key + 1, due_ms);
    if (name->size > 0)
        memcpy(key + head_size, name->data, name->size);
    return (struct kv_argument){key, head_size + name->size};
}

static struct kv_argument name_in(const struct kv_entry *record, u32 head_size)
{
    return (struct kv_argument){record->key.data + head_size, record->key.size - head_size};
}

/* ---- order ---- */

/* The order costs a script no steps, so that scripts written before it stay within their limits. */
static const u8 *read_order(const struct kv_collection *hash)
{
    struct kv_forest uncounted = {0};
    const struct kv_tree index = {hash->index.root, KV_BY_KEY, &uncounted};
    return kv_tree_at(&index, kv_tree_count(&index) - 1).value.data;
}

/* `order` has a position for each field. NULL removes the record. */
static void write_order(struct kv_collection *hash, const u8 *order)
{
    static const u8 key = RECORD_ORDER;
    struct kv_forest *forest = hash->index.forest;
    const struct kv_forest before = *forest;
    const struct kv_entry record = {{&key, 1},
                                    {order, (u32)kv_collection_count(hash) * POSITION_SIZE}};
    u64 rank = 2 * kv_fields_expiring(hash);
    if (order == NULL)
        kv_tree_remove(&hash->index, rank, 1);
    else if (kv_fields_are_ordered(hash))
        kv_tree_replace(&hash->index, rank, &record);
    else
        kv_tree_insert(&hash->index, rank, &record);
    forest->work = before.work;
    forest->written_bytes = before.written_bytes;
}

/* The field at this rank has just been added. */
static void add_to_order(struct kv_collection *hash, u64 rank)
{
    static const u8 single[POSITION_SIZE] = {0};
    u8 order[KV_ORDERED_FIELDS_MAX * POSITION_SIZE];
    u64 others = kv_collection_count(hash) - 1;
    if (others == KV_ORDERED_FIELDS_MAX) {
        write_order(hash, NULL);
        return;
    }
    const u8 *old = others == 1 ? single : read_order(hash);
    u64 offset = rank * POSITION_SIZE;
    memcpy(order, old, offset);
    store_u16(order + offset, (u16)others);
    memcpy(order + offset + POSITION_SIZE, old + offset, others * POSITION_SIZE - offset);
    write_order(hash, order);
}

/* The field that had this rank has just been removed. */
static void remove_from_order(struct kv_collection *hash, u64 rank)
{
    u8 order[KV_ORDERED_FIELDS_MAX * POSITION_SIZE];
    const u8 *old = read_order(hash);
    u64 count = kv_collection_count(hash);
    u16 removed = load_u16(old + rank * POSITION_SIZE);
    for (u64 i = 0; i < count; i++) {
        u16 position = load_u16(old + (i + (i >= rank)) * POSITION_SIZE);
        store_u16(order + i * POSITION_SIZE, (u16)(position - (position > removed)));
    }
    write_order(hash, count > 1 ? order : NULL);
}

u32 kv_fields_list(const struct kv_collection *hash, struct kv_entry fields[KV_ORDERED_FIELDS_MAX],
                   struct kv_digits *digits)
{
    const u8 *order = read_order(hash);
    struct kv_cursor cursor;
    struct kv_entry entry;
    u32 count = 0;
    kv_cursor_open(&cursor, &hash->entries, 0, false);
    cursor.kept = digits;
    while (kv_cursor_next(&cursor, &entry)) {
        u16 position = load_u16(order + (size_t)count++ * POSITION_SIZE);
        ASSERT(position < KV_ORDERED_FIELDS_MAX);
        fields[position] = entry;
    }
    return count;
}

/* ---- fields ---- */

bool kv_fields_put(struct kv_collection *hash, const struct kv_entry *entry, bool may_order)
{
    struct kv_path path;
    bool is_new = !kv_tree_seek(&hash->entries, &entry->key, &path);
    bool orders =
        is_new && (kv_fields_are_ordered(hash) || (may_order && kv_collection_count(hash) == 1));
    u64 rank = orders ? kv_tree_rank_at(&hash->entries, &path) : 0;
    kv_collection_put_at(hash, &path, entry);
    if (orders)
        add_to_order(hash, rank);
    return is_new;
}

bool kv_fields_delete(struct kv_collection *hash, const struct kv_argument *field)
{
    struct kv_path path;
    if (!kv_tree_seek(&hash->entries, field, &path))
        return false;
    bool is_ordered = kv_fields_are_ordered(hash);
    u64 rank = is_ordered ? kv_tree_rank_at(&hash->entries, &path) : 0;
    kv_tree_remove_at(&hash->entries, &path);
    if (is_ordered)
        remove_from_order(hash, rank);
    kv_fields_set_due(hash, field, 0);
    return true;
}

u64 kv_fields_due(const struct kv_collection *hash, const struct kv_argument *field)
{
    if (kv_fields_expiring(hash) == 0)
        return 0;
    struct buffer scratch = {0};
    struct kv_entry record;
    const struct kv_argument key = key_of(RECORD_EXPIRY, 0, field, &scratch);
    bool found = kv_tree_find(&hash->index, &key, NULL, &record);
    buffer_deinit(&scratch);
    return found ? load_due(record.value.data) : 0;
}

void kv_fields_set_due(struct kv_collection *hash, const struct kv_argument *field, u64 due_ms)
{
    if (due_ms == 0 && kv_fields_expiring(hash) == 0)
        return;
    struct buffer scratch = {0};
    struct kv_path path;
    u8 due[DUE_SIZE];
    store_due(due, due_ms);
    const struct kv_entry record = {key_of(RECORD_EXPIRY, 0, field, &scratch), {due, DUE_SIZE}};
    u64 old_ms =
        kv_tree_seek(&hash->index, &record.key, &path) ? load_due(path.entry.value.data) : 0;
    if (due_ms != 0)
        kv_tree_put_at(&hash->index, &path, &record);
    else if (old_ms != 0)
        kv_tree_remove_at(&hash->index, &path);
    buffer_deinit(&scratch);
    kv_timeline_move(&hash->index, field, old_ms, due_ms);
}

/* ---- timelines ---- */

u64 kv_timeline_count_through(const struct kv_tree *timeline, u64 due_ms)
{
    struct kv_forest uncounted = {0};
    const struct kv_tree tree = {timeline->root, KV_BY_KEY, &uncounted};
    u8 next[DEADLINE_HEAD_SIZE] = {due_ms < UINT64_MAX ? RECORD_DEADLINE : RECORD_EXPIRY};
    store_due(next + 1, due_ms + 1);
    const struct kv_argument key = {next, due_ms < UINT64_MAX ? DEADLINE_HEAD_SIZE : 1};
    u64 rank = 0;
    (void)kv_tree_find(&tree, &key, &rank, NULL);
    return rank;
}

struct kv_argument kv_timeline_name_at(const struct kv_tree *timeline, u64 rank)
{
    const struct kv_entry record = kv_tree_at(timeline, rank);
    return name_in(&record, DEADLINE_HEAD_SIZE);
}

struct kv_deadline kv_timeline_first(const struct kv_tree *timeline, bool dated)
{
    struct kv_forest uncounted = {0};
    const struct kv_tree tree = {timeline->root, KV_BY_KEY, &uncounted};
    u64 rank = dated ? kv_timeline_count_through(timeline, KV_DUE_MAX) : 0;
    if (rank == kv_tree_count(&tree))
        return (struct kv_deadline){0};
    const struct kv_entry record = kv_tree_at(&tree, rank);
    if (record.key.data[0] != RECORD_DEADLINE ||
        (load_due(record.key.data + 1) >= KV_DUE_DATED) != dated)
        return (struct kv_deadline){0};
    return (struct kv_deadline){load_due(record.key.data + 1),
                                name_in(&record, DEADLINE_HEAD_SIZE)};
}

void kv_timeline_move(struct kv_tree *timeline, const struct kv_argument *name, u64 from_ms,
                      u64 to_ms)
{
    struct buffer scratch = {0};
    struct kv_path path;
    if (from_ms == to_ms)
        return;
    if (from_ms != 0) {
        const struct kv_argument key = key_of(RECORD_DEADLINE, from_ms, name, &scratch);
        (void)kv_tree_seek(timeline, &key, &path);
        kv_tree_remove_at(timeline, &path);
    }
    if (to_ms != 0) {
        const struct kv_entry record = {.key = key_of(RECORD_DEADLINE, to_ms, name, &scratch)};
        (void)kv_tree_seek(timeline, &record.key, &path);
        kv_tree_put_at(timeline, &path, &record);
    }
    buffer_deinit(&scratch);
}

/* ---- snapshots ---- */

static bool is_permutation(const struct kv_argument *order, u64 fields)
{
    bool seen[KV_ORDERED_FIELDS_MAX] = {false};
    if (fields < 2 || fields > KV_ORDERED_FIELDS_MAX || order->size != fields * POSITION_SIZE)
        return false;
    for (u32 at = 0; at < order->size; at += POSITION_SIZE) {
        u16 position = load_u16(order->data + at);
        if (position >= fields || seen[position])
            return false;
        seen[position] = true;
    }
    return true;
}

bool kv_fields_record_is_valid(const struct kv_entry *record, u64 fields)
{
    if (record->key.size == 1 && record->key.data[0] == RECORD_ORDER)
        return is_permutation(&record->value, fields);
    if (record->key.size == 0 || record->key.data[0] != RECORD_EXPIRY ||
        record->value.size != DUE_SIZE)
        return false;
    u64 due_ms = load_due(record->value.data);
    return due_ms > KV_DUE_DATED || (due_ms > 0 && due_ms <= KV_DUE_MAX);
}

struct kv_argument kv_fields_implied_key(const struct kv_entry *record, struct buffer *scratch)
{
    const struct kv_argument field = name_in(record, 1);
    if (record->key.data[0] != RECORD_EXPIRY)
        return (struct kv_argument){NULL, 0};
    return key_of(RECORD_DEADLINE, load_due(record->value.data), &field, scratch);
}

bool kv_fields_restore(struct kv_collection *hash, const struct kv_entry *record)
{
    struct kv_path path;
    if (!kv_fields_record_is_valid(record, kv_collection_count(hash)) ||
        kv_tree_seek(&hash->index, &record->key, &path) ||
        kv_tree_rank_at(&hash->index, &path) != kv_tree_count(&hash->index))
        return false;
    kv_tree_put_at(&hash->index, &path, record);
    if (record->key.data[0] == RECORD_ORDER)
        return true;
    const struct kv_argument field = name_in(record, 1);
    kv_timeline_move(&hash->index, &field, 0, load_due(record->value.data));
    return kv_tree_find(&hash->entries, &field, NULL, NULL);
}
