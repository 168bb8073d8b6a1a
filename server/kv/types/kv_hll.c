/* kv_hll.c - the format of kv_hll.h. kv_hll_estimate.c has the estimator. */
#include "server/kv/types/kv_hll.h"

#include <endian.h>
#if defined(__x86_64__)
#include <immintrin.h>
#endif

enum {
    ENCODING_AT = 4,
    CACHE_AT = 8,
    INDEX_BITS = 14,
    RANK_BITS = 6,
    RANK_MASK = 63,
    SPARSE_SIZE_MAX = 3000, /* Redis' default hll-sparse-max-bytes */
    SPARSE_RANK_MAX = 32,
    SHORT_ZEROS_MAX = 64,
    RANKED_RUN_MAX = 4,
    COALESCE_STEPS = 5
};

static const u8 magic[] = {'H', 'Y', 'L', 'L'};

/* ---- the header ---- */

bool kv_hll_header_is_valid(const u8 header[KV_HLL_HEADER_SIZE], u64 size)
{
    if (size < KV_HLL_HEADER_SIZE || memcmp(header, magic, sizeof(magic)) != 0)
        return false;
    return kv_hll_is_dense(header) ? size == KV_HLL_DENSE_SIZE : header[ENCODING_AT] == 1;
}

bool kv_hll_is_dense(const u8 header[KV_HLL_HEADER_SIZE])
{
    return header[ENCODING_AT] == 0;
}

bool kv_hll_cached(const u8 header[KV_HLL_HEADER_SIZE], i64 *estimate)
{
    *estimate = (i64)load_u64(header + CACHE_AT);
    return *estimate >= 0;
}

bool kv_hll_invalidate(u8 header[KV_HLL_HEADER_SIZE])
{
    u64 cache = load_u64(header + CACHE_AT);
    store_u64(header + CACHE_AT, cache | ((u64)1 << 63));
    return cache >> 63 == 0;
}

/* ---- hashing ---- */

/* Austin Appleby's MurmurHash64A, with the seed that the format prescribes. */
static u64 murmur(const u8 *data, u32 size)
{
    const u64 factor = 0xC6A4A7935BD1E995U;
    const u32 shift = 47;
    u64 hash = 0xADC83B19U ^ (size * factor);
    for (; size >= 8; data += 8, size -= 8) {
        u64 word = load_u64(data) * factor;
        hash = (hash ^ ((word ^ (word >> shift)) * factor)) * factor;
    }
    if (size > 0) {
        u8 tail[8] = {0};
        memcpy(tail, data, size);
        hash = (hash ^ load_u64(tail)) * factor;
    }
    hash = (hash ^ (hash >> shift)) * factor;
    return hash ^ (hash >> shift);
}

struct kv_hll_register kv_hll_register_of(const struct kv_argument *element)
{
    u64 hash = murmur(element->data, element->size);
    u64 rest = (hash >> INDEX_BITS) | ((u64)1 << (64 - INDEX_BITS));
    return (struct kv_hll_register){(u32)(hash % KV_HLL_REGISTERS),
                                    (u8)(__builtin_ctzll(rest) + 1)};
}

/* ---- dense values ---- */

static u32 shift_of(u32 index)
{
    return index * RANK_BITS % 8;
}

struct kv_hll_range kv_hll_dense_range(u32 index)
{
    return (struct kv_hll_range){KV_HLL_HEADER_SIZE + (index * RANK_BITS / 8),
                                 shift_of(index) + RANK_BITS > 8 ? 2 : 1};
}

bool kv_hll_dense_raise(u8 *range, struct kv_hll_register to)
{
    u32 shift = shift_of(to.index);
    bool is_split = kv_hll_dense_range(to.index).size == 2;
    u32 bits = is_split ? load_u16(range) : range[0];
    u32 rank = (bits >> shift) & RANK_MASK;
    if (rank >= to.rank)
        return false;
    bits += (to.rank - rank) << shift;
    range[0] = (u8)bits;
    if (is_split)
        range[1] = (u8)(bits >> 8);
    return true;
}

static bool raise_dense(struct kv_hll *hll, struct kv_hll_register to)
{
    return kv_hll_dense_raise(hll->bytes + kv_hll_dense_range(to.index).offset, to);
}

