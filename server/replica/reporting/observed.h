/* observed.h - what the status and the operator's log remember between two looks. No rule of Raft
 * reads it. Thread: the server's. */
#ifndef MAILRAFT_REPLICA_OBSERVED_H
#define MAILRAFT_REPLICA_OBSERVED_H

#include "common/report.h"
#include "server/rules/raft.h"

struct observed_member {
    server_id id;
    bool voter;
    u32 address_crc;
    u64 readmitted; /* index of its last readmission */
};

/* A follower that lacks entries, and since when it has been at this position. */
struct observed_progress {
    server_id id;
    u64 term;
    u64 match_index;
    u64 snapshot_bytes;
    u64 since_ns;
};

struct observed {
    u64 configuration; /* index of the one that the next three describe; 0: none yet */
    u32 level;
    u32 member_count;
    struct observed_member members[SERVERS_MAX];
    const char *refusal; /* the quota that the data exceeds, as a message; NULL: none */
    struct report_limit refusals;
    bool oversized;  /* the memory quota does not fit */
    u64 files_at_ns; /* when the next two are checked again */
    bool log_deleted;
    bool snapshot_deleted;
    member_set dead_voters; /* that have been logged in this configuration, by position */
    member_set held;        /* the same for learners whose vote would stop writes, */
    member_set lowering;    /* and for voters that lower the memory quota */
    struct observed_progress peers[SERVERS_MAX]; /* by position in the leadership */
};

/* The leader to report. Only a campaign clears raft->leader, so a server that cannot campaign would
 * name a dead leader indefinitely. */
static inline server_id observed_leader(const struct raft *raft)
{
    return raft->timeouts_skipped == 0 ? raft->leader : SERVER_NONE;
}

#endif
