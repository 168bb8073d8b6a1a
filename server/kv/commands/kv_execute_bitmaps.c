/* kv_execute_bitmaps.c - handlers of BITCOUNT, BITPOS and BITOP, which scan strings as arrays of
 * bits. Bit 0 is the highest bit of the first byte. */
#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_bits.h"
#include "server/kv/types/kv_string.h"

/* ---- ranges of bits ---- */

/* "[start [end [BYTE|BIT]]]". */
struct bit_range {
    struct kv_range given;
    bool has_end;
    u64 unit; /* in bits */
};

static bool parse_unit(const struct execution *execution, u32 argument, struct bit_range *range)
{
    if (argument >= execution->count || kv_word_is(&execution->arguments[argument], "byte"))
        return true;
    range->unit = 1;
    return kv_passes(execution,
                     kv_word_is(&execution->arguments[argument], "bit") ? NULL : KV_SYNTAX_ERROR);
}

/* Iterates over the bytes that hold a range, and pays for them a chunk at a time. */
struct bit_scan {
    const struct execution *execution;
    u64 first;      /* bit */
    u64 end;        /* the bit after the last; at most `first` if the range is empty */
    u64 end_offset; /* the byte after the last */
    u64 paid;       /* up to this offset */
    bool is_refused;
    u64 offset; /* of `part` */
    struct kv_string_part part;
    struct kv_string_reader reader;
};

/* As in GETRANGE, a position before the start means the start. */
static void scan_set_range(struct bit_scan *scan, const struct execution *execution,
                           const struct kv_item *item, const struct bit_range *range)
{
    i64 units = (i64)((u64)item->size * 8 / range->unit);
    i64 first = range->given.first < 0 ? range->given.first + units : range->given.first;
    i64 last = range->given.last < 0 ? range->given.last + units : range->given.last;
    scan->execution = execution;
    scan->first = u64_min(first < 0 ? 0 : (u64)first, (u64)units) * range->unit;
    scan->end = u64_min(last < 0 ? 1 : (u64)last + 1, (u64)units) * range->unit;
    scan->paid = scan->first / 8;
    scan->end_offset = scan->first < scan->end ? (scan->end + 7) / 8 : scan->paid;
    scan->is_refused = false;
}

static bool scan_next(struct bit_scan *scan)
{
    scan->offset = scan->reader.offset;
    if (scan->offset == scan->end_offset)
        return false;
    if (scan->offset == scan->paid) {
        u64 size = u64_min(scan->end_offset - scan->offset, KV_STRING_CHUNK_SIZE);
        scan->is_refused = !kv_afford_bytes(scan->execution, size);
        scan->paid += size;
    }
    scan->part = kv_string_reader_next(&scan->reader, scan->paid - scan->offset);
    return !scan->is_refused;
}

/* Pays for the next bytes before `end` as scan_next would, but for many chunks at once. Returns how
 * many bytes, or 0 after replying with an error. */
static u64 afford_window(const struct execution *execution, u64 offset, u64 end)
{
    u64 size = u64_min(end - offset, KV_PROGRESS_WORK);
    for (u64 paid = 0; paid < size; paid += KV_STRING_CHUNK_SIZE) {
        if (!kv_afford_bytes(execution, u64_min(size - paid, KV_STRING_CHUNK_SIZE)))
            return 0;
    }
    return size;
}

/* The bits of the byte at this offset that are in the range. */
static u8 scan_mask(const struct bit_scan *scan, u64 offset)
{
    u32 mask = offset == scan->first / 8 ? 0xFFU >> (scan->first % 8) : 0xFFU;
    if (offset + 1 == scan->end_offset)
        mask &= 0xFFU << ((scan->end_offset * 8) - scan->end);
    return (u8)mask;
}

/* The bits of that byte that are set, but outside the range. */
static u64 count_outside(const struct bit_scan *scan, const struct kv_item *item, u64 offset)
{
    u8 outside = (u8)~scan_mask(scan, offset);
    u8 byte = 0;
    if (outside != 0)
        kv_string_read(item, offset, &byte, 1);
    return (u64)__builtin_popcount(byte & outside);
}

static void reply_count(const struct execution *execution, const struct kv_item *item,
                        const struct bit_range *range)
{
    struct bit_scan scan;
    scan_set_range(&scan, execution, item, range);
    u64 first = scan.first / 8;
    u64 ones = 0;
    for (u64 offset = first, size; offset < scan.end_offset; offset += size) {
        size = afford_window(execution, offset, scan.end_offset);
        if (size == 0)
            return;
        ones += kv_string_count_bits(item, offset, size);
    }
    if (first < scan.end_offset)
        ones -= count_outside(&scan, item, first);
    if (first + 1 < scan.end_offset)
        ones -= count_outside(&scan, item, scan.end_offset - 1);
    value_integer(execution->answer, (i64)ones);
}

/* The position of the part's first bit that differs from those of `skipped`, or -1. */
static i64 find_in_part(const struct bit_scan *scan, u8 skipped)
{
    const struct kv_string_part part = scan->part;
    if (part.data == NULL
            ? skipped == 0
            : part.data[0] == skipped && memcmp(part.data, part.data + 1, part.size - 1) == 0)
        return -1;
    for (u64 at = 0; at < part.size; at++) {
        while (part.data != NULL && at + 8 < part.size &&
               load_u64(part.data + at) == (skipped == 0 ? 0 : UINT64_MAX))
            at += 8;
        u32 bits = (u8)((part.data != NULL ? part.data[at] : 0) ^ skipped) &
                   scan_mask(scan, scan->offset + at);
        if (bits != 0)
            return (i64)((scan->offset + at) * 8) + __builtin_clz(bits << 24);
    }
    return -1;
}

/* ---- BITCOUNT and BITPOS ---- */

