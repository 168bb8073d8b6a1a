/* kv_item.h - one key with its value. Private to this room.
 *
 * A small value stands behind its key, all in one piece of memory, and may be written over where it
 * is. A large one is a block apart, whose bytes never change, so that a snapshot can share it
 * (kv_grow.c writes behind them). For a collection or a paged string (kv_string.h), the roots of
 * its trees take the place of a small value.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_ITEM_H
#define MAILRAFT_MACHINE_KV_ITEM_H

#include <string.h>

#include "common/bytes.h"
#include "server/kv/types/kv_collection.h"

enum {
    KV_REVISION_OLD = 1,       /* what the first entry of a log writes is no key */
    KV_APART_MIN = 4096,       /* bytes of a value that has a block of its own */
    KV_VALUE_LARGE = 64 * 1024 /* one so large is not freed in passing: the kernel has work, too */
};

struct kv_item {
    union {
        u64 digest;           /* while it is in a table: its part of digest_sum */
        struct kv_item *next; /* in a row (struct kv_items), or garbage; NULL: the last */
    };
    u64 revision;    /* index of the entry that wrote it; KV_REVISION_OLD: nobody kept that then */
    u32 epoch : 24;  /* kv->epoch when it was last written, or taken for a snapshot */
    u32 trimmed : 1; /* its revision comes from the expiry of fields; not in snapshots */
    u32 type : 3;    /* enum kv_type */
    u32 database : 4;
    u32 key_size : 30; /* bytes */
    u32 paged : 1;     /* a string in the form of kv_string.h */
    u32 lives : 1;     /* a struct kv_life stands in front of it */
    u32 size : 31;     /* of the value, bytes; of a block the first ones */
    u32 grows : 1;     /* the block has room behind it, and more (kv_grow.c) */
    u32 used;          /* low half of the index at its last use; local (eviction/kv_recency.c) */
    u8 data[];         /* the key, then the value, or its block's address and hash */
};

/* When a key ends by itself. Only those that do, or once did, pay for it. */
struct kv_life {
    alignas(
        16) u64 due_ms; /* by the log's clock, at most KV_DUE_MAX; 0: never; else KV_DUE_BOUND */
    u32 place;          /* while it is in a table and has a due time: where in kv_dues */
    /* Index of the last entry that changed the expiry alone; 0: none since the value was written.
     * WATCH needs it, because the revision is a fencing token and must survive a renewal. */
    u64 retimed;
};

#define KV_DUE_MAX ((u64)INT64_MAX)
/* In the place of a due time: this, and the number of the client's session that the key ends with.
 */
#define KV_DUE_BOUND (KV_DUE_MAX + 1)
/* Likewise: this plus an expiry date, in milliseconds since 1970. */
#define KV_DUE_DATED (KV_DUE_BOUND + ((u64)1 << 56))
#define KV_DATE_MAX  (UINT64_MAX - KV_DUE_DATED)

#define KV_EPOCH_MASK   0xFFFFFFU
#define KV_KEY_SIZE_MAX 0x3FFFFFFFU

static inline bool kv_due_is_bound(u64 due_ms)
{
    return due_ms >= KV_DUE_BOUND && due_ms < KV_DUE_DATED;
}

static inline void kv_item_set_database(struct kv_item *item, u8 database)
{
    item->database = database & (KV_DATABASES - 1U);
}

/* Items in a row, first in first out. */
struct kv_items {
    struct kv_item *first; /* NULL: none */
    struct kv_item *last;
};

static inline bool kv_item_has_key(const struct kv_item *item, const struct kv_argument *key)
{
    return item->key_size == key->size &&
           (key->size == 0 || memcmp(item->data, key->data, key->size) == 0);
}

/* The order of keys: by database, then byte by byte, and the shorter first: below, at or above 0.
 * It decides what ends when, so it is the same on every server. */
static inline int kv_item_compare(const struct kv_item *one, const struct kv_item *other)
{
    if (one->database != other->database)
        return one->database < other->database ? -1 : 1;
    u32 shared = one->key_size < other->key_size ? one->key_size : other->key_size;
    int order = shared == 0 ? 0 : memcmp(one->data, other->data, shared);
    return order != 0 ? order
                      : (one->key_size > other->key_size) - (one->key_size < other->key_size);
}

static inline bool kv_item_has_trees(const struct kv_item *item)
{
    return item->type != KV_TYPE_STRING || item->paged;
}

/* Bytes of a string that the item holds in one piece, inline or apart; else 0. */
static inline u32 kv_item_flat_size(const struct kv_item *item)
{
    return kv_item_has_trees(item) ? 0 : item->size;
}

