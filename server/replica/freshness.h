/* freshness.h - the time from which the applied state counts as stale (`liveness.stale_ns`).
 *
 * The state is as recent as the last commit index from a leader that has been applied here. One
 * deadline thus covers a server that is isolated, stalled, or unable to store entries. The client
 * port then ends watches and blocked commands, and invalidates client caches. It also stops
 * trusting its table of users (clients/requests/revocation.h).
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_FRESHNESS_H
#define MAILRAFT_REPLICA_FRESHNESS_H

#include "server/replica/replica.h"

/* Called in every round. */
void freshness_note_round(struct server *server, bool leads, u64 now_ns);

/* Called after a pause was recorded. Does not move a deadline that has passed. */
void freshness_note_pause(struct server *server, u64 now_ns);

#endif
