/* read_quorum.h - confirms a follower's reads without a round (thesis §6.4).
 *
 * A read needs a quorum whose members were in the leader's term after the read arrived.
 *
 * A follower's request for a read index is such evidence for its sender, because the reads that it
 * covers arrived before it was sent. A delay or a duplicate does not change that. It is no evidence
 * for any other read, so it never counts for a round or a lease.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_READ_QUORUM_H
#define MAILRAFT_RULES_READ_QUORUM_H

#include "server/rules/replication.h"

/* Whether this request for a read index needs no round. `sender` is its sender's progress. */
bool read_quorum_confirms(const struct raft *raft, const struct progress *sender,
                          const struct message *request);

#endif
