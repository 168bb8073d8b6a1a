/* kv_snapshot.c - taking the state as of one moment, while commands go on changing it.
 *
 * Form of a taken state, little-endian:
 *    0  u8[8] "kvstate2"
 *    8  u64   number of keys
 *   16  u64   sum of the keys' digests (kv_store.h)
 *   24  u64   size of the sections in all, at most KV_SECTIONS_SIZE_MAX
 *   32  u64   XXH3 of the sections
 *   40  the sections: what the machine keeps beside keys (kv_sections.c), each of them a
 *       u32 kind, u32 size, and so many bytes; none of a kind that has nothing to say
 *       a record for each key, in any order: u32 size of the key; u32 size of the value, with
 *       KV_RECORD_ENDS if the key has a due time; u64 revision; the due time, u64 ms, if it has
 * one; the key; the value It ends with the last record. It is valid if and only if there are so
 * many records, no key is there twice, the digests of what was read have that sum, the sections are
 * as they should be, and nothing follows.
 *
 * From FEATURE_QUOTAS on, KV_RECORD_RETIMED in the size of a key means that one more u64 precedes
 * the key: kv_life.retimed. KV_RECORD_TAGGED means that two bytes follow that: the database, and
 * the type of the value, which is 0 for a string. Without them both are 0.
 *
 * The value in a collection's record is the number of its entries, a u64, and then a stream's
 * metadata. The entries follow the record in their order (kv_collection.h), each as u32 size of the
 * key, u32 size of the value, key, value. A sorted set's index is rebuilt from them. The records of
 * a stream's groups (kv_groups.h) follow its entries in the same form, and count among them.
 *
 * From FEATURE_REFUSALS on, the type may be KV_RECORD_PAGED. The value is then the number of pages
 * (kv_string.h), a u64, and the size of the string, a u32. The pages follow as entries.
 *
 * From FEATURE_VOLUME on, the records of a hash's expiry times and order (kv_fields.h) follow its
 * entries, and count among them. If it has any, their number is a second u64 in the value.
 *
 * Until the machine has met an entry of level FEATURE_LIVES, it writes what older servers read:
 *    0  u8[8] "kvstate1"
 *    8  number of keys, sum of digests, as above
 *   24  records: size of the key, size of the value, key, value
 *
 * How it is taken. kv->epoch counts the snapshots; an item's epoch says during which it was last
 * written *or taken*. So from begin on, the items of an earlier epoch are exactly those that are as
 * they were at begin and still have to be taken, and no place in any table needs to be compared:
 * - a cursor goes through the tables in order, place by place. What has this epoch it passes over;
 *   of the rest it writes the record, and gives it this epoch. Items stay in their places, but when
 *   a table is made anew, since it is full or nearly empty: then the cursor, if it is in that
 *   table, begins there once more. What it has taken has this epoch;
 * - a command that changes or removes an item of an earlier epoch puts the item as it is in a row,
 *   `kept`, and a new one in its place. The row goes out before the cursor moves on, so it holds
 *   what was changed between two pieces, and no more;
 * - new items come with this epoch;
 * - FLUSHALL leaves all tables, unchanged, to the cursor, and begins with new ones. What comes into
 *   those has this epoch, so a second FLUSHALL need not ask.
 * A write costs a comparison, and cannot go over the old value when the item was of interest: there
 * is no moment when all of the state is copied, or even looked at.
 *
 * A record that is too large for a piece is put at the front of the row, and goes out in parts.
 * So does every collection. The row shares its trees with the live key, so a write copies one path.
 *
 * Rejected: fork (another process with twice the memory at worst, a pause for its page tables, and
 * nothing that a simulator could follow); pinning whole tables when they are written to (a table of
 * a thousand keys at once is a pause on the way of one write).
 *
 * Thread: the machine's. */
#include "server/kv/snapshot/kv_snapshot.h"

#include "server/kv/types/kv_fields.h"

enum {
    /* How far ahead of the cursor, in places, items are asked for, and so many cache lines of each:
     * all are cache misses, and with many underway at once a piece takes a third of the time. */
    PLACES_AHEAD = 16,
    LINES_AHEAD = 5,
    LINE_SIZE = 64
};

/* The piece that is being written. */
struct piece {
    struct buffer *to;
    size_t end;    /* of `to`, at most */
    u32 keys_left; /* to be taken */
    u32 places_left;
};

