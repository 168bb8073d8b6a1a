/* identities.h - what a leader writes into the log about who the servers are: the feature level,
 * the cluster's incarnation, the directory of each member (configuration.h), and the session of
 * each member's start (sessions.h).
 *
 * None of these entries changes who the members are, nor what a quorum of them is. One at a time:
 * the next is appended when the one before it, and an entry of the leader's own term, are
 * committed.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_IDENTITIES_H
#define MAILRAFT_RULES_IDENTITIES_H

#include "server/rules/transfer.h"

/* Appends what is to be said now, and returns its index; 0: nothing is. To be called by a leader
 * that appends (not while it hands over), with every pile: it costs nothing when all is said. */
u64 identities_settle(struct raft *raft, struct leadership *leadership);

/* The same for sessions (sessions.h): registers a member's start that is connected and has none.
 * One at a time, and only when all that was registered before is applied here. */
u64 identities_register(struct raft *raft, struct leadership *leadership);
/* Whether it would do so now. */
bool identities_must_register(const struct raft *raft, const struct leadership *leadership);

#endif
