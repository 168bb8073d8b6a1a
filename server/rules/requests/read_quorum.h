/* read_quorum.h - confirms reads with fewer messages than a full round (thesis §6.4).
 *
 * A read needs a quorum whose members were in the leader's term after the read arrived.
 *
 * A follower's request for a read index is such evidence for its sender, because the reads that it
 * covers arrived before it was sent. A delay or a duplicate does not change that. It is no evidence
 * for any other read, so it never counts for a round or a lease.
 *
 * When rounds follow each other closely, only the fastest quorum gets each one at once. The other
 * peers are *spares*. They get the newest round READ_SPARE_INTERVAL_NS after their previous
 * message, which limits the delay that a stalled member of that quorum can cause.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_READ_QUORUM_H
#define MAILRAFT_RULES_READ_QUORUM_H

#include "server/rules/replication.h"

#define READ_SPARE_INTERVAL_NS NS_PER_MS

/* Whether this request for a read index needs no round. `sender` is its sender's progress. */
bool read_quorum_confirms(const struct raft *raft, const struct progress *sender,
                          const struct message *request);

/* Chooses the spares for the next round. The current round must be confirmed. */
void read_quorum_choose_spares(const struct raft *raft, struct leadership *leadership);

#endif
