/* kv_probes.h - iterates over a tree, and looks its keys up in others. All are KV_BY_HASH.
 *
 * A tree that is not much larger than the first is read once, in step with it. Others are searched.
 * Either way, the same work is counted.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_PROBES_H
#define MAILRAFT_KV_PROBES_H

#include "server/kv/types/kv_packed.h"
#include "server/kv/types/kv_tree.h"

enum { KV_PROBE_WALKS_MAX = 8 }; /* further trees are searched */

/* Needs no closing. No tree may change while it is in use. */
struct kv_probes {
    struct kv_entry entry; /* the current one */
    u64 rank;              /* its rank */
    /* The rest is private. */
    struct kv_cursor cursor;
    struct kv_forest uncounted;
    u32 walked;  /* a bit for each walk with a cursor */
    u32 matched; /* a bit for each with ranks */
    union kv_probe_walk {
        struct {
            struct kv_cursor cursor;
            struct kv_entry entry; /* the first that is not before the last key */
            u64 hash;              /* of its key; UINT64_MAX: there is none */
        };
        u16 ranks[KV_PACKED_NUMBERS_MAX]; /* from kv_packed_match */
    } walks[KV_PROBE_WALKS_MAX];
};

void kv_probes_open(struct kv_probes *probes, const struct kv_tree *tree);

/* Moves to the first or next entry, if there is one. */
static inline bool kv_probes_next(struct kv_probes *probes)
{
    probes->rank = probes->cursor.rank;
    return kv_cursor_next(&probes->cursor, &probes->entry);
}

/* Whether lookups in this tree need no search. Each tree has its own `number`. */
bool kv_probes_can_walk(struct kv_probes *probes, u32 number, const struct kv_tree *tree);
/* As kv_tree_find for the current key, but `*rank` is valid only if it exists. Not counted as work.
 */
bool kv_probes_peek(struct kv_probes *probes, u32 number, const struct kv_tree *tree, u64 *rank,
                    struct kv_entry *entry);

/* The same, counted as the work of kv_tree_find. */
static inline bool kv_probes_find(struct kv_probes *probes, u32 number, const struct kv_tree *tree,
                                  struct kv_entry *entry)
{
    kv_forest_note_search(tree->forest, probes->entry.key.size);
    return kv_probes_peek(probes, number, tree, NULL, entry);
}

#endif
