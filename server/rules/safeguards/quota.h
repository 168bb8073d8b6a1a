/* quota.h - the leader turns the voters' capacities into a logged quota (common/quota.h).
 *
 * The memory quota falls as soon as one voter reports less. It rises only when every voter has
 * reported to this leader, because a voter that is down must still fit the state when it returns.
 * The disk quota is what a live quorum can carry: a full minority must not stop the cluster.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_QUOTA_H
#define MAILRAFT_RULES_QUOTA_H

#include "server/rules/replication.h"

/* Whether quota_settle would append an entry. */
bool quota_is_due(const struct raft *raft, const struct leadership *leadership);

/* Appends an ENTRY_QUOTA if the logged quota is out of date. Returns its index, or 0. */
u64 quota_settle(struct raft *raft, struct leadership *leadership);

#endif
