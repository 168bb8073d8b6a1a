/* kv_lane_replies.h - the replies to the lanes' recent entries, for a lane that moves here.
 *
 * Every server computes them at apply. They are a bounded local cache, outside digests and
 * snapshots, and outlive the installation of a snapshot. */
#ifndef MAILRAFT_KV_LANE_REPLIES_H
#define MAILRAFT_KV_LANE_REPLIES_H

#include "common/bytes.h"

struct kv_view;

/* Appends the reply, as apply produced it, to the command that ends at this offset. Returns false
 * if it is not kept, or was another user's. Thread: any. */
bool kv_lane_replies_find(const struct kv_view *view, u64 lane, u64 offset, u32 user,
                          struct buffer *reply);

#endif
