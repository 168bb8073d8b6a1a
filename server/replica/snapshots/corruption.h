/* corruption.h - what a server does when its own snapshot fails verification.
 *
 * The file has been discarded, so the previous snapshot and the log still hold the correct state.
 * After the first mismatch the server transfers leadership if it can, rebuilds its state from them
 * (rebuild.h), and takes another snapshot. If that fails too, the state in memory may be the only
 * copy: the server keeps serving it under an alarm, and retries the snapshot with backoff.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_CORRUPTION_H
#define MAILRAFT_REPLICA_CORRUPTION_H

#include "server/replica/replica.h"

/* Schedules the reload, or the next attempt. */
void corruption_note_mismatch(struct server *server);

/* Ends the alarm: a snapshot has passed verification, or the leader's was installed. */
void corruption_clear(struct server *server);

/* No snapshot begins while this holds. */
static inline bool corruption_awaits_reload(const struct server *server)
{
    return server->corruption.reload_ns != 0;
}

/* When a leader must wake up for the reload or the next attempt; UINT64_MAX: never. A leader
 * without peers has no other timer. */
u64 corruption_wake_ns(const struct server *server);

#endif
