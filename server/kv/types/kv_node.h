/* kv_node.h - the layout of a tree's nodes and entries. Private to kv_tree.c and kv_packed.c.
 *
 * A node is a header and an array of bytes, allocated to fit. A leaf holds packed entries: the
 * sizes of key and value as varints, then their bytes, or for a large entry the address of a block.
 * An inner node holds one struct slot per child. */
#ifndef MAILRAFT_KV_NODE_H
#define MAILRAFT_KV_NODE_H

#include "server/kv/types/kv_digest.h"
#include "server/kv/types/kv_forest.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define BASE         KV_DIGEST_BASE
#define BASE_INVERSE 0xF1DE83E19937733Du
static_assert(BASE * BASE_INVERSE == 1, "removal divides by the base");

enum {
    INLINE_MAX = 512, /* bytes of key and value that a leaf stores itself */
    PACKED_MAX = INLINE_MAX + 10,
    LEAF_BYTES_MAX = 2048,
    KEYED_ENTRIES_MAX = 64, /* a search parses the whole leaf */
    SCAN_STRIDE = 4,
    FANOUT = 32,
    LEAF_WEIGHT_MAX = 256 * 1024, /* bytes including blocks; bounds the time to free a leaf */
    BYTES_PER_FREED = 64 * 1024,  /* that take as long to free as one node */
    BLOCK_HEAD = 16,              /* the entry's hash and its prefix */
    FREED_PER_WRITE = 2,          /* nodes; lets a long command reuse their memory */
    ALLOCATOR_OVERHEAD = 8,       /* per allocation */
    GRAIN = 16,
    SLACK_MAX = 128, /* bytes beyond the rounding that a node may keep when it shrinks */
    CACHE_LINE = 64
};

struct kv_node {
    u8 height; /* 0: a leaf. It comes first, to tell a node from a struct kv_packed */
    u8 grains; /* allocated, including this header and the allocator's overhead */
    u16 size;  /* of data */
    u32 references : 31;
    u32 may_have_blocks : 1;
    union {
        u64 digest;
        struct kv_node *next; /* in the garbage */
    };
    u64 bytes; /* of the keys and values below */
    u64 count; /* of the entries below */
    alignas(8) u8 data[];
};

/* A child, with copies of what a parent needs, to avoid cache misses. */
struct slot {
    struct kv_node *child;
    u64 prefix; /* of its first key */
    u64 count;
    u64 bytes;
    u64 digest;
    u64 power; /* base^count */
};

/* An entry in a leaf. */
struct parsed {
    struct kv_entry entry;
    struct block *block; /* NULL: inline */
    u32 size;            /* in the leaf */
};

/* An entry to be written. */
struct packed {
    u8 data[PACKED_MAX];
    u32 size;
    u64 bytes;
    u64 hash;
};

/* ---- entries ---- */

static inline u32 read_varint(const u8 **at)
{
    u32 number = *(*at)++;
    if (number < 128)
        return number;
    number &= 127;
    for (u32 shift = 7;; shift += 7) {
        u32 byte = *(*at)++;
        number |= (byte & 127) << shift;
        if (byte < 128)
            return number;
    }
}

static inline u8 *write_varint(u8 *at, u32 number)
{
    for (; number >= 128; number >>= 7)
        *at++ = (u8)(number | 128);
    *at++ = (u8)number;
    return at;
}

static inline struct parsed parse(const struct kv_node *leaf, u32 offset)
{
    const u8 *at = leaf->data + offset;
    u32 key_size = read_varint(&at);
    u32 value_size = read_varint(&at);
    struct parsed parsed = {.size = (u32)(at - leaf->data) - offset};
    if (key_size + value_size <= INLINE_MAX) {
        parsed.size += key_size + value_size;
    } else {
        memcpy(&parsed.block, at, sizeof(parsed.block));
        parsed.size += (u32)sizeof(parsed.block);
        ASSERT(parsed.block != NULL);
        at = parsed.block->data + BLOCK_HEAD;
    }
    parsed.entry = (struct kv_entry){{at, key_size}, {at + key_size, value_size}};
    return parsed;
}

/* As parse, for the size alone. An entry whose sizes are single bytes is inline. */
static inline u32 size_at(const struct kv_node *leaf, u32 offset)
{
    const u8 *at = leaf->data + offset;
    return (at[0] | at[1]) < 128 ? 2U + at[0] + at[1] : parse(leaf, offset).size;
}

static inline u32 skip(const struct kv_node *leaf, u32 offset, u64 entries)
{
    for (; entries > 0; entries--)
        offset += size_at(leaf, offset);
    return offset;
}

static inline void list_offsets(const struct kv_node *leaf, u16 offsets[KV_LEAF_ENTRIES_MAX])
{
    for (u32 offset = 0, end = leaf->size; offset < end; offset += size_at(leaf, offset))
        *offsets++ = (u16)offset;
}

static inline u64 hash_key(const struct kv_argument *key)
{
    return XXH3_64bits(key->data, key->size) >> (64 - KV_TREE_HASH_BITS);
}

/* Keys are ordered by this number first. */
static inline u64 prefix_of(enum kv_order order, const struct kv_argument *key)
{
    if (order == KV_BY_HASH)
        return hash_key(key);
    u8 bytes[8] = {0};
    if (key->size >= sizeof(bytes))
        memcpy(bytes, key->data, sizeof(bytes));
    else if (key->size > 0)
        memcpy(bytes, key->data, key->size);
    return __builtin_bswap64(load_u64(bytes));
}

static inline u64 stored_prefix(enum kv_order order, const struct parsed *parsed)
{
    return parsed->block != NULL ? load_u64(parsed->block->data + 8)
                                 : prefix_of(order, &parsed->entry.key);
}

/* The value follows the key in memory. */
static inline u64 hash_bytes(const u8 *data, u32 key_size, u64 bytes)
{
    return kv_digest_entry(XXH3_64bits(data, bytes), key_size);
}

static inline void pack(const struct kv_tree *tree, const struct kv_entry *entry,
                        struct packed *packed)
{
    packed->bytes = (u64)entry->key.size + entry->value.size;
    ASSERT(packed->bytes <= UINT32_MAX - BLOCK_HEAD);
    u8 *at = write_varint(write_varint(packed->data, entry->key.size), entry->value.size);
    struct block *block =
        packed->bytes > INLINE_MAX ? block_create((u32)packed->bytes + BLOCK_HEAD) : NULL;
    u8 *to = block != NULL ? block->data + BLOCK_HEAD : at;
    if (entry->key.size > 0)
        memcpy(to, entry->key.data, entry->key.size);
    if (entry->value.size > 0)
        memcpy(to + entry->key.size, entry->value.data, entry->value.size);
    packed->hash = hash_bytes(to, entry->key.size, packed->bytes);
    packed->size = (u32)(at - packed->data) + (u32)(block != NULL ? sizeof(block) : packed->bytes);
    if (block == NULL)
        return;
    store_u64(block->data, packed->hash);
    store_u64(block->data + 8, prefix_of(tree->order, &entry->key));
    memcpy(at, &block, sizeof(block));
}

static inline const struct slot *read_slots(const struct kv_node *node)
{
    return (const struct slot *)(const void *)node->data;
}

#endif
