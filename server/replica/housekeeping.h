/* housekeeping.h - the first look at mail, alike in all states: its term, and what is no business
 * of a state's: who the others are, and news of snapshots.
 *
 * Thread: the one that runs the server's rules. Saves what is seen of others, and then blocks. */
#ifndef MAILRAFT_REPLICA_HOUSEKEEPING_H
#define MAILRAFT_REPLICA_HOUSEKEEPING_H

#include "server/replica/replica.h"

/* Returns what the mail means for the state that the server is in:
 * TERM_CURRENT: it is for this state to deal with.
 * TERM_NEWER: a newer term has begun, and is adopted; the mail is for a follower in it.
 * Others: it is dealt with; what was stale or to be ignored is refused.
 * `lead` is NULL in other states than a leader's. */
enum term_verdict housekeeping(struct server *server, struct leader_pending *lead,
                               const struct mail *mail, u64 now_ns);

#endif
