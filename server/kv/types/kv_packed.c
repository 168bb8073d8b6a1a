/* kv_packed.c - see kv_packed.h.
 *
 * Entries are in the order of KV_BY_HASH. The header is followed by:
 *
 *   numbers  u16         the bytes of all entries as text
 *            rows        a key and a value, signed and little-endian
 *   scores   u16[count]  where each record ends
 *            u8[count]   the index: the records' ranks, ordered by score and member
 *            records     a score and a member, which together are the key in the index */
#include "server/kv/types/kv_packed.h"

#include <endian.h>

#include "common/memory.h"
#include "server/kv/types/kv_node.h"
#include "server/kv/types/kv_score.h"

#define ASCII_ZEROS UINT64_C(0x3030303030303030)

enum {
    /* The undo journal charges for each change of a tree, and must not hold more for a packed node
     * than for a full leaf and its parent. A write to a sorted set is at least two changes. */
    NUMBERS_SIZE_MAX = 3584,
    SCORES_SIZE_MAX = 2 * NUMBERS_SIZE_MAX,
    ROWS_OFFSET = sizeof(struct kv_packed) + sizeof(u16),
    TABLE_SIZE = sizeof(u16) + sizeof(u8), /* per member */
    RECORD_SIZE_MAX = KV_SCORE_SIZE + KV_PACKED_MEMBER_SIZE_MAX,
    MATCH_BITS = 11,
    MATCH_CELLS = 1 << MATCH_BITS,
    CHUNK = 100000000,
    INTERPOLATIONS_MAX = 5 /* then a search bisects, which bounds it for any keys */
};

static_assert(MATCH_CELLS >= 2 * KV_PACKED_NUMBERS_MAX, "the table of a match stays sparse");

/* ---- layout ---- */

static u32 key_width(const struct kv_packed *packed)
{
    return packed->widths / 16U;
}

static u32 value_width(const struct kv_packed *packed)
{
    return packed->widths % 16U;
}

static u64 row_offset(const struct kv_packed *packed, u64 rank)
{
    return ROWS_OFFSET + rank * (key_width(packed) + value_width(packed));
}

static const u8 *index_of(const struct kv_packed *packed)
{
    return (const u8 *)(packed->words + packed->count);
}

/* `rank` may be the count. */
static u32 record_start(const struct kv_packed *packed, u64 rank)
{
    return rank > 0 ? packed->words[rank - 1] : 0;
}

static struct kv_argument record_at(const struct kv_packed *packed, u64 rank)
{
    u32 start = record_start(packed, rank);
    return (struct kv_argument){index_of(packed) + packed->count + start,
                                packed->words[rank] - start};
}

static u64 size_of(const struct kv_packed *packed)
{
    if (packed->widths != 0)
        return row_offset(packed, packed->count);
    return sizeof(*packed) + (u64)packed->count * TABLE_SIZE + kv_packed_bytes(packed);
}

static struct kv_packed *create(u64 size, u32 widths, u64 count, struct kv_forest *forest)
{
    struct kv_packed *packed = memory_alloc(size);
    *packed = (struct kv_packed){
        .marker = KV_PACKED_MARKER, .widths = (u8)widths, .count = (u16)count, .references = 1};
    forest->debt_bytes += (i64)size;
    return packed;
}

void kv_packed_release(struct kv_packed *packed, struct kv_forest *forest)
{
    if (--packed->references > 0)
        return;
    forest->debt_bytes -= (i64)size_of(packed);
    memory_free(packed);
}

/* ---- reading ---- */

/* A key and a value; the value is 0 if it has no width. */
struct row {
    i64 key;
    i64 value;
};

/* Reads the eight bytes that end with the number. The header keeps them within the node. */
static inline i64 load_number(const u8 *end, u32 width)
{
    u64 bytes;
    memcpy(&bytes, end - sizeof(bytes), sizeof(bytes));
    return (i64)le64toh(bytes) >> ((64 - 8 * width) % 64);
}

static inline i64 load_key(const struct kv_packed *packed, u64 rank)
{
    return load_number((const u8 *)packed + row_offset(packed, rank) + key_width(packed),
                       key_width(packed));
}

static inline i64 load_value(const struct kv_packed *packed, u64 rank)
{
    u32 width = value_width(packed);
    return width > 0 ? load_number((const u8 *)packed + row_offset(packed, rank + 1), width) : 0;
}

/* The eight decimal digits of a number below CHUNK, the first in the lowest byte. Each step halves
 * all groups of digits at once, and divides by multiplying. */
