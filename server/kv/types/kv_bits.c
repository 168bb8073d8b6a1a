/* kv_bits.c - see kv_bits.h. The inner loops have a fixed length, so that -O2 vectorises them. */
#include "server/kv/types/kv_bits.h"

#include <string.h>

#include "common/bytes.h"

#define INLINED static inline __attribute__((always_inline))

enum { WORDS = 32, BLOCK_SIZE = 8 * WORDS };

/* ---- counting ---- */

INLINED u64 count_ones(const u8 *data, size_t size)
{
    u64 ones = 0;
    for (; size >= BLOCK_SIZE; data += BLOCK_SIZE, size -= BLOCK_SIZE) {
        for (size_t i = 0; i < WORDS; i++) {
            u64 word;
            memcpy(&word, data + (8 * i), sizeof(word));
            ones += (u64)__builtin_popcountll(word);
        }
    }
    for (; size >= 8; data += 8, size -= 8)
        ones += (u64)__builtin_popcountll(load_u64(data));
    for (size_t i = 0; i < size; i++)
        ones += (u64)__builtin_popcount(data[i]);
    return ones;
}

#if defined(__x86_64__)
__attribute__((target("popcnt"))) static u64 count_words(const u8 *data, size_t size)
{
    return count_ones(data, size);
}

__attribute__((target("popcnt,avx512vpopcntdq"))) static u64 count_vectors(const u8 *data,
                                                                           size_t size)
{
    return count_ones(data, size);
}
#endif

u64 kv_bits_count(const u8 *data, size_t size)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx512vpopcntdq"))
        return count_vectors(data, size);
    if (__builtin_cpu_supports("popcnt"))
        return count_words(data, size);
#endif
    return count_ones(data, size);
}

/* ---- combining ---- */

INLINED u8 combine_byte(enum kv_bit_operation operation, u8 to, u8 from)
{
    if (operation == KV_BITS_NOT)
        return (u8)~from;
    if (operation == KV_BITS_AND)
        return to & from;
    return operation == KV_BITS_OR ? to | from : to ^ from;
}

INLINED void combine_with(enum kv_bit_operation operation, u8 *restrict to, const u8 *restrict from,
                          size_t size)
{
    for (; size >= BLOCK_SIZE; to += BLOCK_SIZE, from += BLOCK_SIZE, size -= BLOCK_SIZE)
        for (size_t i = 0; i < BLOCK_SIZE; i++)
            to[i] = combine_byte(operation, to[i], from[i]);
    for (size_t i = 0; i < size; i++)
        to[i] = combine_byte(operation, to[i], from[i]);
}

/* Each operation gets a loop of its own. */
INLINED void combine(enum kv_bit_operation operation, u8 *restrict to, const u8 *restrict from,
                     size_t size)
{
    switch (operation) {
    case KV_BITS_AND:
        combine_with(KV_BITS_AND, to, from, size);
        break;
    case KV_BITS_OR:
        combine_with(KV_BITS_OR, to, from, size);
        break;
    case KV_BITS_XOR:
        combine_with(KV_BITS_XOR, to, from, size);
        break;
    case KV_BITS_NOT:
        combine_with(KV_BITS_NOT, to, from, size);
        break;
    case KV_BITS_COPY:
        memcpy(to, from, size);
        break;
    }
}

#if defined(__x86_64__)
__attribute__((target("avx2"))) static void combine_vectors(enum kv_bit_operation operation,
                                                            u8 *restrict to,
                                                            const u8 *restrict from, size_t size)
{
    combine(operation, to, from, size);
}
#endif

void kv_bits_combine(enum kv_bit_operation operation, u8 *to, const u8 *from, size_t size)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) {
        combine_vectors(operation, to, from, size);
        return;
    }
#endif
    combine(operation, to, from, size);
}

void kv_bits_combine_zeros(enum kv_bit_operation operation, u8 *to, size_t size)
{
    if (size > 0 && operation != KV_BITS_OR && operation != KV_BITS_XOR)
        memset(to, operation == KV_BITS_NOT ? 0xFF : 0, size);
}
