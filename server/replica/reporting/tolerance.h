/* tolerance.h - which servers can stand in for a failed one. Thread: the server's. */
#ifndef MAILRAFT_REPLICA_TOLERANCE_H
#define MAILRAFT_REPLICA_TOLERANCE_H

#include "server/rules/replication.h"

/* Whether this server is a voter whose vote counts, and has caught up since it started. */
bool tolerance_is_voting(const struct raft *raft);

/* How many more voters can fail before the leader loses its quorum. */
u32 tolerance_of_cluster(const struct raft *raft, const struct leadership *leadership, u64 now_ns);

#endif
