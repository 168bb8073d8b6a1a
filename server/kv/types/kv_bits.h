/* kv_bits.h - counts and combines the bits of long byte arrays, with the CPU's vector instructions.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_BITS_H
#define MAILRAFT_KV_BITS_H

#include "common/types.h"

enum kv_bit_operation { KV_BITS_AND, KV_BITS_OR, KV_BITS_XOR, KV_BITS_NOT, KV_BITS_COPY };

enum { KV_BITS_BLOCK_SIZE = 256 };

/* Blocks of KV_BITS_BLOCK_SIZE bytes, each `stride` bytes after the start of the last. */
struct kv_bit_blocks {
    const u8 *data;
    size_t count;
    size_t stride;
};

/* The number of bits that are set. */
u64 kv_bits_count(const u8 *data, size_t size);
u64 kv_bits_count_blocks(const struct kv_bit_blocks *blocks);
/* Combines `from` into `to`, which must not overlap it. NOT and COPY overwrite `to`. */
void kv_bits_combine(enum kv_bit_operation operation, u8 *to, const u8 *from, size_t size);
/* The same for blocks, which have no gaps in `to`. */
void kv_bits_combine_blocks(enum kv_bit_operation operation, u8 *to,
                            const struct kv_bit_blocks *from);
/* The same if `from` is all zeros. */
void kv_bits_combine_zeros(enum kv_bit_operation operation, u8 *to, size_t size);

#endif