static inline bool kv_item_is_apart(const struct kv_item *item)
{
    return item->size >= KV_APART_MIN && !item->paged;
}

/* The block of a value that is apart. */
static inline struct block *kv_item_block(const struct kv_item *item)
{
    struct block *block;
    memcpy(&block, item->data + item->key_size, sizeof(block));
    return block;
}

/* The XXH3 of a value that is apart. It is kept so that a copy need not read the value. */
static inline u64 kv_item_value_hash(const struct kv_item *item)
{
    return load_u64(item->data + item->key_size + sizeof(struct block *));
}

static inline void kv_item_set_value_hash(struct kv_item *item, u64 hash)
{
    store_u64(item->data + item->key_size + sizeof(struct block *), hash);
}

static inline struct kv_life *kv_item_life(struct kv_item *item)
{
    return (struct kv_life *)(void *)item - 1;
}

/* When it ends by itself, in the log's time; 0: never. */
static inline u64 kv_item_due(const struct kv_item *item)
{
    return item->lives ? ((const struct kv_life *)(const void *)item - 1)->due_ms : 0;
}

static inline u64 kv_item_retimed(const struct kv_item *item)
{
    return item->lives ? ((const struct kv_life *)(const void *)item - 1)->retimed : 0;
}

/* Index of the last entry that changed the value or the expiry. */
static inline u64 kv_item_modified(const struct kv_item *item)
{
    return u64_max(item->revision, kv_item_retimed(item));
}

/* Whether a command of the current entry, which has this index, wrote the value. Fields expire
 * before the entry's commands run, and so outside its journal. */
static inline bool kv_item_written_by(const struct kv_item *item, u64 index)
{
    return item->revision == index && !item->trimmed;
}

/* Where it stands in kv_dues: it is in a table, and has a due time. */
static inline u32 kv_item_place(const struct kv_item *item)
{
    return ((const struct kv_life *)(const void *)item - 1)->place;
}

/* The bytes of a flat string, item->size of them. Borrowed until the item's next change. */
static inline const u8 *kv_value_data(const struct kv_item *item)
{
    ASSERT(!item->paged);
    return kv_item_is_apart(item) ? kv_item_block(item)->data : item->data + item->key_size;
}

/* A new item, with room for a small value of so many bytes, which are not yet written. `lives`: it
 * can have a due time, and has none yet. */
struct kv_item *kv_item_create(const struct kv_argument *key, u32 size, bool lives);
/* A new item with a large value: the first bytes of a block, whose reference is taken over. */
struct kv_item *kv_item_create_apart(const struct kv_argument *key, struct block *block, u32 size,
                                     bool lives);
/* A new item that takes over the references of a collection. */
struct kv_item *kv_item_create_collection(const struct kv_argument *key,
                                          const struct kv_collection *collection, bool lives);
/* The same of the pages of a string of so many bytes. */
struct kv_item *kv_item_create_paged(const struct kv_argument *key,
                                     const struct kv_collection *pages, u32 size, bool lives);
/* The item's trees, without references of their own. `forest` may be NULL for measuring them. */
struct kv_collection kv_item_collection(const struct kv_item *item, struct kv_forest *forest);
/* Stores new roots, after the collection was changed through the item's references. */
void kv_item_set_roots(struct kv_item *item, const struct kv_collection *collection);
/* Logical bytes of a value of any type. */
static inline u64 kv_item_value_size(const struct kv_item *item)
{
    if (item->type == KV_TYPE_STRING)
        return item->size;
    const struct kv_collection collection = kv_item_collection(item, NULL);
    return kv_collection_size(&collection);
}
/* Another one with the same key, value and revision, which does not grow and has no due time. */
struct kv_item *kv_item_copy(const struct kv_item *item, bool lives);
/* The same with its expiry and digest. */
struct kv_item *kv_item_clone(const struct kv_item *item);
/* Whether a small value of so many bytes fits where the item's is, and would not waste memory. */
bool kv_item_fits(const struct kv_item *item, u32 size);
/* The memory that only this item holds, without the nodes of its trees. */
i64 kv_item_memory(const struct kv_item *item);
/* Frees an item that is in no table. A collection must have been released: see kv_discard. */
void kv_item_free(struct kv_item *item);

/* Puts an item, which is in no table, behind a row; takes the first of a row that has one. */
void kv_items_append(struct kv_items *items, struct kv_item *item);
static inline struct kv_item *kv_items_take(struct kv_items *items)
{
    struct kv_item *item = items->first;
    items->first = item->next;
    if (items->first == NULL)
        items->last = NULL;
    return item;
}

#endif
