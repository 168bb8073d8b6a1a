/* kv_channels.h - when each channel last had a message, in bounded memory.
 *
 * It tells whether a subscriber may lack a message, where the messages themselves are gone. A
 * *stamp* is any number that rises, such as a count or a time. The table keeps the most recent
 * channels of each hash set, and the newest stamp of those that it has dropped. So it can err only
 * towards "may", and is exact while few channels are active.
 *
 * The store replicates one (struct kv_messages), so the sizes and the hash belong to a feature
 * level. Encoding, little-endian, for each set that is in use, in order:
 *   u8 set, u8 channels, u64 stamp of the dropped ones
 *   for each channel: u64 stamp, u64 hash, u32 size, u8 sharded, at most 107 bytes of the name
 *
 * Thread: any; the caller synchronises. */
#ifndef MAILRAFT_KV_CHANNELS_H
#define MAILRAFT_KV_CHANNELS_H

#include "server/kv/kv.h"

constexpr u32 KV_CHANNELS_MAX = 512;
constexpr u32 KV_CHANNELS_SIZE_MAX = 68 * 1024; /* of the encoding */

/* All zeros: no channel has had a message. It allocates memory for the first. */
struct kv_channels {
    struct kv_channel_set *sets;
    u64 newest; /* of all stamps */
};

/* The messages that entries have published, from the level that counts them. */
struct kv_messages {
    u64 count;
    struct kv_channels channels; /* stamped with the count after each message */
};

void kv_channels_deinit(struct kv_channels *channels);
/* Replaces the contents of `to`. */
void kv_channels_copy(struct kv_channels *to, const struct kv_channels *from);

/* `stamp` must not be 0. */
void kv_channels_note(struct kv_channels *channels, const struct kv_argument *channel, bool sharded,
                      u64 stamp);

/* Whether the channel may have had a message with a stamp above `after`. */
bool kv_channels_may_have(const struct kv_channels *channels, const struct kv_argument *channel,
                          bool sharded, u64 after);
/* The same for the plain channels that match a pattern. True if the steps run out. */
bool kv_channels_may_match(const struct kv_channels *channels, const struct kv_argument *pattern,
                           u64 after, u64 *steps_left);
/* Whether a channel that begins with these bytes can match the pattern. It errs towards true. */
bool kv_pattern_may_begin(const struct kv_argument *pattern, const struct kv_argument *prefix);

void kv_channels_encode(const struct kv_channels *channels, struct buffer *to);
/* Into an empty table, which needs kv_channels_deinit also after a failure. */
[[nodiscard]] bool kv_channels_decode(struct kv_channels *channels, const u8 *data, size_t size);

#endif
