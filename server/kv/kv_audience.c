/* kv_audience.c - see kv_audience.h. */
#include "server/kv/kv_audience.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

static u32 hash_channel(const struct kv_argument *channel, bool sharded)
{
    return (u32)XXH3_64bits_withSeed(channel->data, channel->size, sharded);
}

void kv_audience_init(struct kv_audience *audience)
{
    memset(audience->bytes, 0, KV_AUDIENCE_HEAD);
}

void kv_audience_add(struct kv_audience *audience, const struct kv_argument *channel, bool sharded,
                     u32 count)
{
    ASSERT(audience->bytes[0] < KV_AUDIENCE_RECORDS_MAX);
    u8 *record = audience->bytes + kv_audience_size(audience->bytes);
    store_u32(record, hash_channel(channel, sharded));
    store_u32(record + sizeof(u32), count);
    audience->bytes[0]++;
}

void kv_audience_mark_partial(struct kv_audience *audience, bool sharded)
{
    audience->bytes[1] |= (u8)(1U << sharded);
}

const u8 *kv_audience_encoded(const struct kv_audience *audience)
{
    return audience->bytes[0] != 0 || audience->bytes[1] != 0 ? audience->bytes : NULL;
}

u32 kv_audience_count(const u8 *encoded, const struct kv_argument *channel, bool sharded)
{
    if (encoded == NULL)
        return 0;
    u32 hash = hash_channel(channel, sharded);
    for (u32 at = KV_AUDIENCE_HEAD; at < kv_audience_size(encoded); at += KV_AUDIENCE_RECORD)
        if (load_u32(encoded + at) == hash)
            return load_u32(encoded + at + sizeof(u32));
    return ((u32)encoded[1] >> sharded) & 1U;
}
