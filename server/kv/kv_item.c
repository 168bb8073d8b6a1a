/* kv_item.c - see kv_item.h. */
#include "server/kv/kv_item.h"

#include "common/memory.h"

enum { ROOT_SIZE = sizeof(struct kv_node *), APART_SIZE = sizeof(struct block *) + sizeof(u64) };

enum {
    /* The allocator rounds up to this, and keeps so much of it for itself. What it would waste is
     * asked for, so that a value of about the same size fits in the place of the old one. */
    MEMORY_STEP = 16,
    MEMORY_KEPT = 8
};

/* Bytes of an item with so many behind its head. */
static size_t memory_of(u64 key_size, u64 more)
{
    u64 size = offsetof(struct kv_item, data) + key_size + more + MEMORY_KEPT;
    size = u64_max(size, sizeof(struct kv_item) + MEMORY_KEPT);
    return (size_t)((size + MEMORY_STEP - 1) / MEMORY_STEP * MEMORY_STEP - MEMORY_KEPT);
}

/* What stands in front of an item; the item's address stays as aligned as the allocator's. */
static size_t before(bool lives)
{
    static_assert(sizeof(struct kv_life) % MEMORY_STEP == 0, "an item's address would be odd");
    return lives ? sizeof(struct kv_life) : 0;
}

static struct kv_item *create(const struct kv_argument *key, u64 more, u32 size, bool lives)
{
    ASSERT(key->size <= KV_KEY_SIZE_MAX);
    u8 *memory = memory_alloc(before(lives) + memory_of(key->size, more));
    struct kv_item *item = (void *)(memory + before(lives));
    item->next = NULL;
    item->revision = 0;
    item->epoch = 0;
    item->trimmed = false;
    item->type = KV_TYPE_STRING;
    item->database = 0;
    item->key_size = key->size & KV_KEY_SIZE_MAX;
    item->paged = false;
    item->lives = lives;
    item->size = size & INT32_MAX;
    item->grows = false;
    item->used = 0;
    if (lives)
        *kv_item_life(item) = (struct kv_life){.due_ms = 0};
    if (key->size > 0)
        memcpy(item->data, key->data, key->size);
    return item;
}

struct kv_item *kv_item_create(const struct kv_argument *key, u32 size, bool lives)
{
    ASSERT(size < KV_APART_MIN);
    return create(key, size, size, lives);
}

struct kv_item *kv_item_create_apart(const struct kv_argument *key, struct block *block, u32 size,
                                     bool lives)
{
    ASSERT(size >= KV_APART_MIN && size <= block->size);
    struct kv_item *item = create(key, APART_SIZE, size, lives);
    memcpy(item->data + key->size, &block, sizeof(block));
    return item;
}

static bool has_index(enum kv_type type)
{
    return type == KV_TYPE_ZSET || type == KV_TYPE_STREAM || type == KV_TYPE_HASH;
}

struct kv_item *kv_item_create_collection(const struct kv_argument *key,
                                          const struct kv_collection *collection, bool lives)
{
    u32 size = (u32)ROOT_SIZE * (has_index(collection->type) ? 2 : 1);
    /* Released levels charge for the nominal size, in which a hash has one root. */
    struct kv_item *item =
        create(key, size, collection->type == KV_TYPE_HASH ? ROOT_SIZE : size, lives);
    item->type = collection->type & 7U;
    kv_item_set_roots(item, collection);
    return item;
}

struct kv_item *kv_item_create_paged(const struct kv_argument *key,
                                     const struct kv_collection *pages, u32 size, bool lives)
{
    ASSERT(size >= KV_APART_MIN);
    struct kv_item *item = create(key, ROOT_SIZE, size, lives);
    item->paged = true;
    kv_item_set_roots(item, pages);
    return item;
}

