/* kv_collection.c - see kv_collection.h. */
#include "server/kv/types/kv_collection.h"

#include "common/memory.h"
#include "server/kv/types/kv_digest.h"
#include "server/kv/types/kv_packed.h"
#include "server/kv/types/kv_stream.h"

enum { SHORT_KEY_MAX = 128 };

struct kv_collection kv_collection_of(enum kv_type type, struct kv_forest *forest)
{
    enum kv_order order = type == KV_TYPE_LIST                               ? KV_BY_POSITION
                          : type == KV_TYPE_STREAM || type == KV_TYPE_STRING ? KV_BY_KEY
                                                                             : KV_BY_HASH;
    return (struct kv_collection){type, {NULL, order, forest}, {NULL, KV_BY_KEY, forest}};
}

void kv_collection_hold(const struct kv_collection *collection)
{
    kv_tree_hold(&collection->entries);
    kv_tree_hold(&collection->index);
}

void kv_collection_release(struct kv_collection *collection)
{
    kv_tree_release(&collection->entries);
    kv_tree_release(&collection->index);
}

u64 kv_collection_size(const struct kv_collection *collection)
{
    return kv_tree_bytes(&collection->entries) + kv_tree_bytes(&collection->index) +
           (kv_collection_count(collection) + kv_tree_count(&collection->index)) *
               KV_ENTRY_OVERHEAD;
}

u64 kv_collection_digest(const struct kv_collection *collection)
{
    return kv_digest_collection(collection->type, kv_collection_count(collection),
                                kv_tree_digest(&collection->entries),
                                kv_tree_digest(&collection->index));
}

/* The key in a sorted set's index for one of its entries. */
struct index_key {
    struct kv_argument bytes;
    u8 *allocated; /* NULL: the bytes are in `space` */
    u8 space[SHORT_KEY_MAX];
};

static void index_key_init(struct index_key *key, const struct kv_entry *entry)
{
    u32 size = KV_SCORE_SIZE + entry->key.size;
    key->allocated = size > sizeof(key->space) ? memory_alloc(size) : NULL;
    u8 *to = key->allocated != NULL ? key->allocated : key->space;
    ASSERT(entry->value.size == KV_SCORE_SIZE);
    memcpy(to, entry->value.data, KV_SCORE_SIZE);
    if (entry->key.size > 0)
        memcpy(to + KV_SCORE_SIZE, entry->key.data, entry->key.size);
    key->bytes = (struct kv_argument){to, size};
}

static void add_to_index(struct kv_tree *index, const struct index_key *key)
{
    struct kv_path path;
    bool found = kv_tree_seek(index, &key->bytes, &path);
    ASSERT(!found);
    kv_tree_put_at(index, &path, &(const struct kv_entry){.key = key->bytes});
}

static void remove_from_index(struct kv_tree *index, const struct kv_entry *entry)
{
    struct index_key key;
    struct kv_path path;
    index_key_init(&key, entry);
    (void)kv_tree_seek(index, &key.bytes, &path);
    kv_tree_remove_at(index, &path);
    memory_free(key.allocated);
}

u64 kv_collection_rank(const struct kv_collection *collection, const struct kv_entry *entry)
{
    struct index_key key;
    u64 rank;
    index_key_init(&key, entry);
    bool found = kv_tree_find(&collection->index, &key.bytes, &rank, NULL);
    ASSERT(found);
    memory_free(key.allocated);
    return rank;
}

/* ---- packed forms, which count as the same work as trees ---- */

static void note_unindexed(struct kv_forest *forest, u32 member_size)
{
    kv_forest_note_search(forest, (u64)KV_SCORE_SIZE + member_size);
    kv_forest_note_removal(forest);
}

void kv_collection_note_scored(struct kv_forest *forest, u32 member_size, bool replaces)
{
    u64 bytes = (u64)KV_SCORE_SIZE + member_size;
    if (replaces)
        note_unindexed(forest, member_size);
    kv_forest_note_put(forest, bytes);
    kv_forest_note_search(forest, bytes);
    kv_forest_note_put(forest, bytes);
}

/* Takes over the reference to `packed`, which is NULL for no entries. */
static void set_packed(struct kv_collection *collection, struct kv_packed *packed)
{
    kv_tree_release(&collection->entries);
    collection->entries.root = (void *)packed;
    if (collection->type == KV_TYPE_ZSET) {
        kv_tree_release(&collection->index);
        collection->index.root = (void *)packed;
        kv_tree_hold(&collection->index);
    }
}

/* Returns false, without a change, if the result cannot be packed. */
static bool put_packed(struct kv_collection *collection, const struct kv_path *path,
                       const struct kv_entry *entry)
{
    struct kv_forest *forest = collection->entries.forest;
    bool has_scores = collection->type == KV_TYPE_ZSET;
    struct kv_packed *packed = (has_scores ? kv_packed_put_score : kv_packed_put_number)(
        kv_packed_of(&collection->entries), path, entry, forest);
    if (packed == NULL)
        return false;
    if (has_scores)
        kv_collection_note_scored(forest, entry->key.size, path->found);
    else
        kv_forest_note_put(forest, (u64)entry->key.size + entry->value.size);
    set_packed(collection, packed);
    return true;
}

