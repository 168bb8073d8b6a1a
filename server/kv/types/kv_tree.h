/* kv_tree.h - a counted copy-on-write B+tree of byte strings, the storage of every collection.
 *
 * An entry is a key and a value. Its rank is its position, from 0. Search, insertion and removal of
 * any range of ranks take O(log n). A small tree is a single packed node.
 *
 * Nodes are reference-counted: a copy of a tree costs O(1), and the first write to either copy
 * duplicates one path. The order, size and digest depend only on the entries, never on the shape.
 *
 * Entries that a function returns are borrowed until the tree changes. An entry that is passed to
 * a function may point into the same tree.
 *
 * Thread: the state machine's. Trees that share nodes belong to one thread. */
#ifndef MAILRAFT_KV_TREE_H
#define MAILRAFT_KV_TREE_H

#include "server/kv/kv.h"
#include "server/machine/machine.h"

enum {
    KV_LEAF_ENTRIES_MAX = 128,
    KV_TREE_HEIGHT_MAX = 24, /* each level takes at least eight times as many insertions */
    /* Work is counted in bytes touched. Scripts pay for it, so a change needs a feature level. */
    KV_DESCENT_WORK = 256,
    KV_VISIT_WORK = 32
};

struct kv_entry {
    struct kv_argument key;
    struct kv_argument value;
};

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

u64 kv_tree_count(const struct kv_tree *tree);
/* Bytes of all keys and values, and of those in a range of ranks. */
u64 kv_tree_bytes(const struct kv_tree *tree);
u64 kv_tree_range_bytes(const struct kv_tree *tree, u64 first, u64 count);
u64 kv_tree_digest(const struct kv_tree *tree);

/* The entry at a rank, which must exist. */
struct kv_entry kv_tree_at(const struct kv_tree *tree, u64 rank);
/* Whether the key exists. `*rank` receives the number of entries before it, whether or not it
 * exists; `*entry` is set only if it does. Both may be NULL. Not for KV_BY_POSITION. */
bool kv_tree_find(const struct kv_tree *tree, const struct kv_argument *key, u64 *rank,
                  struct kv_entry *entry);

/* Where a key is, or would be inserted. Valid until the tree changes, also for its copies. */
struct kv_path {
    bool found;
    struct kv_entry entry; /* only if found */
    /* The rest is private. */
    u8 children[KV_TREE_HEIGHT_MAX]; /* by the child's height */
    u32 rank;                        /* in the leaf */
    u32 offset;
    bool in_first_leaf;
    bool in_last_leaf;
};

/* As kv_tree_find. A write at the path needs no second search. */
bool kv_tree_seek(const struct kv_tree *tree, const struct kv_argument *key, struct kv_path *path);
u64 kv_tree_rank_at(const struct kv_tree *tree, const struct kv_path *path);
/* 52 bits, so that a scan cursor is exact in JavaScript. Unseeded, and part of the format. */
u64 kv_tree_hash(const struct kv_argument *key);
/* The number of entries with a smaller hash. Only for KV_BY_HASH. */
u64 kv_tree_rank_of_hash(const struct kv_tree *tree, u64 hash);

/* The caller chooses a rank that keeps the order. */
void kv_tree_insert(struct kv_tree *tree, u64 rank, const struct kv_entry *entry);
void kv_tree_replace(struct kv_tree *tree, u64 rank, const struct kv_entry *entry);
/* The range must exist; `count` may be 0. */
void kv_tree_remove(struct kv_tree *tree, u64 first, u64 count);
/* Inserts or replaces the entry whose key was sought. */
void kv_tree_put_at(struct kv_tree *tree, const struct kv_path *path, const struct kv_entry *entry);
/* The key must have been found. */
void kv_tree_remove_at(struct kv_tree *tree, const struct kv_path *path);

/* Adds a reference, which makes a copy of the struct an independent tree. */
void kv_tree_hold(const struct kv_tree *tree);
/* Drops a reference in O(1), and leaves the tree empty. */
void kv_tree_release(struct kv_tree *tree);

/* Frees about so many nodes of garbage, and returns how many; large entries count as several. */
u32 kv_forest_free(struct kv_forest *forest, u32 nodes_max);
/* Takes over the garbage of another forest. */
void kv_forest_adopt(struct kv_forest *forest, struct kv_forest *other);

/* Iterates in either direction. Invalid once the tree changes. */
struct kv_cursor {
    struct kv_tree tree;
    u64 rank; /* of the next entry */
    bool backward;
    const struct kv_node *leaf; /* NULL: none is loaded */
    u64 leaf_rank;              /* of its first entry */
    u16 offsets[KV_LEAF_ENTRIES_MAX];
};

/* The first entry returned is the one at `rank`; there is none if that is out of range. */
void kv_cursor_open(struct kv_cursor *cursor, const struct kv_tree *tree, u64 rank, bool backward);
bool kv_cursor_next(struct kv_cursor *cursor, struct kv_entry *entry);

#endif
