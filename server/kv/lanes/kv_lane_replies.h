/* kv_lane_replies.h - the replies to the lanes' recent entries, for a lane that moves here.
 *
 * Every server computes them at apply. They are a bounded local cache, outside digests and
 * snapshots, and outlive the installation of a snapshot. A reply stays until a later entry of its
 * lane reports its delivery, or until it is the oldest of a full cache.
 *
 * Thread: any. The lock is a leaf. */
#ifndef MAILRAFT_KV_LANE_REPLIES_H
#define MAILRAFT_KV_LANE_REPLIES_H

#include "common/bytes.h"

struct kv_lane_entry;
struct kv_lane_replies;
struct kv_view;

constexpr u64 KV_LANE_REPLIES_BYTES = (u64)16 * 1024 * 1024; /* about 100,000 short replies */

/* The size of the cache at a server that starts with this max-value-bytes. */
static inline u64 kv_lane_replies_limit(u32 value_bytes_max)
{
    return u64_max(KV_LANE_REPLIES_BYTES, 2 * (u64)value_bytes_max);
}

/* Store the result in kv_view.lane_replies before kv_show. `bytes_max` includes the bookkeeping. */
struct kv_lane_replies *kv_lane_replies_create(u64 bytes_max);
/* nullptr is a no-op. */
void kv_lane_replies_destroy(struct kv_lane_replies *replies);

/* Drops the replies that an admitted entry reports as delivered, and keeps a copy of its own reply,
 * unless `size` is 0 or the cache could never hold it. */
void kv_lane_replies_note(struct kv_lane_replies *replies, const struct kv_lane_entry *entry,
                          const u8 *reply, size_t size);

/* Appends the reply, as apply produced it, to the command that ends at this offset. Returns false
 * if it is not kept, or was another user's. */
bool kv_lane_replies_find(const struct kv_view *view, u64 lane, u64 offset, u32 user,
                          struct buffer *reply);
/* What counts towards the limit. */
u64 kv_lane_replies_bytes(const struct kv_view *view);

#endif