/* As store_u64, which gcc would turn into many shuffles in the loops below. */
static void store_word(u8 *to, u64 word)
{
    word = htole64(word);
    memcpy(to, &word, sizeof(word));
}

/* Six bytes hold eight registers. These two functions convert two such groups at a time, and touch
 * the two bytes after each. */
#define TWO_WORDS __attribute__((vector_size(16)))
enum { GROUP_SIZE = 6 };

static void unpack_dense(const struct kv_hll *hll, u8 *ranks)
{
    const u8 *packed = hll->bytes + KV_HLL_HEADER_SIZE;
    for (size_t i = 0; i < KV_HLL_REGISTERS; i += 16, packed += 2 * (size_t)GROUP_SIZE) {
        u64 TWO_WORDS bits = {load_u64(packed), load_u64(packed + GROUP_SIZE)};
        bits = (bits & 0x0000000000FFFFFFU) | ((bits & 0x0000FFFFFF000000U) << 8);
        bits = (bits & 0x00000FFF00000FFFU) | ((bits & 0x00FFF00000FFF000U) << 4);
        bits = (bits & 0x003F003F003F003FU) | ((bits & 0x0FC00FC00FC00FC0U) << 2);
        store_word(ranks + i, bits[0]);
        store_word(ranks + i + 8, bits[1]);
    }
}

static void pack_dense(struct kv_hll *hll, const u8 *ranks)
{
    u8 *packed = hll->bytes + KV_HLL_HEADER_SIZE;
    for (size_t i = 0; i < KV_HLL_REGISTERS; i += 16, packed += 2 * (size_t)GROUP_SIZE) {
        u64 TWO_WORDS bits = {load_u64(ranks + i), load_u64(ranks + i + 8)};
        bits = (bits & 0x003F003F003F003FU) | ((bits >> 2) & 0x0FC00FC00FC00FC0U);
        bits = (bits & 0x00000FFF00000FFFU) | ((bits >> 4) & 0x00FFF00000FFF000U);
        bits = (bits & 0x0000000000FFFFFFU) | ((bits >> 8) & 0x0000FFFFFF000000U);
        store_word(packed, bits[0]);
        store_word(packed + GROUP_SIZE, bits[1]);
    }
}

#if defined(__x86_64__)
#define EIGHT_HALF_WORDS __attribute__((vector_size(32)))

/* In each half of a vector, twelve bytes hold sixteen registers. Reads four bytes on either side.
 */
__attribute__((target("avx2"))) static void merge_vectors(const struct kv_hll *hll, u8 *ranks)
{
    const __m256i spread =
        _mm256_setr_epi8(4, 5, 6, -1, 7, 8, 9, -1, 10, 11, 12, -1, 13, 14, 15, -1, 0, 1, 2, -1, 3,
                         4, 5, -1, 6, 7, 8, -1, 9, 10, 11, -1);
    const u8 *packed = hll->bytes + KV_HLL_HEADER_SIZE;
    for (size_t i = 0; i < KV_HLL_REGISTERS; i += 32, packed += 4 * (size_t)GROUP_SIZE) {
        __m256i bytes;
        memcpy(&bytes, packed - 4, sizeof(bytes));
        u32 EIGHT_HALF_WORDS bits = (u32 EIGHT_HALF_WORDS)_mm256_shuffle_epi8(bytes, spread);
        bits = (bits & 0x00000FFFU) | ((bits & 0x00FFF000U) << 4);
        bits = (bits & 0x003F003FU) | ((bits & 0x0FC00FC0U) << 2);
        memcpy(&bytes, ranks + i, sizeof(bytes));
        bytes = _mm256_max_epu8(bytes, (__m256i)bits);
        memcpy(ranks + i, &bytes, sizeof(bytes));
    }
}

