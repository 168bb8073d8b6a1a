/* kv_channels.c - see kv_channels.h. */
#include "server/kv/kv_channels.h"

#include "common/memory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

constexpr u32 WAYS = 4;
constexpr u32 SETS = KV_CHANNELS_MAX / WAYS;
constexpr u32 NAME_KEPT = 107;
constexpr u32 SET_HEAD_SIZE = 10;
constexpr u32 CHANNEL_HEAD_SIZE = 21;

static_assert(SETS * SET_HEAD_SIZE + KV_CHANNELS_MAX * (CHANNEL_HEAD_SIZE + NAME_KEPT) <=
              KV_CHANNELS_SIZE_MAX);

/* Long names with the same beginning, size and hash count as one, which errs towards "may". */
struct channel {
    u64 stamp;
    u64 hash;
    u32 size;
    bool sharded;
    u8 name[NAME_KEPT];
};

struct kv_channel_set {
    u64 dropped; /* the newest stamp of a channel that is not here */
    u32 count;
    struct channel channels[WAYS];
};

static u32 kept_size(u32 size)
{
    return (u32)u64_min(size, NAME_KEPT);
}

/* The channel's place in its set, or the set's count. */
static u32 find(const struct kv_channel_set *set, u64 hash, const struct kv_argument *name,
                bool sharded)
{
    for (u32 i = 0; i < set->count; i++) {
        const struct channel *at = &set->channels[i];
        if (at->hash == hash && at->size == name->size && at->sharded == sharded &&
            (name->size == 0 || memcmp(at->name, name->data, kept_size(name->size)) == 0))
            return i;
    }
    return set->count;
}

void kv_channels_deinit(struct kv_channels *channels)
{
    memory_free(channels->sets);
    *channels = (struct kv_channels){};
}

void kv_channels_copy(struct kv_channels *to, const struct kv_channels *from)
{
    kv_channels_deinit(to);
    if (from->sets == nullptr)
        return;
    to->sets = memory_alloc(SETS * sizeof(*to->sets));
    memcpy(to->sets, from->sets, SETS * sizeof(*to->sets));
    to->newest = from->newest;
}

/* A place for one more channel. */
static u32 make_room(struct kv_channel_set *set)
{
    if (set->count < WAYS)
        return set->count++;
    u32 oldest = 0;
    for (u32 i = 1; i < WAYS; i++)
        if (set->channels[i].stamp < set->channels[oldest].stamp)
            oldest = i;
    set->dropped = u64_max(set->dropped, set->channels[oldest].stamp);
    return oldest;
}

void kv_channels_note(struct kv_channels *channels, const struct kv_argument *channel, bool sharded,
                      u64 stamp)
{
    if (channels->sets == nullptr)
        channels->sets = memory_alloc_zero(SETS, sizeof(*channels->sets));
    u64 hash = XXH3_64bits(channel->data, channel->size);
    struct kv_channel_set *set = &channels->sets[hash % SETS];
    u32 place = find(set, hash, channel, sharded);
    if (place == set->count) {
        place = make_room(set);
        set->channels[place] =
            (struct channel){.hash = hash, .size = channel->size, .sharded = sharded};
        if (channel->size > 0)
            memcpy(set->channels[place].name, channel->data, kept_size(channel->size));
    }
    set->channels[place].stamp = u64_max(set->channels[place].stamp, stamp);
    channels->newest = u64_max(channels->newest, stamp);
}

bool kv_channels_may_have(const struct kv_channels *channels, const struct kv_argument *channel,
                          bool sharded, u64 after)
{
    if (channels->newest <= after)
        return false;
    u64 hash = XXH3_64bits(channel->data, channel->size);
    const struct kv_channel_set *set = &channels->sets[hash % SETS];
    u32 place = find(set, hash, channel, sharded);
    return (place < set->count ? set->channels[place].stamp : set->dropped) > after;
}

