/* kv_bits.c - see kv_bits.h. The inner loops have a fixed length, so that -O2 vectorises them. */
#include "server/kv/types/kv_bits.h"

#include <string.h>
#if defined(__x86_64__)
#include <immintrin.h>
#endif

#include "common/bytes.h"

#define INLINED static inline __attribute__((always_inline))

enum { BLOCK_SIZE = KV_BITS_BLOCK_SIZE };

/* ---- counting ---- */

INLINED u64 count_ones(const struct kv_bit_blocks *blocks)
{
    u64 ones = 0;
    for (size_t block = 0; block < blocks->count; block++) {
#pragma GCC unroll 8
        for (size_t i = 0; i < BLOCK_SIZE; i += 8)
            ones +=
                (u64)__builtin_popcountll(load_u64(blocks->data + (block * blocks->stride) + i));
    }
    return ones;
}

#if defined(__x86_64__)
__attribute__((target("popcnt"))) static u64 count_words(const struct kv_bit_blocks *blocks)
{
    return count_ones(blocks);
}

/* The compiler would add up the lanes after each block. */
__attribute__((target("avx512f,avx512vpopcntdq"))) static u64
count_vectors(const struct kv_bit_blocks *blocks)
{
    __m512i ones = _mm512_setzero_si512();
    for (size_t block = 0; block < blocks->count; block++) {
        const u8 *data = blocks->data + (block * blocks->stride);
#pragma GCC unroll 4
        for (size_t i = 0; i < BLOCK_SIZE; i += sizeof(ones))
            ones = _mm512_add_epi64(ones, _mm512_popcnt_epi64(_mm512_loadu_si512(data + i)));
    }
    return (u64)_mm512_reduce_add_epi64(ones);
}
#endif

u64 kv_bits_count_blocks(const struct kv_bit_blocks *blocks)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx512vpopcntdq"))
        return count_vectors(blocks);
    if (__builtin_cpu_supports("popcnt"))
        return count_words(blocks);
#endif
    return count_ones(blocks);
}

u64 kv_bits_count(const u8 *data, size_t size)
{
    const struct kv_bit_blocks whole = {data, size / BLOCK_SIZE, BLOCK_SIZE};
    u8 rest[BLOCK_SIZE] = {0};
    memcpy(rest, data + (whole.count * BLOCK_SIZE), size % BLOCK_SIZE);
    return kv_bits_count_blocks(&whole) +
           kv_bits_count_blocks(&(const struct kv_bit_blocks){rest, 1, BLOCK_SIZE});
}

/* ---- combining ---- */

INLINED u8 combine_byte(enum kv_bit_operation operation, u8 to, u8 from)
{
    if (operation == KV_BITS_COPY)
        return from;
    if (operation == KV_BITS_NOT)
        return (u8)~from;
    if (operation == KV_BITS_AND)
        return to & from;
    return operation == KV_BITS_OR ? to | from : to ^ from;
}

INLINED void combine_block(enum kv_bit_operation operation, u8 *restrict to,
                           const u8 *restrict from)
{
    for (size_t i = 0; i < BLOCK_SIZE; i++)
        to[i] = combine_byte(operation, to[i], from[i]);
}

INLINED void combine_with(enum kv_bit_operation operation, u8 *to, struct kv_bit_blocks from)
{
    for (size_t block = 0; block < from.count; block++)
        combine_block(operation, to + (block * BLOCK_SIZE), from.data + (block * from.stride));
}

/* Each operation gets a loop of its own. */
INLINED void combine(enum kv_bit_operation operation, u8 *to, const struct kv_bit_blocks *from)
{
    switch (operation) {
    case KV_BITS_AND:
        combine_with(KV_BITS_AND, to, *from);
        break;
    case KV_BITS_OR:
        combine_with(KV_BITS_OR, to, *from);
        break;
    case KV_BITS_XOR:
        combine_with(KV_BITS_XOR, to, *from);
        break;
    case KV_BITS_NOT:
        combine_with(KV_BITS_NOT, to, *from);
        break;
    case KV_BITS_COPY:
        combine_with(KV_BITS_COPY, to, *from);
        break;
    }
}

#if defined(__x86_64__)
__attribute__((target("avx2"))) static void combine_vectors(enum kv_bit_operation operation, u8 *to,
                                                            const struct kv_bit_blocks *from)
{
    combine(operation, to, from);
}
#endif

void kv_bits_combine_blocks(enum kv_bit_operation operation, u8 *to,
                            const struct kv_bit_blocks *from)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) {
        combine_vectors(operation, to, from);
        return;
    }
#endif
    combine(operation, to, from);
}

void kv_bits_combine(enum kv_bit_operation operation, u8 *to, const u8 *from, size_t size)
{
    if (operation == KV_BITS_COPY) {
        memcpy(to, from, size);
        return;
    }
    const struct kv_bit_blocks whole = {from, size / BLOCK_SIZE, BLOCK_SIZE};
    kv_bits_combine_blocks(operation, to, &whole);
    for (size_t i = whole.count * BLOCK_SIZE; i < size; i++)
        to[i] = combine_byte(operation, to[i], from[i]);
}

void kv_bits_combine_zeros(enum kv_bit_operation operation, u8 *to, size_t size)
{
    if (size > 0 && operation != KV_BITS_OR && operation != KV_BITS_XOR)
        memset(to, operation == KV_BITS_NOT ? 0xFF : 0, size);
}
