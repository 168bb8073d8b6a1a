/* kv_lanes.c - see kv_lanes.h. */
#include "server/kv/lanes/kv_lanes.h"

#include "common/memory.h"
#include "common/value.h"

#include <endian.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

static struct kv_lane *find(const struct kv_lanes *lanes, u64 id)
{
    struct kv_lane_key *key = kv_lane_map_find(&lanes->map, id);
    return key != nullptr ? CONTAINER_OF(key, struct kv_lane, key) : nullptr;
}

static struct kv_lane *create(struct kv_lanes *lanes, u64 id)
{
    struct kv_lane *lane = memory_alloc(sizeof(*lane));
    *lane = (struct kv_lane){.key.id = id};
    kv_lane_map_add(&lanes->map, &lane->key);
    kv_ages_append(&lanes->ages, &lane->age);
    return lane;
}

static void forget_oldest(struct kv_lanes *lanes)
{
    struct kv_lane *lane = CONTAINER_OF(lanes->ages.oldest, struct kv_lane, age);
    lanes->horizon = lane->used;
    lanes->digest_sum -= lane->digest;
    kv_lane_map_remove(&lanes->map, &lane->key);
    kv_ages_remove(&lanes->ages, &lane->age);
    memory_free(lane);
}

void kv_lanes_deinit(struct kv_lanes *lanes)
{
    for (struct kv_age *age = lanes->ages.oldest, *newer; age != nullptr; age = newer) {
        newer = age->newer;
        memory_free(CONTAINER_OF(age, struct kv_lane, age));
    }
    kv_lane_map_deinit(&lanes->map);
    *lanes = (struct kv_lanes){};
}

static void encode_lane(const struct kv_lane *lane, u8 to[static KV_LANE_RECORD_SIZE])
{
    const u64 words[] = {htole64(lane->key.id), htole64(lane->epoch | (u64)lane->position << 32),
                         htole64(lane->executed), htole64(lane->used)};
    static_assert(sizeof(words) == KV_LANE_RECORD_SIZE);
    memcpy(to, words, sizeof(words));
}

static void update_digest(struct kv_lanes *lanes, struct kv_lane *lane)
{
    u8 record[KV_LANE_RECORD_SIZE];
    encode_lane(lane, record);
    lanes->digest_sum -= lane->digest;
    lane->digest = XXH3_64bits(record, sizeof(record));
    lanes->digest_sum += lane->digest;
}

/* Returns nullptr if the entry is admitted. `lane` is nullptr if it is unknown. */
static const char *refusal_of(const struct kv_lanes *lanes, const struct kv_lane *lane,
                              const struct kv_lane_entry *entry)
{
    if (lane == nullptr && entry->position != 0)
        return KV_LANE_STALE;
    if (lane == nullptr)
        return entry->known_index < lanes->horizon ? KV_LANE_FORGOTTEN : nullptr;
    if (entry->epoch < lane->epoch)
        return KV_LANE_STALE;
    u32 expected = entry->epoch == lane->epoch ? lane->position : 0;
    return entry->position != expected ? KV_LANE_STALE : nullptr;
}

struct kv_lane *kv_lanes_admit(struct kv_lanes *lanes, const struct kv_lane_entry *entry,
                               struct buffer *answer)
{
    struct kv_lane *lane = find(lanes, entry->lane);
    const char *refusal = refusal_of(lanes, lane, entry);
    if (refusal != nullptr) {
        value_error(answer, "%s", refusal);
        return nullptr;
    }
    if (lane != nullptr)
        return lane;
    if (lanes->map.count >= (lanes->count_max != 0 ? lanes->count_max : KV_LANES_MAX))
        forget_oldest(lanes);
    return create(lanes, entry->lane);
}

void kv_lanes_advance(struct kv_lanes *lanes, struct kv_lane *lane,
                      const struct kv_lane_entry *entry, u64 index, bool uses_offset)
{
    lane->epoch = entry->epoch;
    lane->position = entry->position + 1;
    lane->used = index;
    if (uses_offset)
        lane->executed = entry->offset;
    update_digest(lanes, lane);
    kv_ages_remove(&lanes->ages, &lane->age);
    kv_ages_append(&lanes->ages, &lane->age);
}

void kv_lanes_encode(const struct kv_lanes *lanes, struct buffer *to)
{
    if (lanes->map.count == 0)
        return;
    size_t size = sizeof(u64) + ((size_t)lanes->map.count * KV_LANE_RECORD_SIZE);
    u8 *at = buffer_reserve(to, size);
    store_u64(at, lanes->horizon);
    at += sizeof(u64);
    for (struct kv_age *age = lanes->ages.oldest; age != nullptr; age = age->newer) {
        encode_lane(CONTAINER_OF(age, struct kv_lane, age), at);
        at += KV_LANE_RECORD_SIZE;
    }
    to->size += size;
}

bool kv_lanes_decode(struct kv_lanes *lanes, const u8 *data, size_t size)
{
    size_t count = size / KV_LANE_RECORD_SIZE;
    if (size % KV_LANE_RECORD_SIZE != sizeof(u64) || count == 0 || count > KV_LANES_MAX)
        return false;
    lanes->horizon = load_u64(data);
    u64 previous = lanes->horizon;
    for (const u8 *at = data + sizeof(u64); at < data + size; at += KV_LANE_RECORD_SIZE) {
        if (find(lanes, load_u64(at)) != nullptr || load_u64(at + 24) < previous)
            return false;
        struct kv_lane *lane = create(lanes, load_u64(at));
        lane->epoch = load_u32(at + 8);
        lane->position = load_u32(at + 12);
        lane->executed = load_u64(at + 16);
        lane->used = previous = load_u64(at + 24);
        update_digest(lanes, lane);
    }
    return true;
}
