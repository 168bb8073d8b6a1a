/* tolerance.c - see tolerance.h. */
#include "server/replica/reporting/tolerance.h"

#include "server/rules/identity/trust.h"

bool tolerance_is_voting(const struct raft *raft)
{
    if (!configuration_keeps_vote(&raft->configuration, raft->self))
        return false;
    /* The session is registered after the start, so having applied it proves catching up. */
    bool caught_up = raft->configuration.feature >= FEATURE_SESSIONS
                         ? raft_own_session(raft) != 0
                         : raft->last_applied >= raft->heard_commit_index;
    return caught_up && raft_may_campaign(raft);
}

static bool needs_snapshot(const struct raft *raft, const struct progress *peer)
{
    return peer->mode == PROGRESS_SNAPSHOT ||
           (peer->mode == PROGRESS_PROBE && peer->match_index < raft->log.base.index);
}

static bool acknowledges(const struct raft *raft, const struct progress *peer, u64 now_ns)
{
    if (peer->id == raft->self)
        return !raft_is_full(raft);
    return peer->match_index != 0 && !needs_snapshot(raft, peer) && !peer->full &&
           !peer->repairing && !progress_is_absent(raft, peer, now_ns) &&
           trust_counts(raft, peer->id);
}

u32 tolerance_of_cluster(const struct raft *raft, const struct leadership *leadership, u64 now_ns)
{
    u32 voters = 0;
    u32 healthy = 0;
    if (raft->configuration.joint != 0)
        return 0; /* a lower bound, until one set of voters is in force again */
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *peer = &leadership->peers[position];
        if (!configuration_is_voter(&raft->configuration, peer->id))
            continue;
        voters++;
        healthy += acknowledges(raft, peer, now_ns);
    }
    u32 quorum = voters / 2 + 1;
    return healthy > quorum ? healthy - quorum : 0;
}