static u64 room(const struct piece *piece)
{
    return piece->end - piece->to->size;
}

/* Writes what a record has before its key. Returns the size. */
static u32 store_record_head(const struct kv_taking *taking, const struct kv_item *item,
                             u32 value_size, u8 head[KV_RECORD_HEAD_SIZE_MAX])
{
    u64 due_ms = kv_item_due(item);
    store_u32(head, item->key_size);
    store_u32(head + 4, value_size);
    if (!taking->with_lives)
        return KV_RECORD_SIZES_SIZE;
    store_u64(head + KV_RECORD_SIZES_SIZE, item->revision);
    u32 size = KV_RECORD_SIZES_SIZE + 8;
    if (due_ms != 0) {
        store_u32(head + 4, value_size | KV_RECORD_ENDS);
        store_u64(head + size, due_ms);
        size += 8;
    }
    if (kv_item_retimed(item) != 0) {
        store_u32(head, item->key_size | KV_RECORD_RETIMED);
        store_u64(head + size, kv_item_retimed(item));
        size += 8;
    }
    if (item->database != 0 || kv_item_has_trees(item)) {
        store_u32(head, load_u32(head) | KV_RECORD_TAGGED);
        head[size++] = item->database;
        head[size++] = item->paged ? KV_RECORD_PAGED : item->type;
    }
    return size;
}

void kv_snapshot_note_moved(struct kv *kv, u8 database, u32 table)
{
    struct kv_taking *taking = &kv->taking;
    if (taking->active && taking->detached[database] == NULL && taking->database == database &&
        taking->table == table)
        taking->place = 0;
}

/* ---- writing ---- */

/* Writes the record, if there is room for all of it. */
static bool write_record(const struct kv_taking *taking, struct piece *piece,
                         const struct kv_item *item)
{
    u8 head[KV_RECORD_HEAD_SIZE_MAX];
    u32 head_size = store_record_head(taking, item, item->size, head);
    u64 key_size = item->key_size;
    u64 size = head_size + key_size + item->size;
    if (size > room(piece))
        return false;
    u8 *at = buffer_reserve(piece->to, size);
    memcpy(at, head, head_size);
    memcpy(at + head_size, item->data, key_size);
    memcpy(at + head_size + key_size, kv_value_data(item), item->size);
    piece->to->size += size;
    return true;
}

/* Of some bytes that begin at `start` of what is being written in parts, writes those from `*taken`
 * on, as far as there is room. */
static void write_part(struct piece *piece, const void *data, u64 size, u64 start, u64 *taken)
{
    if (*taken < start || *taken >= start + size)
        return;
    u64 skipped = *taken - start;
    u64 count = u64_min(size - skipped, room(piece));
    buffer_append(piece->to, (const u8 *)data + skipped, count);
    *taken += count;
}

/* Returns whether all of the head has gone out. */
static bool write_head(struct kv_taking *taking, struct piece *piece)
{
    write_part(piece, taking->head.data, taking->head.size, 0, &taking->head_taken);
    return taking->head_taken == taking->head.size;
}

/* Continues writing the concatenation of `parts`. Returns whether all of it has gone out. */
static bool write_parts(struct piece *piece, const struct kv_argument *parts, u32 count, u64 *taken)
{
    u64 start = 0;
    for (u32 i = 0; i < count; start += parts[i++].size)
        write_part(piece, parts[i].data, parts[i].size, start, taken);
    return *taken == start;
}

/* Continues the record of kept's first, whose value is the concatenation of two parts. */
static bool write_first_record(struct kv_taking *taking, struct piece *piece,
                               struct kv_argument value, struct kv_argument more)
{
    const struct kv_item *item = taking->kept.first;
    u8 head[KV_RECORD_HEAD_SIZE_MAX];
    const struct kv_argument parts[] = {
        {head, store_record_head(taking, item, value.size + more.size, head)},
        {item->data, item->key_size},
        value,
        more};
    return write_parts(piece, parts, ARRAY_LENGTH(parts), &taking->first_taken);
}