struct kv_collection kv_item_collection(const struct kv_item *item, struct kv_forest *forest)
{
    struct kv_collection collection = kv_collection_of((enum kv_type)item->type, forest);
    const u8 *roots = item->data + item->key_size;
    memcpy(&collection.entries.root, roots, ROOT_SIZE);
    if (has_index(collection.type))
        memcpy(&collection.index.root, roots + ROOT_SIZE, ROOT_SIZE);
    return collection;
}

void kv_item_set_roots(struct kv_item *item, const struct kv_collection *collection)
{
    u8 *roots = item->data + item->key_size;
    memcpy(roots, &collection->entries.root, ROOT_SIZE);
    if (has_index(collection->type))
        memcpy(roots + ROOT_SIZE, &collection->index.root, ROOT_SIZE);
}

struct kv_item *kv_item_copy(const struct kv_item *item, bool lives)
{
    const struct kv_argument key = {item->data, item->key_size};
    struct kv_item *copy;
    if (kv_item_has_trees(item)) {
        const struct kv_collection collection = kv_item_collection(item, NULL);
        kv_collection_hold(&collection);
        copy = item->paged ? kv_item_create_paged(&key, &collection, item->size, lives)
                           : kv_item_create_collection(&key, &collection, lives);
    } else if (kv_item_is_apart(item)) {
        copy = kv_item_create_apart(&key, block_hold(kv_item_block(item)), item->size, lives);
        kv_item_set_value_hash(copy, kv_item_value_hash(item));
    } else {
        copy = kv_item_create(&key, item->size, lives);
        memcpy(copy->data + key.size, kv_value_data(item), item->size);
    }
    copy->revision = item->revision;
    copy->trimmed = item->trimmed;
    copy->used = item->used;
    copy->database = item->database;
    return copy;
}

struct kv_item *kv_item_clone(const struct kv_item *item)
{
    struct kv_item *clone = kv_item_copy(item, item->lives);
    clone->digest = item->digest;
    if (item->lives)
        *kv_item_life(clone) =
            (struct kv_life){.due_ms = kv_item_due(item), .retimed = kv_item_retimed(item)};
    return clone;
}

bool kv_item_fits(const struct kv_item *item, u32 size)
{
    return !kv_item_has_trees(item) && !kv_item_is_apart(item) && size < KV_APART_MIN &&
           memory_of(item->key_size, size) == memory_of(item->key_size, item->size);
}

i64 kv_item_memory(const struct kv_item *item)
{
    u64 large_size = item->paged ? ROOT_SIZE : APART_SIZE;
    u64 inline_size = item->size < KV_APART_MIN ? (u64)item->size : large_size;
    u32 block_size = kv_item_is_apart(item) ? kv_unshared_bytes(kv_item_block(item)) : 0;
    return (i64)(before(item->lives) + memory_of(item->key_size, inline_size) + block_size);
}

void kv_item_free(struct kv_item *item)
{
    if (kv_item_is_apart(item))
        block_release(kv_item_block(item));
    memory_free((u8 *)item - before(item->lives));
}

void kv_items_append(struct kv_items *items, struct kv_item *item)
{
    item->next = NULL;
    if (items->last != NULL)
        items->last->next = item;
    else
        items->first = item;
    items->last = item;
}

/* Scripts can see this, so it is frozen, and leaves out the access time. */
static u64 reported_memory(u64 key_size, u64 more)
{
    constexpr u64 HEAD_SIZE = 28;
    constexpr u64 SIZE_MIN = 32;
    u64 size = u64_max(HEAD_SIZE + key_size + more, SIZE_MIN) + MEMORY_KEPT;
    return (size + MEMORY_STEP - 1) / MEMORY_STEP * MEMORY_STEP;
}

u64 kv_memory_usage(u32 key_size, u32 size)
{
    u64 slot = sizeof(u64); /* in the table */
    if (size < KV_APART_MIN)
        return slot + reported_memory(key_size, size);
    return slot + reported_memory(key_size, sizeof(struct block *)) + sizeof(struct block) + size +
           MEMORY_KEPT;
}
