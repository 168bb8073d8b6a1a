/* kv_xxh3.h - XXH3 of long values, with AVX2 where the CPU has it. The hashes are the same.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_XXH3_H
#define MAILRAFT_KV_XXH3_H

#include "common/types.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* Call these through the functions below. */
u64 kv_xxh3_wide(const u8 *data, size_t size);
void kv_xxh3_wide_update(XXH3_state_t *state, const u8 *data, size_t size);

static inline bool kv_xxh3_is_wide(void)
{
#if defined(__x86_64__)
    return __builtin_cpu_supports("avx2");
#else
    return true;
#endif
}

static inline u64 kv_xxh3(const u8 *data, size_t size)
{
    return kv_xxh3_is_wide() ? kv_xxh3_wide(data, size) : XXH3_64bits(data, size);
}

static inline void kv_xxh3_update(XXH3_state_t *state, const u8 *data, size_t size)
{
    if (kv_xxh3_is_wide())
        kv_xxh3_wide_update(state, data, size);
    else
        (void)XXH3_64bits_update(state, data, size);
}

#endif