static inline u64 digits_of(u64 number)
{
    u64 fours = number / 10000 | number % 10000 << 32;
    u64 hundreds = fours * 10486 >> 20 & 0x0000007F0000007F;
    u64 twos = hundreds | (fours - 100 * hundreds) << 16;
    u64 tens = twos * 103 >> 10 & 0x000F000F000F000F;
    return tens | (twos - 10 * tens) << 8;
}

/* Writes eight bytes, and returns how many of them are the digits of a number below CHUNK. */
static inline u32 format_chunk(u64 number, u8 *to)
{
    u64 digits = digits_of(number);
    u32 zero_bits = (u32)__builtin_ctzll(digits | (u64)1 << 56) & ~7U;
    u64 text = htole64((digits | ASCII_ZEROS) >> zero_bits);
    memcpy(to, &text, sizeof(text));
    return 8 - zero_bits / 8;
}

static u32 format_long(i64 number, u8 to[VALUE_NUMBER_SIZE])
{
    u64 rest = number < 0 ? 0 - (u64)number : (u64)number;
    u64 chunks[2];
    u32 count = 0;
    for (; count < ARRAY_LENGTH(chunks) && rest >= CHUNK; rest /= CHUNK)
        chunks[count++] = htole64(digits_of(rest % CHUNK) | ASCII_ZEROS);
    u32 size = number < 0;
    to[0] = '-';
    for (size += format_chunk(rest, to + size); count > 0; size += sizeof(u64))
        memcpy(to + size, &chunks[--count], sizeof(u64));
    return size;
}

/* As value_format_number, but faster, and any of the VALUE_NUMBER_SIZE bytes may change. */
static inline u32 format(i64 number, u8 to[VALUE_NUMBER_SIZE])
{
    return (u64)number < CHUNK ? format_chunk((u64)number, to) : format_long(number, to);
}

u64 kv_packed_bytes(const struct kv_packed *packed)
{
    return packed->words[packed->widths != 0 ? 0 : packed->count - 1];
}

static inline struct kv_entry scored_at(const struct kv_packed *packed, enum kv_order order,
                                        u64 rank)
{
    const struct kv_argument record =
        record_at(packed, order == KV_BY_KEY ? index_of(packed)[rank] : rank);
    if (order == KV_BY_KEY)
        return (struct kv_entry){record, {record.data + record.size, 0}};
    return (struct kv_entry){{record.data + KV_SCORE_SIZE, record.size - KV_SCORE_SIZE},
                             {record.data, KV_SCORE_SIZE}};
}

/* Not inlined, which keeps kv_packed_at short for scores. */
static __attribute__((noinline)) struct kv_entry numbers_at(const struct kv_packed *packed,
                                                            u64 rank, struct kv_digits *digits)
{
    ASSERT(digits != NULL);
    bool has_value = value_width(packed) > 0;
    i64 value = load_value(packed, rank);
    u32 key_size = format(load_key(packed, rank), digits->text);
    u8 *rest = digits->text + key_size;
    return (struct kv_entry){{digits->text, key_size}, {rest, has_value ? format(value, rest) : 0}};
}

struct kv_entry kv_packed_at(const struct kv_packed *packed, enum kv_order order, u64 rank,
                             struct kv_digits *digits)
{
    ASSERT(rank < packed->count);
    return packed->widths != 0 ? numbers_at(packed, rank, digits) : scored_at(packed, order, rank);
}

static inline struct kv_argument key_at(const struct kv_packed *packed, enum kv_order order,
                                        u64 rank, struct kv_digits *digits)
{
    if (packed->widths == 0)
        return scored_at(packed, order, rank).key;
    return (struct kv_argument){digits->text, format(load_key(packed, rank), digits->text)};
}

u64 kv_packed_range_bytes(const struct kv_packed *packed, enum kv_order order, u64 first, u64 count)
{
    if (count == packed->count)
        return kv_packed_bytes(packed);
    u64 bytes = 0;
    for (u64 rank = first; rank < first + count; rank++) {
        if (order == KV_BY_KEY) {
            bytes += record_at(packed, index_of(packed)[rank]).size;
        } else {
            struct kv_digits digits;
            const struct kv_entry entry = kv_packed_at(packed, order, rank, &digits);
            bytes += (u64)entry.key.size + entry.value.size;
        }
    }
    return bytes;
}

