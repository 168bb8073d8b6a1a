/* kv_audience.h - the subscriber counts that a script's entry carries, from FEATURE_VOLUME on.
 *
 * PUBLISH must return the same number on all servers, but a script's channels are known only when
 * it runs. So the origin server lists the counts of likely channels. Little-endian:
 *
 *    0  u8   number of records
 *    1  u8   bit 0: an unlisted channel counts 1 instead of 0; bit 1: the same for shard channels
 *    2       records: u32 XXH3 of the channel with seed 0, or 1 if it is sharded; u32 count
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_AUDIENCE_H
#define MAILRAFT_KV_AUDIENCE_H

#include "server/kv/kv.h"

enum { KV_AUDIENCE_HEAD = 2, KV_AUDIENCE_RECORD = 8, KV_AUDIENCE_RECORDS_MAX = 48 };

struct kv_audience {
    u8 bytes[KV_AUDIENCE_HEAD + KV_AUDIENCE_RECORDS_MAX * KV_AUDIENCE_RECORD];
};

/* Reads only the first byte. */
static inline u32 kv_audience_size(const u8 *encoded)
{
    return KV_AUDIENCE_HEAD + (u32)encoded[0] * KV_AUDIENCE_RECORD;
}

void kv_audience_init(struct kv_audience *audience);
void kv_audience_add(struct kv_audience *audience, const struct kv_argument *channel, bool sharded,
                     u32 count);
/* Unlisted channels of this kind may have subscribers. */
void kv_audience_mark_partial(struct kv_audience *audience, bool sharded);
/* The encoding, borrowed; NULL if there are no subscribers. */
const u8 *kv_audience_encoded(const struct kv_audience *audience);

/* The reply to a script's PUBLISH. `encoded` may be NULL. */
u32 kv_audience_count(const u8 *encoded, const struct kv_argument *channel, bool sharded);

#endif