/* Removes a range of ranks of a sorted set's index. */
static void remove_packed(struct kv_collection *zset, u64 first, u64 count)
{
    set_packed(zset,
               kv_packed_remove(kv_packed_of(&zset->index), first, count, zset->index.forest));
}

struct unpacking {
    struct kv_tree from;
    struct kv_digits digits;
};

static struct kv_entry unpacked_at(void *context, u64 rank)
{
    struct unpacking *unpacking = context;
    return kv_packed_at(kv_packed_of(&unpacking->from), unpacking->from.order, rank,
                        &unpacking->digits);
}

/* Returns the packed tree, which the caller releases. */
static struct kv_tree unpack(struct kv_tree *tree)
{
    struct unpacking unpacking = {.from = *tree};
    tree->root = NULL;
    kv_tree_fill(tree, kv_tree_count(&unpacking.from), unpacked_at, &unpacking);
    return unpacking.from;
}

/* ---- changes ---- */

static void put_in_trees(struct kv_collection *collection, const struct kv_path *path,
                         const struct kv_entry *entry)
{
    if (collection->type != KV_TYPE_ZSET) {
        kv_tree_put_at(&collection->entries, path, entry);
        return;
    }
    struct index_key key;
    index_key_init(&key, entry); /* a copy: `entry` may point into either tree */
    const struct kv_entry copy = {{key.bytes.data + KV_SCORE_SIZE, entry->key.size},
                                  {key.bytes.data, KV_SCORE_SIZE}};
    if (path->found)
        remove_from_index(&collection->index, &path->entry);
    kv_tree_put_at(&collection->entries, path, &copy);
    add_to_index(&collection->index, &key);
    memory_free(key.allocated);
}

static void unpack_and_put(struct kv_collection *collection, const struct kv_path *path,
                           const struct kv_entry *entry)
{
    struct kv_collection old = kv_collection_of(collection->type, collection->entries.forest);
    struct kv_path moved;
    old.entries = unpack(&collection->entries);
    if (collection->type == KV_TYPE_ZSET)
        old.index = unpack(&collection->index);
    kv_tree_locate(&collection->entries, kv_tree_rank_at(&old.entries, path), &moved);
    moved.found = path->found;
    if (path->found)
        moved.entry = path->entry;
    put_in_trees(collection, &moved, entry);
    kv_collection_release(&old); /* only now: both entries may point into it */
}

void kv_collection_put_at(struct kv_collection *collection, const struct kv_path *path,
                          const struct kv_entry *entry)
{
    const struct kv_tree *entries = &collection->entries;
    bool is_packed = kv_packed_of(entries) != NULL;
    bool is_new = entries->root == NULL && entries->order == KV_BY_HASH;
    if ((is_packed || is_new) && put_packed(collection, path, entry))
        return;
    (is_packed ? unpack_and_put : put_in_trees)(collection, path, entry);
}

bool kv_collection_put(struct kv_collection *collection, const struct kv_entry *entry)
{
    struct kv_path path;
    (void)kv_tree_seek(&collection->entries, &entry->key, &path);
    kv_collection_put_at(collection, &path, entry);
    return !path.found;
}

bool kv_collection_delete(struct kv_collection *collection, const struct kv_argument *key)
{
    struct kv_path path;
    if (!kv_tree_seek(&collection->entries, key, &path))
        return false;
    const struct kv_packed *scores = kv_packed_of(&collection->index);
    if (scores != NULL) {
        u64 rank = kv_tree_rank_at(&collection->entries, &path);
        note_unindexed(collection->index.forest, key->size);
        kv_forest_note_removal(collection->entries.forest);
        remove_packed(collection, kv_packed_index_rank(scores, rank), 1);
        return true;
    }
    if (collection->type == KV_TYPE_ZSET)
        remove_from_index(&collection->index, &path.entry);
    kv_tree_remove_at(&collection->entries, &path);
    return true;
}

/* In a packed set, this removes the members from the entries too. */
static void remove_indexed(struct kv_collection *zset, u64 first, u64 count)
{
    if (kv_packed_of(&zset->index) == NULL) {
        kv_tree_remove(&zset->index, first, count);
    } else if (count > 0) {
        kv_forest_note_removal(zset->index.forest);
        remove_packed(zset, first, count);
    }
}

void kv_collection_remove_ranked(struct kv_collection *collection, u64 first, u64 count)
{
    ASSERT(collection->type == KV_TYPE_ZSET);
    if (count == kv_collection_count(collection)) {
        kv_collection_release(collection);
        return;
    }
    struct kv_forest *forest = collection->entries.forest;
    bool is_packed = kv_packed_of(&collection->index) != NULL;
    struct kv_cursor cursor;
    struct kv_entry entry;
    kv_cursor_open(&cursor, &collection->index, first, false);
    for (u64 i = 0; i < count && kv_cursor_next(&cursor, &entry); i++) {
        const struct kv_argument member = {entry.key.data + KV_SCORE_SIZE,
                                           entry.key.size - KV_SCORE_SIZE};
        struct kv_path path;
        if (is_packed) {
            kv_forest_note_search(forest, member.size);
            kv_forest_note_removal(forest);
        } else {
            (void)kv_tree_seek(&collection->entries, &member, &path);
            kv_tree_remove_at(&collection->entries, &path);
        }
    }
    remove_indexed(collection, first, count);
}

