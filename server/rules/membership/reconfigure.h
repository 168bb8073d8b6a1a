/* reconfigure.h - how a leader puts another configuration into the log, whatever the reason: who
 * the servers are (identities.h), or who is a member (membership.h).
 *
 * The leader uses what it has appended at once (§6), and its peers follow.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_RECONFIGURE_H
#define MAILRAFT_RULES_RECONFIGURE_H

#include "server/rules/replication.h"

/* [Changes 1, §6] Whether a configuration may follow now: the newest one is committed, and so is an
 * entry of the leader's own term. Without the second, two leaders could each change one server
 * beside a configuration that the other does not know, and their quorums need not meet (the mistake
 * in single-server changes that was found in 2015). The log must not be full. */
bool reconfigure_may(const struct raft *raft, const struct leadership *leadership);

/* Whether the log is full and no further segment can be created. */
bool reconfigure_lacks_disk(const struct raft *raft);

/* Appends the configuration, or another feature level; returns the entry's index. */
u64 reconfigure(struct raft *raft, struct leadership *leadership,
                const struct configuration *configuration);
u64 reconfigure_feature(struct raft *raft, struct leadership *leadership, u32 level);

#endif
