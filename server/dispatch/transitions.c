/* transitions.c - the one place where a server's state changes.
 *
 * It is called from the handler (a newer term, a leader's AppendEntries, an order), from the timers
 * and from the counting of votes. Whoever calls must know what the state that ends leaves behind:
 * that is why all of it is ended here, and all of the next one begun. */
#include "server/dispatch/dispatch.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/lead.h"
#include "server/replica/elections.h"
#include "server/replica/replica.h"
#include "server/rules/votes.h"

static void end_state(struct dispatch *dispatch, enum raft_state next)
{
    struct server *server = dispatch->server;
    switch (server->state) {
    case RAFT_FOLLOWER:
        follow_end(server, &server->forwarding, next, dispatch->now_ns);
        return;
    case RAFT_LEADER:
        lead_stop(server, &dispatch->lead);
        return;
    case RAFT_CANDIDATE: /* the votes are reset when the next election begins */
    case RAFT_STOPPED:
        return;
    }
}

static void change(struct dispatch *dispatch, enum raft_state state, bool skip_pre_vote,
                   const char *why)
{
    struct server *server = dispatch->server;
    end_state(dispatch, state);
    server_enter(server, state, why);
    switch (state) {
    case RAFT_FOLLOWER:
        dispatch->deadline_ns = elections_follower_timer_ns(server, dispatch->now_ns);
        return;
    case RAFT_CANDIDATE:
        votes_begin_campaign(&server->raft, &dispatch->election, skip_pre_vote, dispatch->now_ns,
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

void dispatch_become(struct dispatch *dispatch, enum raft_state state, const char *why)
{
    change(dispatch, state, false, why);
}

void dispatch_campaign(struct dispatch *dispatch, bool skip_pre_vote, const char *why)
{
    change(dispatch, RAFT_CANDIDATE, skip_pre_vote, why);
}

bool dispatch_count_votes(struct dispatch *dispatch)
{
    struct server *server = dispatch->server;
    struct election *election = &dispatch->election;
    if (election_is_won(&server->raft)) {
        if (server->raft.room_bytes < ROOM_TO_LEAD) /* a leader must append an entry at once */
            dispatch_become(dispatch, RAFT_FOLLOWER, "its log is full");
        else
            dispatch_become(dispatch, RAFT_LEADER, "a quorum voted for it");
        return true;
    }
    if (election_would_win(&server->raft, election)) {
        server_enter(server, RAFT_CANDIDATE, "a quorum would vote for it");
        votes_begin_election(&server->raft, election, &server->outbox);
        dispatch->election_begins = true;
        return true;
    }
    if (!election_is_lost(&server->raft, election))
        return false;
    dispatch_become(dispatch, RAFT_FOLLOWER, "a quorum refused");
    return true;
}
