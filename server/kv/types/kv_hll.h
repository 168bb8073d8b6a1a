/* kv_hll.h - HyperLogLog in Redis' byte format. Private to this folder.
 *
 *    0  u8[4]  "HYLL"
 *    4  u8     0: dense; 1: sparse
 *    5  u8[3]  unused
 *    8  u64    the cached estimate, little-endian; stale if its top bit is set
 *   16         16,384 registers
 *
 * Dense registers have six bits each, from the low bit of each byte on. Sparse ones are runs:
 *
 *   00llllll            l + 1 zeros
 *   01llllll llllllll   the same, with a big-endian length
 *   1vvvvvll            l + 1 registers of rank v + 1
 *
 * The same additions in the same order give the bytes of Redis with its default settings. Estimates
 * are the same on every platform.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_HLL_H
#define MAILRAFT_KV_HLL_H

#include "server/kv/kv.h"

enum {
    KV_HLL_REGISTERS = 16384,
    KV_HLL_RANKS = 64,
    KV_HLL_HEADER_SIZE = 16,
    KV_HLL_DENSE_SIZE = KV_HLL_HEADER_SIZE + (KV_HLL_REGISTERS * 6 / 8),
    KV_HLL_SIZE_MAX = KV_HLL_HEADER_SIZE + (2 * KV_HLL_REGISTERS) /* a longer one is corrupt */
};

/* A copy of a value whose header is valid. */
struct kv_hll {
    u32 size;
    u8 bytes[KV_HLL_SIZE_MAX];
};

struct kv_hll_register {
    u32 index;
    u8 rank;
};

enum kv_hll_result { KV_HLL_UNCHANGED, KV_HLL_CHANGED, KV_HLL_CORRUPT };

/* ---- the header ---- */

/* `size` is that of the whole value. */
bool kv_hll_header_is_valid(const u8 header[KV_HLL_HEADER_SIZE], u64 size);
bool kv_hll_is_dense(const u8 header[KV_HLL_HEADER_SIZE]);
/* Returns false if the cached estimate is stale. */
bool kv_hll_cached(const u8 header[KV_HLL_HEADER_SIZE], i64 *estimate);
/* Marks it as stale. Returns whether the header changed. */
bool kv_hll_invalidate(u8 header[KV_HLL_HEADER_SIZE]);

/* ---- registers ---- */

/* The register that an element raises. */
struct kv_hll_register kv_hll_register_of(const struct kv_argument *element);

/* The one or two bytes of a dense value that hold a register. */
struct kv_hll_range {
    u32 offset;
    u32 size;
};
struct kv_hll_range kv_hll_dense_range(u32 index);
/* Raises the register in those bytes. Returns whether they changed. */
bool kv_hll_dense_raise(u8 *range, struct kv_hll_register to);

/* ---- whole values ---- */

void kv_hll_init(struct kv_hll *hll);
/* Makes the value dense if it gets too long or the rank too high. */
enum kv_hll_result kv_hll_raise(struct kv_hll *hll, struct kv_hll_register to);
/* Raises `ranks` to the value's. Returns false if the value is corrupt. */
bool kv_hll_merge(const struct kv_hll *hll, u8 ranks[KV_HLL_REGISTERS]);
/* Makes the value dense, with these registers. */
void kv_hll_set_dense(struct kv_hll *hll, const u8 ranks[KV_HLL_REGISTERS]);

/* ---- estimates ---- */

/* The number of registers with each rank. */
struct kv_hll_histogram {
    u32 counts[KV_HLL_RANKS];
};

/* Returns false if the value is corrupt. */
bool kv_hll_histogram_of(const struct kv_hll *hll, struct kv_hll_histogram *histogram);
void kv_hll_histogram_of_ranks(const u8 ranks[KV_HLL_REGISTERS],
                               struct kv_hll_histogram *histogram);
/* The number of distinct elements; INT64_MIN, as in Redis on x86-64, if that does not fit. */
i64 kv_hll_estimate(const struct kv_hll_histogram *histogram);

#endif
