/* supply.h - notices that a leader does not deliver what a follower needs from the leader's disk.
 *
 * Such a follower still answers heartbeats, so nothing else would replace the leader. The rule
 * measures the wait, and so covers every cause: a read that fails or hangs, or a corrupt snapshot
 * that cannot be replaced. The leader then transfers leadership (transfer.h).
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_SUPPLY_H
#define MAILRAFT_RULES_SUPPLY_H

#include "server/rules/replication.h"

/* Ends the waits of peers that are absent, or that need nothing from the disk any more. */
void supply_settle(const struct raft *raft, struct leadership *leadership);

/* Whether no entry can commit without the peers that this leader fails to supply. */
bool supply_blocks_commit(const struct raft *raft, const struct leadership *leadership);

/* Whether another server should lead. A starved peer is a reason if commits need it, or if it has
 * rejected a snapshot that this server cannot replace. Other shortages tend to pass. */
bool supply_has_failed(const struct raft *raft, const struct leadership *leadership);

#endif
