/* kv_packed.h - compact forms of small collections, each in one allocation.
 *
 *   form     holds                                  per entry
 *   numbers  a set or hash of decimal integers      1 to 8 bytes per integer, as the widest needs
 *   scores   a sorted set; serves as both trees     the member, its score and 3 bytes
 *
 * A packed node takes the place of a tree's root, and kv_tree.h reads it like any other tree.
 * kv_collection.c chooses the form. That depends on a server's history, so no result, digest or
 * charge may reveal it. Nothing here counts as work.
 *
 * A node never changes: each write returns a new one, with one reference.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_PACKED_H
#define MAILRAFT_KV_PACKED_H

#include "server/kv/types/kv_forest.h"

enum {
    KV_PACKED_MARKER = UINT8_MAX,
    KV_PACKED_NO_RANK = UINT16_MAX,
    KV_PACKED_NUMBERS_MAX = 512, /* entries */
    KV_PACKED_SCORES_MAX = 128,
    KV_PACKED_MEMBER_SIZE_MAX = 64
};

struct kv_packed {
    u8 marker; /* KV_PACKED_MARKER, where other nodes have their height */
    u8 widths; /* of numbers: 16 times a key's bytes, plus a value's; 0: the node has scores */
    u16 count; /* of entries; never 0 */
    u32 references;
    u64 digest;  /* of scores: that of the entries, plus KV_DIGEST_INDEX_WEIGHT times the index's */
    u16 words[]; /* see kv_packed.c */
};

/* NULL unless the tree is packed. */
static inline struct kv_packed *kv_packed_of(const struct kv_tree *tree)
{
    bool is_packed = tree->root != NULL && *(const u8 *)tree->root == KV_PACKED_MARKER;
    return is_packed ? (struct kv_packed *)(void *)tree->root : NULL;
}

static inline bool kv_packed_has_numbers(const struct kv_packed *packed)
{
    return packed != NULL && packed->widths != 0;
}

/* Drops a reference, and frees the node with the last one. */
void kv_packed_release(struct kv_packed *packed, struct kv_forest *forest);

/* ---- reading; KV_BY_KEY selects a sorted set's index ---- */

u64 kv_packed_bytes(const struct kv_packed *packed);
u64 kv_packed_range_bytes(const struct kv_packed *packed, enum kv_order order, u64 first,
                          u64 count);
/* `digits` may be NULL for scores. */
struct kv_entry kv_packed_at(const struct kv_packed *packed, enum kv_order order, u64 rank,
                             struct kv_digits *digits);
/* Sets path->rank, and if the key exists, path->found and path->entry. `hash` is the key's. */
void kv_packed_search(const struct kv_packed *packed, enum kv_order order, u64 hash,
                      const struct kv_argument *key, struct kv_path *path);

/* For each key of `one`, stores its rank in `other`, or KV_PACKED_NO_RANK. Both have numbers. */
void kv_packed_match(const struct kv_packed *one, const struct kv_packed *other, u16 *ranks);
/* The rank in the index of the member that has this rank by hash. */
u64 kv_packed_index_rank(const struct kv_packed *packed, u64 rank);

/* ---- writing ---- */

/* These insert or replace the entry at a path by hash. `old` is NULL for an empty collection.
 * They return NULL if the form cannot hold the result. */
struct kv_packed *kv_packed_put_number(const struct kv_packed *old, const struct kv_path *path,
                                       const struct kv_entry *entry, struct kv_forest *forest);
struct kv_packed *kv_packed_put_score(const struct kv_packed *old, const struct kv_path *path,
                                      const struct kv_entry *entry, struct kv_forest *forest);
/* Removes a range of ranks: by hash for numbers, and of the index for scores. Returns NULL if no
 * entry remains. */
struct kv_packed *kv_packed_remove(const struct kv_packed *old, u64 first, u64 count,
                                   struct kv_forest *forest);
/* Keeps the numbers whose flag equals `kept`. Returns NULL if none remains. */
struct kv_packed *kv_packed_select(const struct kv_packed *old, const bool *flags, bool kept,
                                   struct kv_forest *forest);

#endif
