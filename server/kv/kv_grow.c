/* kv_grow.c - APPEND, at a price that does not depend on how large the value is already.
 *
 * Ten thousand APPENDs of a byte to a value of 8 MiB are half a megabyte of log: were each to copy
 * the value, and to hash it for the digest, a follower would be at it for minutes. So a value that
 * is appended to gets room behind it, an eighth of its size, and what comes is written there; and
 * the hash of all of it is kept as the state of a hash that goes on. Both lie in the value's block:
 *
 *     bytes of the value | room | state of the hash (aligned)
 *
 * Bytes that are there never change, so a snapshot that is being taken shares the block, and knows
 * by the size that it keeps where its value ends. Only the item in the table grows it. How much
 * room there is may differ from server to server (a restored value has none): nothing that is
 * answered, digested or written depends on it.
 *
 * Small values stand in their items (kv_item.h), and are hashed anew: that is cheaper than the
 * state.
 *
 * Rejected: a value as a list of pieces. Every reader would have to put it together, and a value
 * made of a million pieces would be slow to read, take and free. */
#include "server/kv/kv_store.h"
#include "server/kv/kv_xxh3.h"

enum { STATE_ALIGNMENT = 64, STATE_ROOM = (int)sizeof(XXH3_state_t) + STATE_ALIGNMENT - 1 };

static u32 capacity_of(const struct block *block)
{
    return block->size - STATE_ROOM;
}

static XXH3_state_t *state_of(struct block *block)
{
    uintptr_t behind = (uintptr_t)(block->data + capacity_of(block));
    uintptr_t aligned = (behind + STATE_ALIGNMENT - 1) & ~(uintptr_t)(STATE_ALIGNMENT - 1);
    return (XXH3_state_t *)aligned;
}

static void hash_more(struct block *block, const u8 *data, u32 size)
{
    kv_xxh3_update(state_of(block), data, size);
}

/* A block with the item's value, and room for it to become `size` bytes and more, but hardly more
 * than `size_max`. */
static struct block *block_with_room(struct kv *kv, const struct kv_item *item, u64 size,
                                     u32 size_max)
{
    /* A journal keeps outgrown blocks. With a third, they add up to three times the last one. */
    bool is_repeated = kv->journal.active && item != NULL && item->revision == kv->now.id.index;
    u64 capacity = u64_min(size + size / (is_repeated ? 3 : 8), u64_max(size, size_max));
    struct block *block = block_create((u32)capacity + STATE_ROOM);
    u32 old_size = item == NULL ? 0 : item->size;
    if (old_size > 0)
        memcpy(block->data, kv_value_data(item), old_size);
    if (item != NULL && item->grows) {
        memcpy(state_of(block), state_of(kv_item_block(item)), sizeof(XXH3_state_t));
    } else {
        XXH_errorcode code = XXH3_64bits_reset(state_of(block));
        ASSERT(code == XXH_OK);
        hash_more(block, block->data, old_size);
    }
    kv_note_work(kv, 2 * (u64)old_size);
    return block;
}

void kv_append(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
               const struct kv_argument *tail, u32 size_max)
{
    u32 old_size = item == NULL ? 0 : item->size;
    u64 size = (u64)old_size + tail->size;
    ASSERT(size <= KV_VALUE_SIZE_MAX);
    if (size < KV_APART_MIN) {
        kv_put_longer(kv, key, hash, item, tail);
        return;
    }
    kv->journal.bytes += tail->size;
    bool fits = item != NULL && item->grows && size <= capacity_of(kv_item_block(item));
    struct block *block =
        fits ? block_hold(kv_item_block(item)) : block_with_room(kv, item, size, size_max);
    if (tail->size > 0)
        memcpy(block->data + old_size, tail->data, tail->size);
    hash_more(block, tail->data, tail->size);
    kv_note_work(kv, 2 * (u64)tail->size);
    const struct kv_value value = {.block = block,
                                   .size = (u32)size,
                                   .grows = true,
                                   .hash = XXH3_64bits_digest(state_of(block))};
    kv_put_block(kv, key, hash, item, &value);
}
