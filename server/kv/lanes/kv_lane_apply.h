/* kv_lane_apply.h - applies an entry that came through a lane.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_LANE_APPLY_H
#define MAILRAFT_KV_LANE_APPLY_H

#include "server/kv/kv_store.h"

/* `data` must begin with a valid envelope. If that allows it, the rest is passed to `execute`. */
void kv_lane_apply(struct kv *kv, const u8 *data, size_t size, struct buffer *answer,
                   void (*execute)(struct kv *kv, const u8 *data, size_t size,
                                   struct buffer *answer));

#endif