void kv_collection_rebuild_without(struct kv_collection *collection, u64 first, u64 count)
{
    ASSERT(collection->type == KV_TYPE_ZSET);
    struct kv_forest *forest = collection->entries.forest;
    bool is_packed = kv_packed_of(&collection->index) != NULL;
    remove_indexed(collection, first, count);
    if (!is_packed)
        kv_tree_release(&collection->entries);
    struct kv_cursor cursor;
    struct kv_entry indexed;
    kv_cursor_open(&cursor, &collection->index, 0, false);
    while (kv_cursor_next(&cursor, &indexed)) {
        const struct kv_entry entry = {
            {indexed.key.data + KV_SCORE_SIZE, indexed.key.size - KV_SCORE_SIZE},
            {indexed.key.data, KV_SCORE_SIZE}};
        struct kv_path path;
        if (is_packed) {
            kv_forest_note_search(forest, entry.key.size);
            kv_forest_note_put(forest, indexed.key.size);
        } else {
            (void)kv_tree_seek(&collection->entries, &entry.key, &path);
            kv_tree_put_at(&collection->entries, &path, &entry);
        }
    }
}

/* ---- streams and snapshots ---- */

/* Not counted as work: the charges of earlier feature levels must not change. */
static bool has_metadata(const struct kv_collection *stream)
{
    struct kv_forest uncounted = {0};
    const struct kv_tree index = {stream->index.root, KV_BY_KEY, &uncounted};
    return index.root != NULL && kv_tree_at(&index, 0).key.size == 0;
}

u64 kv_collection_groups_rank(const struct kv_collection *collection)
{
    return collection->type == KV_TYPE_STREAM ? has_metadata(collection)
                                              : kv_tree_count(&collection->index);
}

struct kv_argument kv_collection_metadata(const struct kv_collection *collection)
{
    if (collection->type != KV_TYPE_STREAM || collection->index.root == NULL)
        return (struct kv_argument){NULL, 0};
    const struct kv_entry first = kv_tree_at(&collection->index, 0);
    return first.key.size == 0 ? first.value : (struct kv_argument){NULL, 0};
}

void kv_collection_set_metadata(struct kv_collection *collection, const struct kv_argument *bytes)
{
    const struct kv_entry entry = {.value = *bytes};
    ASSERT(collection->type == KV_TYPE_STREAM);
    if (bytes->size == 0)
        kv_tree_remove(&collection->index, 0, has_metadata(collection));
    else if (!has_metadata(collection))
        kv_tree_insert(&collection->index, 0, &entry);
    else
        kv_tree_replace(&collection->index, 0, &entry);
}

bool kv_entry_is_well_formed(enum kv_type type, const struct kv_entry *entry)
{
    switch (type) {
    case KV_TYPE_LIST:
        return entry->key.size == 0;
    case KV_TYPE_SET:
        return entry->value.size == 0;
    case KV_TYPE_ZSET:
        return kv_score_is_stored(&entry->value);
    case KV_TYPE_STREAM:
        return kv_stream_entry_is_valid(&entry->key, &entry->value);
    case KV_TYPE_HASH:
        return true;
    case KV_TYPE_STRING:
        return entry->key.size == KV_PAGE_KEY_SIZE && entry->value.size == KV_PAGE_SIZE;
    }
    return false;
}

/* The first byte of an ID is a length; that of a key in kv_groups.h is higher. */
bool kv_entry_is_group_record(const struct kv_entry *entry)
{
    return entry->key.size > 0 && entry->key.data[0] >= KV_STREAM_NUMBER_SIZE_MAX;
}

static bool restore_group_record(struct kv_tree *index, const struct kv_entry *entry)
{
    struct kv_path path;
    if (kv_tree_seek(index, &entry->key, &path) ||
        kv_tree_rank_at(index, &path) != kv_tree_count(index))
        return false;
    kv_tree_put_at(index, &path, entry);
    return true;
}

bool kv_collection_restore(struct kv_collection *collection, const struct kv_entry *entry)
{
    u64 count = kv_collection_count(collection);
    struct kv_path path;
    if (collection->type == KV_TYPE_STREAM && kv_entry_is_group_record(entry))
        return restore_group_record(&collection->index, entry);
    if (!kv_entry_is_well_formed(collection->type, entry))
        return false;
    if (collection->type == KV_TYPE_LIST) {
        kv_tree_insert(&collection->entries, count, entry);
        return true;
    }
    if (kv_tree_seek(&collection->entries, &entry->key, &path) ||
        kv_tree_rank_at(&collection->entries, &path) != count)
        return false;
    kv_collection_put_at(collection, &path, entry);
    return true;
}
