/* kv_xxh3.c - see kv_xxh3.h. xxHash chooses its instructions when it is compiled, so on x86-64 this
 * whole file requires AVX2. */
#if defined(__x86_64__)
#include <immintrin.h>
#define XXH_VECTOR XXH_AVX2
#if defined(__clang__)
#pragma clang attribute push(__attribute__((target("avx2"))), apply_to = function)
#else
#pragma GCC target("avx2")
#endif
#endif

#include "server/kv/kv_xxh3.h"

u64 kv_xxh3_wide(const u8 *data, size_t size)
{
    return XXH3_64bits(data, size);
}

void kv_xxh3_wide_update(XXH3_state_t *state, const u8 *data, size_t size)
{
    (void)XXH3_64bits_update(state, data, size);
}

#if defined(__x86_64__) && defined(__clang__)
#pragma clang attribute pop
#endif