/* Hashes are spread evenly, so interpolation takes about three probes. */
void kv_packed_search(const struct kv_packed *packed, enum kv_order order, u64 hash,
                      const struct kv_argument *key, struct kv_path *path)
{
    u64 low = 0;
    u64 high = packed->count;
    u64 low_hash = 0;
    u64 high_hash = (u64)1 << KV_TREE_HASH_BITS;
    hash = u64_min(hash, high_hash);
    for (u32 probes = 0; low < high; probes++) {
        u64 middle = order == KV_BY_HASH && probes < INTERPOLATIONS_MAX
                         ? low + (hash - low_hash) * (high - low) / (high_hash - low_hash + 1)
                         : (low + high) / 2;
        const struct kv_argument other = key_at(packed, order, middle, &path->digits);
        u64 other_hash = order == KV_BY_HASH ? hash_key(&other) : hash;
        int sign = other_hash == hash ? kv_compare_keys(&other, key) : other_hash < hash ? -1 : 1;
        if (sign == 0) {
            path->found = true;
            path->entry = kv_packed_at(packed, order, middle, &path->digits);
            low = middle;
            break;
        }
        if (sign < 0) {
            low = middle + 1;
            low_hash = other_hash;
        } else {
            high = middle;
            high_hash = other_hash;
        }
    }
    path->rank = (u32)low;
}

/* The cell that holds the number's rank, or the empty one where it belongs. */
static inline u16 *cell_of(u16 cells[MATCH_CELLS], const i64 *numbers, i64 number)
{
    u64 at = (u64)number * KV_DIGEST_BASE >> (64 - MATCH_BITS);
    while (cells[at] != KV_PACKED_NO_RANK && numbers[cells[at]] != number)
        at = (at + 1) % MATCH_CELLS;
    return &cells[at];
}

void kv_packed_match(const struct kv_packed *one, const struct kv_packed *other, u16 *ranks)
{
    i64 numbers[KV_PACKED_NUMBERS_MAX];
    u16 cells[MATCH_CELLS];
    memset(cells, UINT8_MAX, sizeof(cells));
    for (u16 rank = 0; rank < other->count; rank++) {
        numbers[rank] = load_key(other, rank);
        *cell_of(cells, numbers, numbers[rank]) = rank;
    }
    for (u64 rank = 0; rank < one->count; rank++)
        ranks[rank] = *cell_of(cells, numbers, load_key(one, rank));
}

u64 kv_packed_index_rank(const struct kv_packed *packed, u64 rank)
{
    const u8 *found = memchr(index_of(packed), (int)rank, packed->count);
    ASSERT(found != NULL);
    return (u64)(found - index_of(packed));
}

/* ---- writing numbers ---- */

static u32 width_for(i64 number)
{
    return 8 - (u32)__builtin_clrsbll(number) / 8;
}

static void store_row(struct kv_packed *packed, u64 rank, struct row row)
{
    u8 *to = (u8 *)packed + row_offset(packed, rank);
    for (u32 i = 0; i < key_width(packed); i++)
        *to++ = (u8)((u64)row.key >> 8 * i);
    for (u32 i = 0; i < value_width(packed); i++)
        *to++ = (u8)((u64)row.value >> 8 * i);
}

static void copy_rows(struct kv_packed *packed, u64 to, const struct kv_packed *old, u64 from,
                      u64 end)
{
    if (packed->widths == old->widths)
        memcpy((u8 *)packed + row_offset(packed, to), (const u8 *)old + row_offset(old, from),
               row_offset(old, end) - row_offset(old, from));
    for (; packed->widths != old->widths && from < end; from++)
        store_row(packed, to++, (struct row){load_key(old, from), load_value(old, from)});
}

/* Adds a row of `source` to the node's bytes and digest, or with a sign of -1 subtracts it. */
static void count_row(struct kv_packed *packed, const struct kv_packed *source, u64 rank, int sign)
{
    struct kv_digits digits = {0};
    const struct kv_entry entry = kv_packed_at(source, KV_BY_HASH, rank, &digits);
    u32 size = entry.key.size + entry.value.size;
    packed->digest += (u64)sign * kv_digest_entry(XXH3_64bits(digits.text, size), entry.key.size);
    packed->words[0] = (u16)(packed->words[0] + (u32)sign * size);
}