/* Redis 7.0 examines the arguments only if the key exists, and in this order. */
void kv_execute_bitcount(struct execution *execution)
{
    const struct kv_item *item = kv_place_of(execution, 0).item;
    struct bit_range range = {.given = {0, -1}, .unit = 8};
    u32 count = execution->count;
    if (item == NULL) {
        value_integer(execution->answer, 0);
        return;
    }
    if (!kv_has_type(execution, item, KV_TYPE_STRING) ||
        !kv_passes(execution, count == 2 || count > 4 ? KV_SYNTAX_ERROR : NULL) ||
        (count > 1 &&
         !kv_passes(execution, kv_range_parse(execution->arguments + 1, &range.given))))
        return;
    if (range.given.first < 0 && range.given.first > range.given.last) {
        value_integer(execution->answer, 0);
        return;
    }
    if (parse_unit(execution, 3, &range))
        reply_count(execution, item, &range);
}

static bool parse_search_range(const struct execution *execution, struct bit_range *range)
{
    u32 count = execution->count;
    *range = (struct bit_range){.given = {0, -1}, .has_end = count > 3, .unit = 8};
    return kv_passes(execution, count > 5 ? KV_SYNTAX_ERROR : NULL) &&
           (count == 2 || kv_parse_integer(execution, 2, &range->given.first)) &&
           parse_unit(execution, 4, range) &&
           (!range->has_end || kv_parse_integer(execution, 3, &range->given.last));
}

static void reply_position(const struct execution *execution, const struct kv_item *item,
                           const struct bit_range *range, bool wants_zero)
{
    struct bit_scan scan;
    i64 position = -1;
    scan_set_range(&scan, execution, item, range);
    kv_string_reader_open(&scan.reader, item, scan.paid);
    while (position < 0 && scan_next(&scan))
        position = find_in_part(&scan, wants_zero ? 0xFF : 0);
    /* Without an end, the string counts as padded with zeros. */
    if (position < 0 && wants_zero && !range->has_end && scan.first < scan.end)
        position = (i64)scan.end;
    if (!scan.is_refused)
        value_integer(execution->answer, position);
}

void kv_execute_bitpos(struct execution *execution)
{
    const struct kv_item *item = kv_place_of(execution, 0).item;
    struct bit_range range;
    i64 bit = 0;
    if (!kv_parse_integer(execution, 1, &bit) ||
        !kv_passes(execution, bit < 0 || bit > 1 ? "ERR The bit argument must be 1 or 0." : NULL))
        return;
    if (item == NULL)
        value_integer(execution->answer, -bit);
    else if (kv_has_type(execution, item, KV_TYPE_STRING) && parse_search_range(execution, &range))
        reply_position(execution, item, &range, bit == 0);
}

/* ---- BITOP ---- */

enum { FIRST_SOURCE = 2 };

static const char *parse_operation(const struct execution *execution,
                                   enum kv_bit_operation *operation)
{
    static const char *const names[] = {"and", "or", "xor", "not"};
    *operation =
        (enum kv_bit_operation)kv_word_index(&execution->arguments[0], names, KV_BITS_COPY);
    if (*operation == KV_BITS_NOT && execution->count != FIRST_SOURCE + 1)
        return "ERR BITOP NOT must be called with a single source key.";
    return *operation == KV_BITS_COPY ? KV_SYNTAX_ERROR : NULL;
}

/* Combines the source with as many bytes of the result as it has. */
static bool combine(const struct execution *execution, enum kv_bit_operation operation,
                    const struct kv_item *source, u8 *result)
{
    for (u64 offset = 0, size; offset < kv_string_size(source); offset += size) {
        size = afford_window(execution, offset, source->size);
        if (size == 0)
            return false;
        kv_string_combine(source, offset, size, operation, result);
    }
    return true;
}

/* A source counts as padded with zeros. */
static bool store_result(const struct execution *execution, enum kv_bit_operation operation,
                         u32 shortest, u32 longest)
{
    if (!kv_afford_memory(execution, longest) || !kv_afford_bytes(execution, longest))
        return false;
    struct block *result = block_create(longest);
    for (u32 i = FIRST_SOURCE; i < execution->count; i++) {
        const struct kv_item *source = kv_place_of(execution, i).item;
        bool copies = i == FIRST_SOURCE && operation != KV_BITS_NOT;
        if (!combine(execution, copies ? KV_BITS_COPY : operation, source, result->data)) {
            block_release(result);
            return false;
        }
        if (copies)
            memset(result->data + kv_string_size(source), 0, longest - kv_string_size(source));
    }
    if (operation == KV_BITS_AND)
        memset(result->data + shortest, 0, longest - shortest);
    const struct kv_place target = kv_place_of(execution, 1);
    kv_put_taken(execution->kv, target.key, target.hash, target.item, result, longest, 0);
    return true;
}

void kv_execute_bitop(struct execution *execution)
{
    enum kv_bit_operation operation = KV_BITS_COPY;
    u32 shortest = UINT32_MAX;
    u32 longest = 0;
    if (!kv_passes(execution, parse_operation(execution, &operation)))
        return;
    for (u32 i = FIRST_SOURCE; i < execution->count; i++) {
        const struct kv_item *source = kv_place_of(execution, i).item;
        if (!kv_has_type(execution, source, KV_TYPE_STRING))
            return;
        shortest = (u32)u64_min(shortest, kv_string_size(source));
        longest = (u32)u64_max(longest, kv_string_size(source));
    }
    if (longest == 0) {
        const struct kv_place target = kv_place_of(execution, 1);
        if (target.item != NULL)
            kv_remove(execution->kv, target.item, target.hash);
    } else if (!store_result(execution, operation, shortest, longest)) {
        return;
    }
    value_integer(execution->answer, longest);
}
