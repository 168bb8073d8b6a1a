/* kv_draft.h - collects the members of a new sorted set, and then builds its trees in one pass.
 *
 * That is several times faster than inserting members one by one, but counts as the same work. A
 * draft that would outgrow the unreserved memory of its command turns into trees early.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_DRAFT_H
#define MAILRAFT_KV_DRAFT_H

#include "server/kv/types/kv_collection.h"

/* Set the first three fields, and zero the others. */
struct kv_draft {
    struct kv_forest *forest;
    u64 seed;                  /* of the table's hash; secret, and without effect on results */
    const u64 *memory_left;    /* in the command's budget, which does not pay for the draft */
    struct kv_collection zset; /* once this has members, it replaces the fields below */
    struct buffer members;     /* in the order of their addition */
    u32 *table;                /* positions in `members` plus 1, or 0; NULL before the first seek */
    u64 table_size;            /* a power of 2 */
    u32 *sought;               /* the cell of the last seek; NULL: there was none */
};

void kv_draft_deinit(struct kv_draft *draft);

/* Whether the draft has the member. If so, sets `*score`. */
bool kv_draft_seek(struct kv_draft *draft, const struct kv_argument *member, double *score);
/* Adds a member or changes its score. If members can repeat, each call must follow a seek of its
 * member. A member longer than VALUE_NUMBER_SIZE is borrowed until kv_draft_deinit. */
void kv_draft_put(struct kv_draft *draft, const struct kv_argument *member, double score);

/* The sorted set, or only its index. The caller owns the result. */
struct kv_collection kv_draft_build(const struct kv_draft *draft);
struct kv_tree kv_draft_build_index(const struct kv_draft *draft);

#endif