/* Replaces `removed` rows at a rank with `added`, which may be NULL. */
static struct kv_packed *splice_rows(const struct kv_packed *old, u32 widths, u64 rank, u64 removed,
                                     const struct row *added, struct kv_forest *forest)
{
    u64 count = (old != NULL ? old->count : 0) - removed + (added != NULL);
    u64 size = ROWS_OFFSET + count * (widths / 16 + widths % 16);
    if (size > NUMBERS_SIZE_MAX || count > KV_PACKED_NUMBERS_MAX)
        return NULL;
    struct kv_packed *packed = create(size, widths, count, forest);
    packed->words[0] = 0;
    if (old != NULL) {
        packed->digest = old->digest;
        packed->words[0] = old->words[0];
        copy_rows(packed, 0, old, 0, rank);
        copy_rows(packed, rank + (added != NULL), old, rank + removed, old->count);
        for (u64 i = 0; i < removed; i++)
            count_row(packed, old, rank + i, -1);
    }
    if (added != NULL) {
        store_row(packed, rank, *added);
        count_row(packed, packed, rank, 1);
    }
    return packed;
}

/* kv_number_parse accepts only the one text that `format` writes for a number. */
struct kv_packed *kv_packed_put_number(const struct kv_packed *old, const struct kv_path *path,
                                       const struct kv_entry *entry, struct kv_forest *forest)
{
    struct row row = {0};
    bool has_value = entry->value.size > 0;
    if (!kv_number_parse(entry->key.data, entry->key.size, &row.key) ||
        (has_value && !kv_number_parse(entry->value.data, entry->value.size, &row.value)) ||
        (old != NULL && has_value != (value_width(old) > 0)))
        return NULL;
    u64 keys = u64_max(width_for(row.key), old != NULL ? key_width(old) : 0);
    u64 values = has_value ? u64_max(width_for(row.value), old != NULL ? value_width(old) : 0) : 0;
    return splice_rows(old, (u32)(16 * keys + values), path->rank, path->found, &row, forest);
}

struct kv_packed *kv_packed_select(const struct kv_packed *old, const bool *flags, bool kept,
                                   struct kv_forest *forest)
{
    u64 count = 0;
    for (u64 rank = 0; rank < old->count; rank++)
        count += flags[rank] == kept;
    if (count == 0)
        return NULL;
    struct kv_packed *packed = create(row_offset(old, count), old->widths, count, forest);
    bool subtracts = 2 * count > old->count; /* so that the smaller part is hashed */
    packed->digest = subtracts ? old->digest : 0;
    packed->words[0] = subtracts ? old->words[0] : 0;
    for (u64 rank = 0, to = 0; rank < old->count; rank++) {
        if (flags[rank] == kept)
            store_row(packed, to++, (struct row){load_key(old, rank), load_value(old, rank)});
        if ((flags[rank] == kept) != subtracts)
            count_row(packed, old, rank, subtracts ? -1 : 1);
    }
    return packed;
}

/* ---- writing scores ---- */

/* What a record adds to the digests of both trees. */
static u64 digest_of(struct kv_argument record)
{
    u8 entry[RECORD_SIZE_MAX];
    u32 member_size = record.size - KV_SCORE_SIZE;
    memcpy(entry, record.data + KV_SCORE_SIZE, member_size);
    memcpy(entry + member_size, record.data, KV_SCORE_SIZE);
    return kv_digest_entry(XXH3_64bits(entry, record.size), member_size) +
           KV_DIGEST_INDEX_WEIGHT *
               kv_digest_entry(XXH3_64bits(record.data, record.size), record.size);
}

/* A node with scores whose tables and records are yet to be written. */
struct blank {
    struct kv_packed *packed;
    u8 *index;
    u8 *records;
};

static struct blank create_scores(u64 count, u64 bytes, struct kv_forest *forest)
{
    struct kv_packed *packed =
        create(sizeof(*packed) + count * TABLE_SIZE + bytes, 0, count, forest);
    u8 *index = (u8 *)(packed->words + count);
    return (struct blank){packed, index, index + count};
}

/* Where a record belongs in the index. */
static u64 place_of(const struct kv_packed *packed, const struct kv_argument *record)
{
    struct kv_path path;
    kv_packed_search(packed, KV_BY_KEY, 0, record, &path);
    return path.rank;
}

