/* kv_forest.h - the types that all forms of a tree share, and how their work is counted.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_FOREST_H
#define MAILRAFT_KV_FOREST_H

#include "common/value.h"
#include "server/kv/kv.h"
#include "server/machine/machine.h"

enum {
    KV_LEAF_ENTRIES_MAX = 128,
    KV_TREE_HEIGHT_MAX = 24, /* each level takes at least eight times as many insertions */
    KV_TREE_HASH_BITS = 52,  /* so that a scan cursor is exact in JavaScript */
    /* Work is counted in bytes touched. Scripts pay for it, so a change needs a feature level. */
    KV_DESCENT_WORK = 256,
    KV_VISIT_WORK = 32
};

struct kv_entry {
    struct kv_argument key;
    struct kv_argument value;
};

/* Space for the text of an entry that is stored in binary. */
struct kv_digits {
    u8 text[2 * VALUE_NUMBER_SIZE];
};

static inline int kv_compare_keys(const struct kv_argument *one, const struct kv_argument *other)
{
    u64 shared = u64_min(one->size, other->size);
    int order = shared == 0 ? 0 : memcmp(one->data, other->data, shared);
    return order != 0 ? order : (one->size > other->size) - (one->size < other->size);
}

enum kv_order {
    KV_BY_POSITION, /* as inserted; keys are empty */
    KV_BY_KEY,      /* bytewise, the shorter key first */
    KV_BY_HASH      /* by kv_tree_hash of the key, then bytewise */
};

struct kv_node;

/* Shared by all trees of a store. */
struct kv_forest {
    struct kv_node *garbage;           /* unreferenced nodes, to be freed a few at a time */
    u64 work;                          /* of all calls so far; independent of the trees' shapes */
    u64 written_bytes;                 /* likewise, of keys and values */
    u64 changes;                       /* likewise; each copies at most one path of a shared tree */
    i64 debt_bytes;                    /* allocated less freed by this entry: see kv_garbage.c */
    struct machine_progress *progress; /* of the current entry or read; may be NULL */
};

/* Work between two reports of progress: about half a millisecond. */
enum { KV_PROGRESS_WORK = 256 * 1024 };

/* For effort that differs between servers, and so must not count as the entry's work. */
static inline void kv_forest_note_progress(const struct kv_forest *forest, u64 before, u64 after)
{
    machine_note_progress(forest->progress, before, after, KV_PROGRESS_WORK);
}

static inline void kv_forest_note_work(struct kv_forest *forest, u64 work)
{
    forest->work += work;
    machine_note_progress(forest->progress, forest->work - work, forest->work, KV_PROGRESS_WORK);
}

/* What one search, insertion or replacement, and removal counts as, however it is carried out. */
static inline void kv_forest_note_search(struct kv_forest *forest, u64 key_size)
{
    kv_forest_note_work(forest, KV_DESCENT_WORK + key_size);
}

static inline void kv_forest_note_put(struct kv_forest *forest, u64 bytes)
{
    forest->changes++;
    forest->written_bytes += bytes;
    kv_forest_note_work(forest, KV_DESCENT_WORK + bytes);
}

static inline void kv_forest_note_removal(struct kv_forest *forest)
{
    forest->changes++;
    kv_forest_note_work(forest, KV_DESCENT_WORK);
}

/* The bytes that no other owner shares. `block` may be NULL. */
static inline u32 kv_unshared_bytes(const struct block *block)
{
    return block != NULL && block->references == 1 ? block->size : 0;
}

struct kv_tree {
    struct kv_node *root; /* NULL: empty */
    enum kv_order order;
    struct kv_forest *forest;
};

/* Where a key is, or would be inserted. Valid until the tree changes, also for its copies. */
struct kv_path {
    bool found;
    struct kv_entry entry; /* only if found; may point into this struct */
    /* The rest is private. */
    u8 children[KV_TREE_HEIGHT_MAX]; /* by the child's height */
    u32 rank;                        /* in the leaf */
    u32 offset;
    bool in_first_leaf;
    bool in_last_leaf;
    struct kv_digits digits;
};

#endif
