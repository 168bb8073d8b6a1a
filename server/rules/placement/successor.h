/* successor.h - which server a leader transfers leadership to (transfer.h).
 *
 * A leader that has to go takes the best server that can lead at all. A leader that is merely
 * outranked (priority.h) is serving well, so it waits until a server of higher priority has been
 * healthy for a while, and reaches every member that the leader reaches (reach.h). Among equal
 * priorities, leadership never moves by itself.
 *
 * None of this is needed for safety. Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_SUCCESSOR_H
#define MAILRAFT_RULES_SUCCESSOR_H

#include "server/rules/replication.h"
#include "server/rules/transfer_result.h"

/* TRANSFER_BEGUN if that server could take over, or else why not. */
enum transfer_result successor_check(const struct raft *raft, const struct leadership *leadership,
                                     server_id id, u64 now_ns);

/* The best of the servers that pass successor_check, and whose syncs take at most `sync_ns_max`;
 * SERVER_NONE: there is none. In this order, the best one has the least backlog (backlog.h), keeps
 * up with the log, is healthy, is not stopping, is not known to miss a member, has the highest
 * priority, is the nearest, and has the longest log. */
server_id successor_choose(const struct raft *raft, const struct leadership *leadership,
                           u64 sync_ns_max, u64 now_ns);

/* How long the syncs of a quorum take, as its members have reported. */
u64 successor_quorum_sync_ns(const struct raft *raft, const struct leadership *leadership);

/* Call when a transfer begins that no fault of this leader has caused. Tells the members at once,
 * so that they do not count this term as a failure (priority.h). */
void successor_announce(struct raft *raft, struct leadership *leadership);

/* Why a member that outranks the leader does not lead. X(NAME, word in INFO). */
#define OBSTACLES(X)            \
    X(NONE, "none")             \
    X(LEARNER, "learner")       \
    X(DOWN, "down")             \
    X(STOPPING, "stopping")     \
    X(IDENTITY, "identity")     \
    X(DIVERGED, "diverged")     \
    X(UNHEALTHY, "unhealthy")   \
    X(FULL, "full")             \
    X(SNAPSHOT, "snapshot")     \
    X(LAGS, "lags")             \
    X(MEMBERSHIP, "membership") \
    X(LINK, "link")             \
    X(SLOW_DISK, "slow-disk")   \
    X(EXPIRY, "expiry")         \
    X(WAITING, "waiting")       \
    X(BACKOFF, "backoff")

enum obstacle {
#define X(name, word) OBSTACLE_##name,
    OBSTACLES(X)
#undef X
};

const char *obstacle_word(enum obstacle obstacle);

struct preference {
    enum obstacle obstacle;
    server_id unreached; /* OBSTACLE_LINK: a member that it cannot reach */
    u64 wait_ns;         /* OBSTACLE_WAITING and OBSTACLE_BACKOFF: the time that is left */
};

/* Whether the peer is a member with a higher priority than this leader's. */
bool successor_outranks(const struct raft *raft, const struct progress *progress);
/* For such a peer. */
struct preference successor_preference(const struct raft *raft, const struct leadership *leadership,
                                       const struct progress *progress, u64 now_ns);

/* The server that should lead now because of its priority; SERVER_NONE: this one. Call it with
 * every pile, because it also tracks for how long each peer has been healthy. */
server_id successor_preferred(const struct raft *raft, struct leadership *leadership, u64 now_ns);

#endif