static struct kv_packed *replace_record(const struct kv_packed *old, u64 rank,
                                        struct kv_argument record, struct kv_forest *forest)
{
    const struct blank made = create_scores(old->count, kv_packed_bytes(old), forest);
    u64 from = kv_packed_index_rank(old, rank);
    u64 to = place_of(old, &record);
    to -= to > from;
    memcpy(made.packed->words, old->words, size_of(old) - sizeof(*old));
    memcpy(made.records + record_start(old, rank), record.data, KV_SCORE_SIZE);
    if (to > from)
        memmove(made.index + from, made.index + from + 1, to - from);
    else
        memmove(made.index + to + 1, made.index + to, from - to);
    made.index[to] = (u8)rank;
    made.packed->digest = old->digest - digest_of(record_at(old, rank)) + digest_of(record);
    return made.packed;
}

static struct kv_packed *insert_record(const struct kv_packed *old, u64 rank,
                                       struct kv_argument record, struct kv_forest *forest)
{
    u64 count = old->count;
    u32 bytes = record_start(old, count);
    if (count == KV_PACKED_SCORES_MAX ||
        sizeof(*old) + (count + 1) * TABLE_SIZE + bytes + record.size > SCORES_SIZE_MAX)
        return NULL;
    const struct blank made = create_scores(count + 1, (u64)bytes + record.size, forest);
    const u8 *index = index_of(old);
    u64 place = place_of(old, &record);
    u32 start = record_start(old, rank);
    memcpy(made.packed->words, old->words, rank * sizeof(u16));
    made.packed->words[rank] = (u16)(start + record.size);
    for (u64 i = rank; i < count; i++)
        made.packed->words[i + 1] = (u16)(old->words[i] + record.size);
    for (u64 i = 0; i < count; i++)
        made.index[i] = (u8)(index[i] + (index[i] >= rank));
    memmove(made.index + place + 1, made.index + place, count - place);
    made.index[place] = (u8)rank;
    memcpy(made.records, index + count, start);
    memcpy(made.records + start, record.data, record.size);
    memcpy(made.records + start + record.size, index + count + start, bytes - start);
    made.packed->digest = old->digest + digest_of(record);
    return made.packed;
}

struct kv_packed *kv_packed_put_score(const struct kv_packed *old, const struct kv_path *path,
                                      const struct kv_entry *entry, struct kv_forest *forest)
{
    static const struct kv_packed empty = {.marker = KV_PACKED_MARKER};
    u8 bytes[RECORD_SIZE_MAX];
    if (entry->key.size > KV_PACKED_MEMBER_SIZE_MAX)
        return NULL;
    ASSERT(entry->value.size == KV_SCORE_SIZE);
    memcpy(bytes, entry->value.data, KV_SCORE_SIZE);
    if (entry->key.size > 0)
        memcpy(bytes + KV_SCORE_SIZE, entry->key.data, entry->key.size);
    const struct kv_argument record = {bytes, KV_SCORE_SIZE + entry->key.size};
    return (path->found ? replace_record : insert_record)(old != NULL ? old : &empty, path->rank,
                                                          record, forest);
}

static struct kv_packed *remove_records(const struct kv_packed *old, u64 first, u64 count,
                                        struct kv_forest *forest)
{
    enum { REMOVED = UINT8_MAX };
    u8 new_ranks[KV_PACKED_SCORES_MAX] = {0};
    const u8 *index = index_of(old);
    const u8 *records = index + old->count;
    u64 bytes = kv_packed_bytes(old);
    u64 digest = old->digest;
    for (u64 i = first; i < first + count; i++) {
        const struct kv_argument record = record_at(old, index[i]);
        new_ranks[index[i]] = REMOVED;
        bytes -= record.size;
        digest -= digest_of(record);
    }
    const struct blank made = create_scores(old->count - count, bytes, forest);
    u8 kept = 0;
    for (u64 rank = 0; rank < old->count; rank++) { /* each round copies a run and skips a record */
        u32 from = record_start(old, rank);
        u32 to = record_start(made.packed, kept);
        for (; rank < old->count && new_ranks[rank] != REMOVED; rank++) {
            made.packed->words[kept] = (u16)(old->words[rank] - from + to);
            new_ranks[rank] = kept++;
        }
        memcpy(made.records + to, records + from, record_start(old, rank) - from);
    }
    for (u64 i = 0; i < kept; i++)
        made.index[i] = new_ranks[index[i < first ? i : i + count]];
    made.packed->digest = digest;
    return made.packed;
}

struct kv_packed *kv_packed_remove(const struct kv_packed *old, u64 first, u64 count,
                                   struct kv_forest *forest)
{
    ASSERT(first + count <= old->count);
    if (count == old->count)
        return NULL;
    return old->widths != 0 ? splice_rows(old, old->widths, first, count, NULL, forest)
                            : remove_records(old, first, count, forest);
}
