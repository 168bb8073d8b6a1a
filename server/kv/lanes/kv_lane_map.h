/* kv_lane_map.h - finds records by the ID of their lane, and keeps records in order of age.
 *
 * Both structures are intrusive. A gateway chooses the IDs, so each map hashes them with a secret
 * of its own. Nothing may depend on the order of its buckets.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_KV_LANE_MAP_H
#define MAILRAFT_KV_LANE_MAP_H

#include "common/types.h"

struct kv_lane_key {
    u64 id;
    struct kv_lane_key *next; /* in its bucket */
};

/* All zeros: empty. */
struct kv_lane_map {
    struct kv_lane_key **buckets;
    u32 capacity; /* 0, or a power of two */
    u32 count;
    u64 seed;
};

/* Frees the buckets, but not the records. */
void kv_lane_map_deinit(struct kv_lane_map *map);
/* Returns nullptr if the ID is missing. */
struct kv_lane_key *kv_lane_map_find(const struct kv_lane_map *map, u64 id);
/* The ID must be missing. */
void kv_lane_map_add(struct kv_lane_map *map, struct kv_lane_key *key);
void kv_lane_map_remove(struct kv_lane_map *map, struct kv_lane_key *key);

struct kv_age {
    struct kv_age *older;
    struct kv_age *newer;
};

/* All zeros: empty. */
struct kv_ages {
    struct kv_age *oldest;
    struct kv_age *newest;
};

static inline void kv_ages_append(struct kv_ages *ages, struct kv_age *age)
{
    *age = (struct kv_age){.older = ages->newest};
    *(age->older != nullptr ? &age->older->newer : &ages->oldest) = age;
    ages->newest = age;
}

static inline void kv_ages_remove(struct kv_ages *ages, const struct kv_age *age)
{
    *(age->older != nullptr ? &age->older->newer : &ages->oldest) = age->newer;
    *(age->newer != nullptr ? &age->newer->older : &ages->newest) = age->older;
}

#endif
