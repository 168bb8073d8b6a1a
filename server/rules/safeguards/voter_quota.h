/* voter_quota.h - what one member's vote does to the cluster's quotas (quota.h).
 *
 * The quotas follow the voters' capacities, so a vote for a small server can stop all writes. These
 * functions predict that from the reported capacities. They append nothing.
 *
 * `leadership` is NULL on a follower, which knows only its own capacity and the logged quota.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_VOTER_QUOTA_H
#define MAILRAFT_RULES_VOTER_QUOTA_H

#include "server/rules/replication.h"

/* All zeros: no quota falls. */
struct quota_drop {
    const char *quota; /* "memory" or "disk" */
    u64 from_bytes;    /* 0: unlimited */
    u64 to_bytes;
    bool below_data; /* the stored data exceeds `to_bytes` */
};

/* How far the member at `position` lowers a quota when the voters change from `before` to `after`.
 * Differences between measurements that the leader would not log are ignored. */
struct quota_drop voter_quota_drop(const struct raft *raft, const struct leadership *leadership,
                                   u32 position, member_set before, member_set after);

/* The voter whose memory or maxmemory sets the memory quota; SERVER_NONE if no voter does. */
server_id voter_quota_smallest(const struct raft *raft, const struct leadership *leadership);

#endif
