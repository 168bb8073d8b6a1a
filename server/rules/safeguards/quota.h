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

/* A measured quota is logged again once it has moved by more than 1/QUOTA_DRIFT_DIVISOR. */
enum { QUOTA_DRIFT_DIVISOR = 16 };
bool quota_has_drifted(u64 logged, u64 wanted);

/* Lowers the memory limits in `quota` to those of a voter. `capacity` is NULL if the voter has not
 * reported: the logged quota then stands in for it. */
void quota_tighten(struct quota *quota, const struct raft *raft, const struct capacity *capacity);

/* The largest state that a member's disk counts for. UINT64_MAX: any; 0: the member is absent. */
u64 quota_disk_of(const struct raft *raft, const struct leadership *leadership, u32 position);

/* Whether quota_settle would append an entry. */
bool quota_is_due(const struct raft *raft, const struct leadership *leadership);

/* Appends an ENTRY_QUOTA if the logged quota is out of date. Returns its index, or 0. */
u64 quota_settle(struct raft *raft, struct leadership *leadership);

#endif
