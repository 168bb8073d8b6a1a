/* kv_digest.h - how the hashes of a collection's entries combine into its digest. The store and the
 * snapshot verifier must agree on it, and it is part of the snapshot format. */
#ifndef MAILRAFT_KV_DIGEST_H
#define MAILRAFT_KV_DIGEST_H

#include "server/kv/kv.h"

/* A list's entry is weighted by this number to the power of its rank. */
#define KV_DIGEST_BASE 0x9E3779B97F4A7C15U

enum { KV_DIGEST_INDEX_WEIGHT = 3 };

/* `hash` is the XXH3 of the entry's key followed by its value. */
static inline u64 kv_digest_entry(u64 hash, u32 key_size)
{
    return hash * (2 * (u64)key_size + 1);
}

/* `entries` and `index` are the weighted sums over the two trees; `count` is of the first. */
static inline u64 kv_digest_collection(enum kv_type type, u64 count, u64 entries, u64 index)
{
    return entries + KV_DIGEST_INDEX_WEIGHT * index + 8 * count + (u64)type;
}

#endif
