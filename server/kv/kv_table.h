/* kv_table.h - one small hash table of the key space: from a key's hash to its item.
 *
 * It hides how places are found: a bucket is one cache line of eight places, and a place holds an
 * item's address together with 20 bits of its key's hash. So a key that is not there costs one
 * cache miss, and one that is there two. Items never move: only the places do, when the table
 * grows, and for that no item is looked at.
 *
 * It knows an item by its address and its key alone, and owns none.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_TABLE_H
#define MAILRAFT_MACHINE_KV_TABLE_H

#include "common/types.h"
#include "server/kv/kv.h"

struct kv_item;

enum {
    KV_TABLE_BITS = 12, /* of a hash, its highest: which table */
    KV_TABLES = 1 << KV_TABLE_BITS,
    KV_TAG_BITS = 20, /* the next ones: where in it, and what is compared before the key is */
    KV_BUCKET_PLACES = 8
};

struct kv_table {
    u64 *memory; /* of the buckets, which begin at its first whole cache line; NULL: none */
    u32 buckets; /* 0: nothing is in it */
    u32 items;
    u32 used; /* places that are not blank: an item's, or one's that was there */
};

static inline u32 kv_table_of(u64 hash)
{
    return (u32)(hash >> (64 - KV_TABLE_BITS));
}

/* The item with this key, or NULL. */
struct kv_item *kv_table_find(const struct kv_table *table, u64 hash,
                              const struct kv_argument *key);
/* An item whose hash has the same high half, or NULL. */
struct kv_item *kv_table_match(const struct kv_table *table, u64 hash);
/* Puts in an item whose key is not there. Returns whether the table was made anew for that: then
 * every item may be at another place. */
bool kv_table_add(struct kv_table *table, u64 hash, struct kv_item *item);
/* Puts `item` where `old`, which has the same key, is. */
void kv_table_replace(struct kv_table *table, u64 hash, const struct kv_item *old,
                      struct kv_item *item);
/* Takes the item out. Returns whether the table was made anew, or has no places any more. */
bool kv_table_remove(struct kv_table *table, u64 hash, const struct kv_item *item);
/* Makes room beforehand for so many items in all. */
void kv_table_reserve(struct kv_table *table, u32 items);
/* Frees the places; the items stay. */
void kv_table_deinit(struct kv_table *table);

/* Asks the processor for the place of a key, and returns at once. */
void kv_table_prefetch(const struct kv_table *table, u64 hash);
/* The item that seems to be the one with this hash, by its place alone: nothing of it is looked at.
 * It may be another one; NULL: it is not there, or not where it should be. */
const struct kv_item *kv_table_guess(const struct kv_table *table, u64 hash);

/* ---- all items of a table, by their places ---- */

static inline u32 kv_table_places(const struct kv_table *table)
{
    return table->buckets * KV_BUCKET_PLACES;
}
/* The item at this place, which is one of kv_table_places; NULL: none. */
struct kv_item *kv_table_at(const struct kv_table *table, u32 place);

#endif
