/* kv_collection.h - the value of a list, hash, set, sorted set or stream: one or two trees.
 *
 *   type        entries                                 index
 *   list        by position: nothing -> element         empty
 *   hash        by hash: field -> value                 order and expiry: kv_fields.h
 *   set         by hash: member -> nothing              empty
 *   sorted set  by hash: member -> score                by key: score, member -> nothing
 *   stream      by key: ID -> fields                    the metadata, and kv_groups.h
 *   string      by key: page number -> page             empty; only if paged (kv_string.h)
 *
 * kv_score.h and kv_stream.h define the encodings of scores and streams. Read both trees directly.
 * Change a sorted set only through the functions below, which maintain its index, and a hash
 * through kv_fields.h. Add to a set only through them too. kv_tree.h may make all other changes.
 *
 * A new set, hash or sorted set is packed (kv_packed.h) until an entry does not fit that form.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_COLLECTION_H
#define MAILRAFT_KV_COLLECTION_H

#include "server/kv/types/kv_score.h"
#include "server/kv/types/kv_tree.h"

enum {
    /* Logical bytes per entry, for the quotas. A change needs a feature level. */
    KV_ENTRY_OVERHEAD = 8,
    /* Sizes of the entries of a paged string; they are part of the snapshot format. */
    KV_PAGE_KEY_SIZE = 8,
    KV_PAGE_SIZE = 256
};

struct kv_collection {
    enum kv_type type;
    struct kv_tree entries;
    struct kv_tree index;
};

/* An empty collection. */
struct kv_collection kv_collection_of(enum kv_type type, struct kv_forest *forest);
/* As kv_tree_hold and kv_tree_release. */
void kv_collection_hold(const struct kv_collection *collection);
void kv_collection_release(struct kv_collection *collection);

static inline u64 kv_collection_count(const struct kv_collection *collection)
{
    return kv_tree_count(&collection->entries);
}
/* Logical bytes, for the quotas. */
u64 kv_collection_size(const struct kv_collection *collection);
u64 kv_collection_digest(const struct kv_collection *collection);

/* Adds an entry or replaces the one with its key; returns whether it is new. Not for lists. */
bool kv_collection_put(struct kv_collection *collection, const struct kv_entry *entry);
/* The same at a path that kv_tree_seek found among the entries. */
void kv_collection_put_at(struct kv_collection *collection, const struct kv_path *path,
                          const struct kv_entry *entry);
/* Counts the work of kv_collection_put_at in a sorted set, for a caller that does it otherwise. */
void kv_collection_note_scored(struct kv_forest *forest, u32 member_size, bool replaces);
/* Returns whether the key existed. Not for lists. */
bool kv_collection_delete(struct kv_collection *collection, const struct kv_argument *key);
/* The rank in a sorted set's index of one of its entries. */
u64 kv_collection_rank(const struct kv_collection *collection, const struct kv_entry *entry);
/* Removes a range of ranks of a sorted set's index. Costs two updates per member. */
void kv_collection_remove_ranked(struct kv_collection *collection, u64 first, u64 count);
/* The same, at the cost of one insertion per member that remains. */
void kv_collection_rebuild_without(struct kv_collection *collection, u64 first, u64 count);

/* A stream's metadata; empty if it has none, and for other types. */
struct kv_argument kv_collection_metadata(const struct kv_collection *collection);
void kv_collection_set_metadata(struct kv_collection *collection, const struct kv_argument *bytes);

/* The rank in the index at which a stream's groups begin. For other types, the index's end. */
u64 kv_collection_groups_rank(const struct kv_collection *collection);

/* Appends an entry read from a snapshot. Returns false if it is out of order or malformed. */
bool kv_collection_restore(struct kv_collection *collection, const struct kv_entry *entry);
/* Whether a collection of this type can hold the entry. */
bool kv_entry_is_well_formed(enum kv_type type, const struct kv_entry *entry);
/* Whether an entry in a stream's snapshot belongs to its groups. */
bool kv_entry_is_group_record(const struct kv_entry *entry);

#endif
