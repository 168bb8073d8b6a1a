/* read_lease.h - reads that need no round of messages (thesis §6.4.1).
 *
 * A leader may ask a follower, in any AppendEntries, to be voted for no one else for a while, its
 * own vote included. As long as a quorum has promised that, there is no newer leader whose writes a
 * read could miss, so that the leader answers reads at once.
 *
 * It rests on clocks, and on nothing else that rounds do not rest on: both sides count by
 * CLOCK_MONOTONIC, the leader from before it sent the question and the follower from after it had
 * it, and the leader takes 3 % off for clocks that go up to 1 % wrong. (A virtual machine that is
 * suspended does not see time pass; with rounds that does no harm.) A leader that hands over has no
 * lease any more: its successor campaigns with its consent. A server that was started anew does not
 * know what it had promised, and behaves as if it had done so just then.
 *
 * Thread: as all rules. */
#ifndef MAILRAFT_RULES_READ_LEASE_H
#define MAILRAFT_RULES_READ_LEASE_H

#include "server/rules/replication.h"

/* No promise is longer than that. */
#define READ_LEASE_NS_MAX (100 * NS_PER_MS)

/* ---- the follower ---- */

/* Takes what the leader asks for into account, and says so in the reply. Whom that binds:
 * raft_is_bound. */
void read_lease_promise(struct raft *raft, const struct append_request *request, u64 now_ns,
                        struct append_reply *reply);

/* ---- the leader ---- */

/* Marks a round as due once per heartbeat interval. A promise counts from the first message of its
 * round, so without new rounds the lease would expire between reads. */
void read_lease_renew(const struct raft *raft, struct leadership *leadership, u64 now_ns);
/* When that is next due; UINT64_MAX: never. */
u64 read_lease_renewal_ns(const struct raft *raft, const struct leadership *leadership);

/* The message to this peer is about to leave: asks for a promise, if the server is set to. */
void read_lease_ask(const struct raft *raft, const struct leadership *leadership,
                    struct progress *progress, u64 now_ns, struct append_request *request);

/* The peer has answered a message of this leadership. */
void read_lease_answered(struct progress *progress, const struct append_reply *reply);

/* Whether a read that came before now_ns needs no round, since a quorum has promised. Marks a round
 * as due when half of the time is over: it brings the next lease. */
bool read_lease_covers(const struct raft *raft, struct leadership *leadership, u64 now_ns);

/* The value of INFO's raft_read_lease. */
const char *read_lease_state(const struct raft *raft, const struct leadership *leadership,
                             u64 now_ns);

#endif
