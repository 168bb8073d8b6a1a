/* kv_tree.h - a counted copy-on-write B+tree of byte strings, the storage of every collection.
 *
 * An entry is a key and a value. Its rank is its position, from 0. Search, insertion and removal of
 * any range of ranks take O(log n). A small tree is a single leaf, or has one of the forms of
 * kv_packed.h, which only kv_collection.h inserts into.
 *
 * Nodes are reference-counted: a copy of a tree costs O(1), and the first write to either copy
 * duplicates one path. The order, size and digest depend only on the entries, never on the shape.
 *
 * Entries that a function returns are borrowed until the tree changes. An entry that is passed to
 * a function may point into the same tree. A set or hash may store integers in binary: its entries
 * then point into a struct kv_digits, and are valid only as long as that is.
 *
 * Thread: the state machine's. Trees that share nodes belong to one thread. */
#ifndef MAILRAFT_KV_TREE_H
#define MAILRAFT_KV_TREE_H

#include "server/kv/types/kv_forest.h"

u64 kv_tree_count(const struct kv_tree *tree);
/* Bytes of all keys and values, and of those in a range of ranks. */
u64 kv_tree_bytes(const struct kv_tree *tree);
u64 kv_tree_range_bytes(const struct kv_tree *tree, u64 first, u64 count);
/* The entries of a packed sorted set report the digest of both trees, and its index 0. */
u64 kv_tree_digest(const struct kv_tree *tree);

/* Space for all entries of the tree, or NULL if it needs none. The caller frees it. */
struct kv_digits *kv_tree_alloc_digits(const struct kv_tree *tree);
/* The entry at a rank, which must exist. `digits` comes from kv_tree_alloc_digits. */
struct kv_entry kv_tree_read(const struct kv_tree *tree, u64 rank, struct kv_digits *digits);
/* The same, but not for the entries of a set or hash. */
static inline struct kv_entry kv_tree_at(const struct kv_tree *tree, u64 rank)
{
    return kv_tree_read(tree, rank, NULL);
}
/* Whether the key exists. `*rank` receives the number of entries before it, whether or not it
 * exists; `*entry` is set only if it does. Both may be NULL, and `entry` must be for the entries of
 * a set or hash. Not for KV_BY_POSITION. */
bool kv_tree_find(const struct kv_tree *tree, const struct kv_argument *key, u64 *rank,
                  struct kv_entry *entry);

/* As kv_tree_find. A write at the path needs no second search. */
bool kv_tree_seek(const struct kv_tree *tree, const struct kv_argument *key, struct kv_path *path);
/* The path for an insertion at a rank. Not counted as work. */
void kv_tree_locate(const struct kv_tree *tree, u64 rank, struct kv_path *path);
u64 kv_tree_rank_at(const struct kv_tree *tree, const struct kv_path *path);
/* Has KV_TREE_HASH_BITS. Unseeded, and part of the format. */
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

/* Fills an empty tree with entries that are in order, and asks for each once. Not counted as work.
 */
void kv_tree_fill(struct kv_tree *tree, u64 count,
                  struct kv_entry (*entry_at)(void *context, u64 rank), void *context);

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
    /* An entry of a set or hash is valid only until the next one, unless the caller sets this to
     * the result of kv_tree_alloc_digits after opening the cursor. */
    struct kv_digits *kept;
    struct kv_digits digits;
};

/* The first entry returned is the one at `rank`; there is none if that is out of range. */
void kv_cursor_open(struct kv_cursor *cursor, const struct kv_tree *tree, u64 rank, bool backward);
bool kv_cursor_next(struct kv_cursor *cursor, struct kv_entry *entry);

/* Receives one or more neighbouring entries. Each key is followed by its value, and the next key
 * begins `stride` bytes after it. */
typedef void (*kv_run_visitor)(void *context, const u8 *keys, size_t count, size_t stride);

/* Visits a range of ranks in order, faster than a cursor. Only for the pages of a string, whose
 * entries all have one size. Not counted as work. */
void kv_tree_visit_runs(const struct kv_tree *tree, u64 first, u64 count, kv_run_visitor visit,
                        void *context);

#endif