/* Continues an entry. Returns whether all of it has been written. */
static bool write_entry(struct piece *piece, const struct kv_entry *entry, u64 *taken)
{
    u8 sizes[KV_ENTRY_SIZES_SIZE];
    store_u64(sizes, entry->key.size | (u64)entry->value.size << 32U);
    u64 size = sizeof(sizes) + (u64)entry->key.size + entry->value.size;
    if (*taken > 0 || size > room(piece)) {
        const struct kv_argument parts[] = {{sizes, sizeof(sizes)}, entry->key, entry->value};
        return write_parts(piece, parts, ARRAY_LENGTH(parts), taken);
    }
    u8 *at = buffer_reserve(piece->to, size);
    memcpy(at, sizes, sizeof(sizes));
    memcpy(at + sizeof(sizes), entry->key.data, entry->key.size);
    memcpy(at + sizeof(sizes) + entry->key.size, entry->value.data, entry->value.size);
    piece->to->size += size;
    return true;
}

/* Continues with a tree, from this rank on. */
static bool write_entries(struct kv_taking *taking, struct piece *piece, const struct kv_tree *tree,
                          u64 rank)
{
    struct kv_cursor cursor;
    struct kv_entry entry;
    kv_cursor_open(&cursor, tree, rank, false);
    while (kv_cursor_next(&cursor, &entry)) {
        if (!write_entry(piece, &entry, &taking->entry_taken))
            return false;
        taking->entry_taken = 0;
        taking->first_entries++;
    }
    return true;
}

/* Writes what is missing of kept's first. Returns whether that was all. */
static bool write_first(struct kv_taking *taking, struct piece *piece)
{
    const struct kv_item *item = taking->kept.first;
    if (!kv_item_has_trees(item))
        return write_first_record(taking, piece,
                                  (struct kv_argument){kv_value_data(item), item->size},
                                  (struct kv_argument){NULL, 0});
    struct kv_forest uncounted = {0}; /* the caller bounds this work by bytes */
    const struct kv_collection collection = kv_item_collection(item, &uncounted);
    u8 count[KV_ENTRY_COUNT_SIZE];
    u64 entries = kv_collection_count(&collection);
    /* Loading rebuilds the records of the index before this rank. */
    u64 stored_rank = item->type == KV_TYPE_HASH ? kv_fields_expiring(&collection)
                                                 : kv_collection_groups_rank(&collection);
    u64 records = kv_tree_count(&collection.index) - stored_rank;
    store_u64(count, entries + records);
    u8 number[sizeof(u64)];
    struct kv_argument metadata = kv_collection_metadata(&collection);
    if (item->paged) {
        store_u32(number, item->size);
        metadata = (struct kv_argument){number, sizeof(u32)};
    } else if (item->type == KV_TYPE_HASH && records > 0) {
        store_u64(number, records);
        metadata = (struct kv_argument){number, sizeof(u64)};
    }
    return write_first_record(taking, piece, (struct kv_argument){count, sizeof(count)},
                              metadata) &&
           write_entries(taking, piece, &collection.entries, taking->first_entries) &&
           write_entries(taking, piece, &collection.index,
                         stored_rank + taking->first_entries - entries);
}

/* Writes the row of what is kept. Returns whether all of it has gone out. */
static bool write_kept(struct kv *kv, struct piece *piece)
{
    struct kv_taking *taking = &kv->taking;
    while (taking->kept.first != NULL) {
        if (piece->keys_left == 0 || room(piece) == 0)
            return false;
        piece->keys_left--;
        if (!write_first(taking, piece))
            return false;
        taking->first_taken = taking->first_entries = 0;
        kv_discard(kv, kv_items_take(&taking->kept));
    }
    return true;
}

/* ---- the cursor ---- */

/* Returns false when the piece is full. */
static bool take_item(struct kv *kv, struct kv_item *item, struct piece *piece)
{
    item->epoch = kv->epoch & KV_EPOCH_MASK;
    if (!kv_item_has_trees(item) && write_record(&kv->taking, piece, item))
        return true;
    kv_items_append(&kv->taking.kept, kv_item_clone(item));
    piece->keys_left++; /* write_kept counts it again */
    return write_kept(kv, piece);
}

/* Asks for what the cursor will come to in a while. */
static void look_ahead(const struct kv_table *table, u32 place)
{
    if (place >= kv_table_places(table))
        return;
    const u8 *item = (const u8 *)kv_table_at(table, place);
    for (u32 line = 0; item != NULL && line < LINES_AHEAD; line++)
        __builtin_prefetch(item + line * LINE_SIZE, 1);
}

