/* kv_wording.h - error texts that differ between feature levels. Private to this folder.
 *
 * A script can store an error that it caught, and RAFT.DO caches the error of its command. So the
 * text of any error that a command can return there is replicated state, and a released level must
 * keep it byte for byte.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_WORDING_H
#define MAILRAFT_KV_WORDING_H

#include "server/kv/kv_store.h"

/* A macro, so that the compiler checks both texts when they are formats. */
#define KV_WORDING(kv, from_level_9, before) \
    (kv_level(kv)->rewords_errors ? (from_level_9) : (before))

#endif