/* Writes four bytes after each sixteen registers. */
__attribute__((target("avx2"))) static void pack_vectors(struct kv_hll *hll, const u8 *ranks)
{
    const __m256i squeeze = _mm256_broadcastsi128_si256(
        _mm_setr_epi8(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1));
    u8 *packed = hll->bytes + KV_HLL_HEADER_SIZE;
    for (size_t i = 0; i < KV_HLL_REGISTERS; i += 32, packed += 4 * (size_t)GROUP_SIZE) {
        u32 EIGHT_HALF_WORDS bits;
        memcpy(&bits, ranks + i, sizeof(bits));
        bits = (bits & 0x003F003FU) | ((bits >> 2) & 0x0FC00FC0U);
        bits = (bits & 0x00000FFFU) | ((bits >> 4) & 0x00FFF000U);
        __m256i bytes = _mm256_shuffle_epi8((__m256i)bits, squeeze);
        _mm_storeu_si128((void *)packed, _mm256_castsi256_si128(bytes));
        _mm_storeu_si128((void *)(packed + (2 * (size_t)GROUP_SIZE)),
                         _mm256_extracti128_si256(bytes, 1));
    }
}
#endif

static void merge_dense(const struct kv_hll *hll, u8 *ranks)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) {
        merge_vectors(hll, ranks);
        return;
    }
#endif
    u8 own[KV_HLL_REGISTERS];
    unpack_dense(hll, own);
    for (size_t i = 0; i < KV_HLL_REGISTERS; i++)
        ranks[i] = own[i] > ranks[i] ? own[i] : ranks[i];
}

/* ---- sparse values ---- */

struct run {
    u32 length; /* registers */
    u32 size;   /* bytes */
    u8 rank;
};

/* As in Redis, a second byte that is cut off counts as 0. */
static inline struct run run_at(const struct kv_hll *hll, u32 offset)
{
    u32 first = hll->bytes[offset];
    if (first >= 0x80)
        return (struct run){(first & 3) + 1, 1, (u8)(((first >> 2) & 31) + 1)};
    if (first < 0x40)
        return (struct run){first + 1, 1, 0};
    if (offset + 1 == hll->size)
        return (struct run){((first & 63) << 8) + 1, 1, 0};
    return (struct run){(((first & 63) << 8) | hll->bytes[offset + 1]) + 1, 2, 0};
}

/* Returns the number of bytes written; none for an empty run. */
static u32 write_run(u8 *to, u8 rank, u32 length)
{
    if (length == 0)
        return 0;
    if (rank == 0 && length > SHORT_ZEROS_MAX) {
        to[0] = (u8)(0x40 | ((length - 1) >> 8));
        to[1] = (u8)(length - 1);
        return 2;
    }
    to[0] = (u8)((rank == 0 ? 0 : 0x80 | ((rank - 1U) << 2)) | (length - 1));
    return 1;
}

static void splice(struct kv_hll *hll, u32 offset, u32 removed, const u8 *added, u32 added_size)
{
    u8 *at = hll->bytes + offset;
    memmove(at + added_size, at + removed, hll->size - offset - removed);
    memcpy(at, added, added_size);
    hll->size = hll->size - removed + added_size;
}

/* Joins neighbouring runs of the same rank. It stops where Redis does, to get the same bytes. */
static void coalesce(struct kv_hll *hll, u32 offset)
{
    for (u32 step = 0; step < COALESCE_STEPS && offset + 1 < hll->size; step++) {
        const struct run run = run_at(hll, offset);
        const struct run next = run_at(hll, offset + 1);
        u8 joined[2] = {0};
        if (run.rank != 0 && next.rank == run.rank && run.length + next.length <= RANKED_RUN_MAX)
            splice(hll, offset, 2, joined, write_run(joined, run.rank, run.length + next.length));
        else
            offset += run.size;
    }
}

static enum kv_hll_result promote(struct kv_hll *hll, struct kv_hll_register to)
{
    u8 ranks[KV_HLL_REGISTERS] = {0};
    if (!kv_hll_merge(hll, ranks))
        return KV_HLL_CORRUPT;
    kv_hll_set_dense(hll, ranks);
    (void)raise_dense(hll, to);
    return KV_HLL_CHANGED;
}

static enum kv_hll_result raise_sparse(struct kv_hll *hll, struct kv_hll_register to)
{
    if (to.rank > SPARSE_RANK_MAX)
        return promote(hll, to);
    u32 offset = KV_HLL_HEADER_SIZE;
    u32 previous = offset;
    u32 before = to.index; /* registers between the start of `run` and the wanted one */
    struct run run = {0};
    for (; offset < hll->size; offset += run.size) {
        run = run_at(hll, offset);
        if (before < run.length)
            break;
        before -= run.length;
        previous = offset;
    }
    if (offset == hll->size)
        return KV_HLL_CORRUPT;
    if (run.rank >= to.rank)
        return KV_HLL_UNCHANGED;
    u8 split[6];
    u32 size = write_run(split, run.rank, before);
    size += write_run(split + size, to.rank, 1);
    size += write_run(split + size, run.rank, run.length - before - 1);
    if (size > run.size && hll->size + size - run.size > SPARSE_SIZE_MAX)
        return promote(hll, to);
    splice(hll, offset, run.size, split, size);
    coalesce(hll, previous);
    return KV_HLL_CHANGED;
}