/* Takes the items of a table. Returns false when the piece is full. Those already taken do not
 * count as keys, but as places. */
static bool walk_table(struct kv *kv, const struct kv_table *table, struct piece *piece)
{
    struct kv_taking *taking = &kv->taking;
    for (; taking->place < kv_table_places(table); taking->place++) {
        if (piece->places_left == 0)
            return false;
        piece->places_left--;
        look_ahead(table, taking->place + PLACES_AHEAD);
        struct kv_item *item = kv_table_at(table, taking->place);
        if (item == NULL || item->epoch == kv->epoch)
            continue;
        if (piece->keys_left == 0)
            return false;
        piece->keys_left--;
        if (!take_item(kv, item, piece))
            return false;
    }
    return true;
}

/* The first table from `from` on that has places, or KV_TABLES. */
static u32 next_table(const struct kv_tables *tables, u32 from)
{
    if (tables == &kv_no_tables)
        return KV_TABLES;
    while (from < KV_TABLES && kv_table_places(&tables->tables[from]) == 0)
        from++;
    return from;
}

static void walk(struct kv *kv, struct piece *piece)
{
    struct kv_taking *taking = &kv->taking;
    while (taking->table < KV_TABLES) {
        const struct kv_tables *tables = taking->detached[taking->database];
        if (tables == NULL)
            tables = kv->databases[taking->database].tables;
        if (!walk_table(kv, &tables->tables[taking->table], piece))
            return;
        taking->table = next_table(tables, taking->table + 1);
        taking->place = 0;
        if (taking->table == KV_TABLES && taking->database < kv->database_last) {
            taking->database++;
            taking->table = 0;
        }
    }
}

/* ---- the machine's functions ---- */

static void write_state_head(const struct kv *kv, struct buffer *head)
{
    u32 size = kv->taking.with_lives ? KV_STATE_HEAD_SIZE : KV_STATE_OLD_HEAD_SIZE;
    buffer_init(head);
    u8 *at = buffer_reserve(head, size);
    head->size = size;
    memcpy(at, kv->taking.with_lives ? KV_STATE_MAGIC : KV_STATE_OLD_MAGIC, KV_STATE_MAGIC_SIZE);
    store_u64(at + 8, kv->count);
    store_u64(at + 16, kv->digest_sum);
    if (!kv->taking.with_lives)
        return;
    kv_sections_write(kv, head);
    u64 sections_size = head->size - size;
    ASSERT(sections_size <= KV_SECTIONS_SIZE_MAX);
    store_u64(head->data + 24, sections_size);
    store_u64(head->data + 32, kv_sections_checksum(head->data + size, sections_size));
}

void kv_snapshot_begin(struct machine *machine)
{
    struct kv *kv = kv_of(machine);
    ASSERT(!kv->taking.active);
    kv->epoch = (kv->epoch + 1) & KV_EPOCH_MASK;
    kv->taking = (struct kv_taking){.active = true, .with_lives = kv_level(kv)->has_revisions};
    write_state_head(kv, &kv->taking.head);
}

bool kv_snapshot_next(struct machine *machine, u64 bytes_max, struct buffer *to)
{
    struct kv *kv = kv_of(machine);
    struct kv_taking *taking = &kv->taking;
    ASSERT(taking->active && bytes_max > 0);
    size_t end = to->size + (size_t)u64_min(bytes_max, SIZE_MAX / 4);
    struct piece piece = {to, end, KV_SNAPSHOT_KEYS_MAX, KV_SNAPSHOT_PLACES_MAX};
    if (write_head(taking, &piece) && write_kept(kv, &piece))
        walk(kv, &piece);
    return taking->head_taken < taking->head.size || taking->kept.first != NULL ||
           taking->table < KV_TABLES;
}

void kv_snapshot_end(struct machine *machine)
{
    struct kv *kv = kv_of(machine);
    struct kv_taking *taking = &kv->taking;
    ASSERT(taking->active);
    for (u32 i = 0; i < KV_DATABASES; i++)
        kv_garbage_tables(kv, taking->detached[i]);
    kv_garbage_items(kv, &taking->kept);
    buffer_deinit(&taking->head);
    *taking = (struct kv_taking){.active = false};
}
