/* kv_audience.h - the subscriber counts that a script's entry carries, from FEATURE_VOLUME on.
 *
 * PUBLISH must return the same number on all servers, but a script's channels are known only when
 * it runs. So the origin server lists the counts of likely channels. Little-endian:
 *
 *    0  u8   number of records
 *    1  u8   bit 0: an unlisted channel counts 1 instead of 0; bit 1: the same for shard channels
 *    2       records: u32 XXH3 of the channel with seed 0, or 1 if it is sharded; u32 count
 *
 * From FEATURE_EVICTION on, an entry may carry a table of all subscriptions instead. A table in one
 * command of a transaction holds for all of them.
 *
 *    0  u8   0
 *    1  u8   KV_AUDIENCE_TABLE
 *    2  u16  size of the table
 *    4  u16  number of channels
 *    6       channels, ascending: u64 with the upper 48 bits of that XXH3, and a 16-bit count
 *            patterns: u32 count, u16 size, text
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_AUDIENCE_H
#define MAILRAFT_KV_AUDIENCE_H

#include "server/kv/kv.h"

enum { KV_AUDIENCE_HEAD = 2, KV_AUDIENCE_RECORD = 8, KV_AUDIENCE_RECORDS_MAX = 48 };

struct kv_audience {
    u8 bytes[KV_AUDIENCE_HEAD + KV_AUDIENCE_RECORDS_MAX * KV_AUDIENCE_RECORD];
};

constexpr u8 KV_AUDIENCE_TABLE = 4;
constexpr u32 KV_AUDIENCE_TABLE_HEAD = 6;
constexpr u32 KV_AUDIENCE_PATTERN_HEAD = 6;
/* A record has 64 KiB for what the server adds to a client's command. */
constexpr u32 KV_AUDIENCE_TABLE_BYTES_MAX = 48 * 1024;

/* `encoded` may be NULL. */
static inline bool kv_audience_is_table(const u8 *encoded)
{
    return encoded != NULL && encoded[0] == 0 && encoded[1] == KV_AUDIENCE_TABLE;
}

static inline u32 kv_audience_size(const u8 *encoded)
{
    return kv_audience_is_table(encoded) ? load_u16(encoded + 2)
                                         : KV_AUDIENCE_HEAD + (u32)encoded[0] * KV_AUDIENCE_RECORD;
}

/* Whether these bytes begin with an encoding that the other functions can read. */
bool kv_audience_is_valid(const u8 *data, size_t size);

void kv_audience_init(struct kv_audience *audience);
void kv_audience_add(struct kv_audience *audience, const struct kv_argument *channel, bool sharded,
                     u32 count);
/* Unlisted channels of this kind may have subscribers. */
void kv_audience_mark_partial(struct kv_audience *audience, bool sharded);
static inline bool kv_audience_is_partial(const struct kv_audience *audience)
{
    return audience->bytes[1] != 0;
}
/* The encoding, borrowed; NULL if there are no subscribers. */
const u8 *kv_audience_encoded(const struct kv_audience *audience);

/* These build a table in an empty buffer: first the channels, then the patterns. */
void kv_audience_table_begin(struct buffer *table);
void kv_audience_table_add_channel(struct buffer *table, const struct kv_argument *channel,
                                   bool sharded, u32 count);
void kv_audience_table_add_pattern(struct buffer *table, const struct kv_argument *pattern,
                                   u32 count);
/* Frees a table that has outgrown KV_AUDIENCE_TABLE_BYTES_MAX, which leaves it empty. */
void kv_audience_table_end(struct buffer *table);

/* The reply to a script's PUBLISH. `encoded` may be NULL. Patterns use up `steps_left`, as in
 * kv_glob_match; the result is invalid if none are left. */
u32 kv_audience_count(const u8 *encoded, const struct kv_argument *channel, bool sharded,
                      u64 *steps_left);

#endif
