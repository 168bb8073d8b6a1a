/* kv_execute_bitmaps.c - handlers of BITCOUNT, BITPOS and BITOP, which scan strings as arrays of
 * bits. Bit 0 is the highest bit of the first byte. */
#include "server/kv/commands/kv_execute_collections.h"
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

/* Iterates over the bytes of a range, with the bits outside it cleared. */
struct bit_scan {
    const struct kv_item *item;
    u64 first;    /* bit */
    u64 end;      /* the bit after the last; at most `first` if the range is empty */
    bool inverts; /* the bits in the range */
    u64 offset;   /* of `chunk` in the string */
    u64 size;     /* bytes in `chunk`; zeros follow up to a multiple of 8 */
    u8 chunk[KV_STRING_CHUNK_SIZE + 8];
};

/* As in GETRANGE, a position before the start means the start. */
static void scan_open(struct bit_scan *scan, const struct kv_item *item,
                      const struct bit_range *range, bool inverts)
{
    i64 units = (i64)((u64)item->size * 8 / range->unit);
    i64 first = range->given.first < 0 ? range->given.first + units : range->given.first;
    i64 last = range->given.last < 0 ? range->given.last + units : range->given.last;
    scan->item = item;
    scan->first = u64_min(first < 0 ? 0 : (u64)first, (u64)units) * range->unit;
    scan->end = u64_min(last < 0 ? 1 : (u64)last + 1, (u64)units) * range->unit;
    scan->inverts = inverts;
    scan->offset = scan->first / 8;
    scan->size = 0;
}

static bool scan_next(struct bit_scan *scan)
{
    u64 end_offset = (scan->end + 7) / 8;
    scan->offset += scan->size;
    if (scan->first >= scan->end || scan->offset == end_offset)
        return false;
    scan->size = u64_min(end_offset - scan->offset, KV_STRING_CHUNK_SIZE);
    kv_string_read(scan->item, scan->offset, scan->chunk, scan->size);
    memset(scan->chunk + scan->size, 0, 8); /* the last word may be partial */
    for (u64 at = 0; scan->inverts && at < scan->size; at += 8)
        store_u64(scan->chunk + at, ~load_u64(scan->chunk + at));
    memset(scan->chunk + scan->size, 0, 8);
    if (scan->offset == scan->first / 8)
        scan->chunk[0] &= (u8)(0xFFU >> (scan->first % 8));
    if (scan->offset + scan->size == end_offset)
        scan->chunk[scan->size - 1] &= (u8)(0xFFU << ((end_offset * 8) - scan->end));
    return true;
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
    if (!parse_unit(execution, 3, &range))
        return;
    struct bit_scan scan;
    i64 ones = 0;
    for (scan_open(&scan, item, &range, false); scan_next(&scan);) {
        if (!kv_afford_bytes(execution, scan.size))
            return;
        for (u64 at = 0; at < scan.size; at += 8)
            ones += __builtin_popcountll(load_u64(scan.chunk + at));
    }
    value_integer(execution->answer, ones);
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
    for (scan_open(&scan, item, range, wants_zero); scan_next(&scan);) {
        if (!kv_afford_bytes(execution, scan.size))
            return;
        for (u64 at = 0; at < scan.size; at += 8) {
            u64 word = __builtin_bswap64(load_u64(scan.chunk + at));
            if (word != 0) {
                value_integer(execution->answer,
                              (i64)((scan.offset + at) * 8) + __builtin_clzll(word));
                return;
            }
        }
    }
    /* Without an end, the string counts as padded with zeros. */
    bool finds_padding = wants_zero && !range->has_end && scan.first < scan.end;
    value_integer(execution->answer, finds_padding ? (i64)scan.end : -1);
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

enum operation { OPERATION_AND, OPERATION_OR, OPERATION_XOR, OPERATION_NOT, OPERATION_UNKNOWN };

enum { FIRST_SOURCE = 2 };

static const char *parse_operation(const struct execution *execution, enum operation *operation)
{
    static const char *const names[] = {"and", "or", "xor", "not"};
    *operation = (enum operation)kv_word_index(&execution->arguments[0], names, OPERATION_UNKNOWN);
    if (*operation == OPERATION_NOT && execution->count != FIRST_SOURCE + 1)
        return "ERR BITOP NOT must be called with a single source key.";
    return *operation == OPERATION_UNKNOWN ? KV_SYNTAX_ERROR : NULL;
}

static u64 combine_words(enum operation operation, u64 one, u64 other)
{
    if (operation == OPERATION_AND)
        return one & other;
    return operation == OPERATION_OR ? one | other : one ^ other;
}

/* Combines the source with as many bytes of the result as it has. */
static bool combine(const struct execution *execution, enum operation operation,
                    const struct kv_item *source, u8 *result)
{
    for (u64 offset = 0; offset < kv_string_size(source); offset += KV_STRING_CHUNK_SIZE) {
        u8 chunk[KV_STRING_CHUNK_SIZE];
        u8 *to = result + offset;
        u64 size = u64_min(kv_string_size(source) - offset, sizeof(chunk));
        u64 at = 0;
        if (!kv_afford_bytes(execution, size))
            return false;
        kv_string_read(source, offset, chunk, size);
        for (; at + 8 <= size; at += 8)
            store_u64(to + at, combine_words(operation, load_u64(to + at), load_u64(chunk + at)));
        for (; at < size; at++)
            to[at] = (u8)combine_words(operation, to[at], chunk[at]);
    }
    return true;
}

/* NOT is XOR with ones. AND starts with ones too, but only as far as every source reaches. */
static bool store_result(const struct execution *execution, enum operation operation, u32 shortest,
                         u32 longest)
{
    if (!kv_afford_memory(execution, longest) || !kv_afford_bytes(execution, longest))
        return false;
    struct block *result = block_create(longest);
    u32 ones = operation == OPERATION_AND || operation == OPERATION_NOT ? shortest : 0;
    memset(result->data, 0xFF, ones);
    memset(result->data + ones, 0, longest - ones);
    for (u32 i = FIRST_SOURCE; i < execution->count; i++) {
        if (!combine(execution, operation, kv_place_of(execution, i).item, result->data)) {
            block_release(result);
            return false;
        }
    }
    const struct kv_place target = kv_place_of(execution, 1);
    kv_put_taken(execution->kv, target.key, target.hash, target.item, result, longest, 0);
    return true;
}

void kv_execute_bitop(struct execution *execution)
{
    enum operation operation = OPERATION_UNKNOWN;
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
