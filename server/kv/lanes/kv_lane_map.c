/* kv_lane_map.c - see kv_lane_map.h. */
#include "server/kv/lanes/kv_lane_map.h"

#include "common/memory.h"
#include "common/seed.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

constexpr u32 CAPACITY_MIN = 64;

static struct kv_lane_key **bucket_of(const struct kv_lane_map *map, u64 id)
{
    return &map->buckets[XXH3_64bits_withSeed(&id, sizeof(id), map->seed) & (map->capacity - 1)];
}

static void link_key(const struct kv_lane_map *map, struct kv_lane_key *key)
{
    struct kv_lane_key **bucket = bucket_of(map, key->id);
    key->next = *bucket;
    *bucket = key;
}

static void grow(struct kv_lane_map *map)
{
    const struct kv_lane_map old = *map;
    map->capacity = (u32)u64_max(CAPACITY_MIN, 2 * (u64)old.capacity);
    map->buckets = memory_alloc_zero(map->capacity, sizeof(struct kv_lane_key *));
    map->seed = seed_draw();
    for (u32 i = 0; i < old.capacity; i++) {
        for (struct kv_lane_key *key = old.buckets[i], *next; key != nullptr; key = next) {
            next = key->next;
            link_key(map, key);
        }
    }
    memory_free(old.buckets);
}

void kv_lane_map_deinit(struct kv_lane_map *map)
{
    memory_free(map->buckets);
    *map = (struct kv_lane_map){};
}

struct kv_lane_key *kv_lane_map_find(const struct kv_lane_map *map, u64 id)
{
    struct kv_lane_key *key = map->count > 0 ? *bucket_of(map, id) : nullptr;
    while (key != nullptr && key->id != id)
        key = key->next;
    return key;
}

void kv_lane_map_add(struct kv_lane_map *map, struct kv_lane_key *key)
{
    if (map->count == map->capacity)
        grow(map);
    link_key(map, key);
    map->count++;
}

void kv_lane_map_remove(struct kv_lane_map *map, struct kv_lane_key *key)
{
    struct kv_lane_key **at = bucket_of(map, key->id);
    while (*at != key)
        at = &(*at)->next;
    *at = key->next;
    map->count--;
}
