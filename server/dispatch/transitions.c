/* transitions.c - the one place where the state changes.
 *
 * The handler, the timers and the flush all call dispatch_become, and continue afterwards. The data
 * of every state lives as long as the server, so this file ends the old state and resets the fields
 * of the new one by hand. */
#include "server/dispatch/dispatch.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/lead.h"
#include "server/replica/elections.h"
#include "server/rules/votes.h"

static void end_state(struct dispatch *dispatch, struct next_state next)
{
    struct server *server = dispatch->server;
    switch (server->state) {
    case RAFT_FOLLOWER:
        follow_end(server, next.state, dispatch->now_ns);
        return;
    case RAFT_CANDIDATE:
        if (next.state != RAFT_CANDIDATE)
            dispatch->election = (struct election){0};
        return;
    case RAFT_LEADER:
        lead_stop(server, &dispatch->lead);
        return;
    case RAFT_STOPPED:
        return;
    }
}

static void begin_state(struct dispatch *dispatch, struct next_state next)
{
    struct server *server = dispatch->server;
    switch (next.state) {
    case RAFT_FOLLOWER:
        dispatch->deadline_ns =
            elections_follower_timer_ns(server, next.deadline_ns, dispatch->now_ns);
        return;
    case RAFT_CANDIDATE: /* [Candidates 1, §5.2] */
        votes_begin_campaign(&server->raft, &dispatch->election, next.campaign, dispatch->now_ns,
                             &server->outbox);
        dispatch->election_begins = true;
        return;
    case RAFT_LEADER:
        lead_begin(server, &dispatch->lead, dispatch->now_ns);
        return;
    case RAFT_STOPPED:
        return;
    }
}

void dispatch_become(struct dispatch *dispatch, struct next_state next)
{
    if (!is_transition(next))
        return;
    end_state(dispatch, next);
    server_enter(dispatch->server, next.state, next.why);
    begin_state(dispatch, next);
}

bool dispatch_count_votes(struct dispatch *dispatch)
{
    const struct raft *raft = &dispatch->server->raft;
    const struct election *election = &dispatch->election;
    if (election_is_won(raft, election)) /* [Candidates 2, §5.2] */
        dispatch_become(dispatch, unless_log_is_full(raft, to_leader("a quorum voted for it")));
    else if (election_would_win(raft, election))
        dispatch_become(dispatch, to_candidate(CAMPAIGN_ELECTION, "a quorum would vote for it"));
    else if (election_is_lost(raft, election))
        dispatch_become(dispatch, to_follower("a quorum refused"));
    else
        return false;
    return true;
}
