/* timers.c - the election timer and the leader's check for a majority.
 *
 * A timer is a deadline that the handler moves and this file reads, on the server thread. */
#include "server/dispatch/dispatch.h"
#include "server/replica/commands/hold.h"
#include "server/replica/elections.h"
#include "server/replica/long_work.h"
#include "server/replica/round.h"

/* The thread that applied a long entry may be the one that reads the leader's heartbeats. */
static bool may_campaign(const struct server *server, u64 now_ns)
{
    return raft_may_campaign(&server->raft) && !long_work_is_recent(server, now_ns);
}

void dispatch_timers(struct dispatch *dispatch, u64 heard_ns)
{
    struct server *server = dispatch->server;
    const struct raft *raft = &server->raft;
    u64 *deadline_ns = &dispatch->deadline_ns;
    u64 now_ns = dispatch->now_ns;
    switch (server->state) {
    case RAFT_FOLLOWER: /* [Followers 2, §5.2] */
        (void)hold_expire(server, heard_ns);
        if (elections_time_is_up(server, may_campaign(server, now_ns), deadline_ns, heard_ns,
                                 now_ns))
            dispatch_become(dispatch, to_candidate(CAMPAIGN_PRE_VOTE, timeout_reason(raft)));
        return;
    case RAFT_CANDIDATE: /* [Candidates 4, §5.2] */
        (void)hold_expire(server, heard_ns);
        if (elections_time_is_up(server, true, deadline_ns, heard_ns, now_ns))
            dispatch_become(dispatch, to_candidate(CAMPAIGN_PRE_VOTE, "the election timed out"));
        return;
    case RAFT_LEADER: /* thesis §6.2. Heartbeats leave with the flush that follows. */
        if (heard_ns >= leadership_quorum_until_ns(raft, &dispatch->lead.leadership))
            dispatch_become(dispatch, to_follower("no contact with a quorum"));
        return;
    case RAFT_STOPPED:
        return;
    }
}

u64 dispatch_next_deadline_ns(struct dispatch *dispatch)
{
    const struct server *server = dispatch->server;
    if (server->state == RAFT_STOPPED || server_has_work_left(server))
        return 0;
    struct role role = dispatch_role(dispatch);
    return server_wake_ns(server, &role);
}