bool kv_pattern_may_begin(const struct kv_argument *pattern, const struct kv_argument *prefix)
{
    for (u32 i = 0; i < prefix->size; i++) {
        if (i < pattern->size && strchr("*?[\\", pattern->data[i]) != nullptr)
            return true;
        if (i == pattern->size || pattern->data[i] != prefix->data[i])
            return false;
    }
    return true;
}

static bool may_match(const struct channel *channel, const struct kv_argument *pattern,
                      u64 *steps_left)
{
    const struct kv_argument name = {channel->name, kept_size(channel->size)};
    if (channel->size > NAME_KEPT)
        return kv_pattern_may_begin(pattern, &name);
    return kv_glob_match(pattern, &name, steps_left) || *steps_left == 0;
}

bool kv_channels_may_match(const struct kv_channels *channels, const struct kv_argument *pattern,
                           u64 after, u64 *steps_left)
{
    if (channels->newest <= after)
        return false;
    for (const struct kv_channel_set *set = channels->sets; set < channels->sets + SETS; set++) {
        if (set->dropped > after)
            return true;
        for (const struct channel *at = set->channels; at < set->channels + set->count; at++)
            if (at->stamp > after && !at->sharded && may_match(at, pattern, steps_left))
                return true;
    }
    return false;
}

/* ---- in a snapshot ---- */

void kv_channels_encode(const struct kv_channels *channels, struct buffer *to)
{
    for (u32 i = 0; channels->sets != nullptr && i < SETS; i++) {
        const struct kv_channel_set *set = &channels->sets[i];
        if (set->count == 0)
            continue;
        u8 head[CHANNEL_HEAD_SIZE] = {(u8)i, (u8)set->count};
        store_u64(head + 2, set->dropped);
        buffer_append(to, head, SET_HEAD_SIZE);
        for (const struct channel *at = set->channels; at < set->channels + set->count; at++) {
            store_u64(head, at->stamp);
            store_u64(head + 8, at->hash);
            store_u32(head + 16, at->size);
            head[20] = at->sharded;
            buffer_append(to, head, CHANNEL_HEAD_SIZE);
            buffer_append(to, at->name, kept_size(at->size));
        }
    }
}

/* Returns the bytes that it took; 0: they are no channel. */
static size_t decode_channel(struct channel *channel, const u8 *data, size_t size)
{
    if (size < CHANNEL_HEAD_SIZE || data[20] > 1)
        return 0;
    *channel = (struct channel){.stamp = load_u64(data),
                                .hash = load_u64(data + 8),
                                .size = load_u32(data + 16),
                                .sharded = data[20] != 0};
    u32 kept = kept_size(channel->size);
    if (kept > size - CHANNEL_HEAD_SIZE || channel->stamp == 0)
        return 0;
    memcpy(channel->name, data + CHANNEL_HEAD_SIZE, kept);
    return CHANNEL_HEAD_SIZE + kept;
}

bool kv_channels_decode(struct kv_channels *channels, const u8 *data, size_t size)
{
    ASSERT(channels->sets == nullptr);
    channels->sets = memory_alloc_zero(SETS, sizeof(*channels->sets));
    u32 next = 0;
    for (size_t at = 0; at < size;) {
        if (size - at < SET_HEAD_SIZE || data[at] < next || data[at] >= SETS || data[at + 1] == 0 ||
            data[at + 1] > WAYS)
            return false;
        struct kv_channel_set *set = &channels->sets[data[at]];
        next = data[at] + 1U;
        set->count = data[at + 1];
        set->dropped = load_u64(data + at + 2);
        at += SET_HEAD_SIZE;
        for (u32 i = 0; i < set->count; i++) {
            size_t used = decode_channel(&set->channels[i], data + at, size - at);
            if (used == 0 || set->channels[i].stamp <= set->dropped)
                return false;
            channels->newest = u64_max(channels->newest, set->channels[i].stamp);
            at += used;
        }
    }
    return true;
}