static bool merge_sparse(const struct kv_hll *hll, u8 *ranks)
{
    u32 index = 0;
    for (u32 offset = KV_HLL_HEADER_SIZE; offset < hll->size;) {
        const struct run run = run_at(hll, offset);
        if (run.length > KV_HLL_REGISTERS - index)
            return false;
        for (u32 i = index; run.rank != 0 && i < index + run.length; i++)
            ranks[i] = (u8)u64_max(ranks[i], run.rank);
        index += run.length;
        offset += run.size;
    }
    return index == KV_HLL_REGISTERS;
}

/* ---- whole values ---- */

void kv_hll_init(struct kv_hll *hll)
{
    memset(hll->bytes, 0, KV_HLL_HEADER_SIZE);
    memcpy(hll->bytes, magic, sizeof(magic));
    hll->bytes[ENCODING_AT] = 1;
    hll->size =
        KV_HLL_HEADER_SIZE + write_run(hll->bytes + KV_HLL_HEADER_SIZE, 0, KV_HLL_REGISTERS);
}

enum kv_hll_result kv_hll_raise(struct kv_hll *hll, struct kv_hll_register to)
{
    if (!kv_hll_is_dense(hll->bytes))
        return raise_sparse(hll, to);
    return raise_dense(hll, to) ? KV_HLL_CHANGED : KV_HLL_UNCHANGED;
}

void kv_hll_set_dense(struct kv_hll *hll, const u8 ranks[KV_HLL_REGISTERS])
{
    hll->bytes[ENCODING_AT] = 0;
    hll->size = KV_HLL_DENSE_SIZE;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) {
        pack_vectors(hll, ranks);
        return;
    }
#endif
    pack_dense(hll, ranks);
}

bool kv_hll_merge(const struct kv_hll *hll, u8 ranks[KV_HLL_REGISTERS])
{
    if (!kv_hll_is_dense(hll->bytes))
        return merge_sparse(hll, ranks);
    merge_dense(hll, ranks);
    return true;
}

/* ---- histograms ---- */

bool kv_hll_histogram_of(const struct kv_hll *hll, struct kv_hll_histogram *histogram)
{
    if (kv_hll_is_dense(hll->bytes)) {
        u8 ranks[KV_HLL_REGISTERS];
        unpack_dense(hll, ranks);
        kv_hll_histogram_of_ranks(ranks, histogram);
        return true;
    }
    u32 registers = 0;
    *histogram = (struct kv_hll_histogram){{0}};
    for (u32 offset = KV_HLL_HEADER_SIZE; offset < hll->size;) {
        const struct run run = run_at(hll, offset);
        histogram->counts[run.rank] += run.length;
        registers += run.length;
        offset += run.size;
    }
    return registers == KV_HLL_REGISTERS;
}

/* Each of eight neighbours has its own counters, so that an increment does not wait for the last.
 */
void kv_hll_histogram_of_ranks(const u8 ranks[KV_HLL_REGISTERS], struct kv_hll_histogram *histogram)
{
    u32 counts[8][KV_HLL_RANKS] = {{0}};
    for (const u8 *eight = ranks; eight < ranks + KV_HLL_REGISTERS; eight += 8) {
        if (load_u64(eight) == 0)
            continue;
#pragma GCC unroll 8
        for (u32 i = 0; i < 8; i++)
            counts[i][eight[i] % KV_HLL_RANKS]++;
    }
    *histogram = (struct kv_hll_histogram){{KV_HLL_REGISTERS}};
    for (u32 rank = 1; rank < KV_HLL_RANKS; rank++) {
        for (u32 i = 0; i < 8; i++)
            histogram->counts[rank] += counts[i][rank];
        histogram->counts[0] -= histogram->counts[rank];
    }
}
