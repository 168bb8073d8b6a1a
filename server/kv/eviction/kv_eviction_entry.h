/* kv_eviction_entry.h - the command that a leader logs to evict keys, from FEATURE_EVICTION on.
 *
 * It has no opcode, so no client can send it. Little-endian:
 *
 *    0  u8   KV_EVICTION
 *    1  u32  entries for which the victims had been unused, on average
 *    5  u64  bytes that the leader expects it to free
 *   13  u64  bytes of recent writes that the victims may not cover
 *   21       the victims, each as: u8 database, u64 kv_item_modified, u32 size of the key, the key
 *
 * Only the last two affect the result (kv_eviction.h). Thread: any. */
#ifndef MAILRAFT_KV_EVICTION_ENTRY_H
#define MAILRAFT_KV_EVICTION_ENTRY_H

#include "server/kv/kv.h"

constexpr u8 KV_EVICTION = 252;
constexpr size_t KV_EVICTION_HEAD_SIZE = 21;
constexpr size_t KV_VICTIM_HEAD_SIZE = 13;

struct kv_eviction_head {
    u32 age;
    u64 expected_bytes;
    u64 uncovered_bytes;
};

struct kv_victim {
    u8 database;
    u64 modified;
    struct kv_argument key; /* borrowed */
};

/* Any bytes will do. */
static inline bool kv_eviction_is(const u8 *data, size_t size)
{
    return size >= KV_EVICTION_HEAD_SIZE && data[0] == KV_EVICTION;
}

static inline struct kv_eviction_head kv_eviction_head_of(const u8 *data)
{
    return (struct kv_eviction_head){load_u32(data + 1), load_u64(data + 5), load_u64(data + 13)};
}

static inline void kv_eviction_set_head(u8 *data, const struct kv_eviction_head *head)
{
    data[0] = KV_EVICTION;
    store_u32(data + 1, head->age);
    store_u64(data + 5, head->expected_bytes);
    store_u64(data + 13, head->uncovered_bytes);
}

/* Reads the victim at `*at`, which starts at KV_EVICTION_HEAD_SIZE, and advances. Returns false at
 * the end, and at bytes that are no victim. */
static inline bool kv_eviction_next(const u8 *data, size_t size, size_t *at,
                                    struct kv_victim *victim)
{
    const u8 *head = data + *at;
    if (size - *at < KV_VICTIM_HEAD_SIZE || head[0] >= KV_DATABASES ||
        load_u32(head + 9) > size - *at - KV_VICTIM_HEAD_SIZE)
        return false;
    *victim = (struct kv_victim){
        head[0], load_u64(head + 1), {head + KV_VICTIM_HEAD_SIZE, load_u32(head + 9)}};
    *at += KV_VICTIM_HEAD_SIZE + victim->key.size;
    return true;
}

static inline void kv_eviction_add(struct buffer *entry, const struct kv_victim *victim)
{
    u8 *head = buffer_reserve(entry, KV_VICTIM_HEAD_SIZE);
    head[0] = victim->database;
    store_u64(head + 1, victim->modified);
    store_u32(head + 9, victim->key.size);
    entry->size += KV_VICTIM_HEAD_SIZE;
    buffer_append(entry, victim->key.data, victim->key.size);
}

#endif
