/* flush.c - the end of a batch of messages: send, persist, commit and apply, in any state. */
#include "server/replica/flush.h"

#include "common/clock.h"
#include "server/dispatch/dispatch.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/lead.h"
#include "server/replica/elections.h"

/* Stages the messages that a state sends on its own initiative. */
static void stage(struct dispatch *dispatch)
{
    struct server *server = dispatch->server;
    if (server->state == RAFT_FOLLOWER)
        follow_forward(server, dispatch->now_ns);
    if (server->state != RAFT_LEADER)
        return;
    lead_hand_over(server, &dispatch->lead, dispatch->now_ns);
    if (dispatch->lead.transfer.over)
        dispatch_become(dispatch, to_follower("it has no vote any more"));
    else /* [Leaders 1, §5.2] [Leaders 3, §5.3] */
        lead_replicate(server, &dispatch->lead, dispatch->now_ns);
}

/* Acts on what the flush has persisted and applied. Returns whether another flush is needed. */
static bool follow_up(struct dispatch *dispatch)
{
    struct server *server = dispatch->server;
    switch (server->state) {
    case RAFT_FOLLOWER:
        if (!follow_finish_takeover(server, dispatch->now_ns))
            return false;
        dispatch_become(dispatch, LEADERSHIP_RECEIVED);
        return true;
    case RAFT_CANDIDATE: /* its own vote counts only once it is on disk */
        return dispatch_count_votes(dispatch);
    case RAFT_LEADER:
        return lead_must_hand_over(server, &dispatch->lead, dispatch->now_ns);
    case RAFT_STOPPED:
        return false;
    }
    UNREACHABLE();
}

void dispatch_flush(struct dispatch *dispatch)
{
    struct server *server = dispatch->server;
    do {
        stage(dispatch);
        /* [Leaders 4, §5.3, §5.4.2] [All Servers 1, §5.3] */
        if (!server_flush(server, server->state == RAFT_LEADER ? &dispatch->lead : NULL))
            dispatch_become(dispatch, DISK_FAILED);
        /* [Candidates 1, §5.2] Reset the election timer, now that the requests have left. */
        if (dispatch->election_begins)
            dispatch->deadline_ns = elections_candidate_timer_ns(server, clock_monotonic_ns());
        dispatch->election_begins = false;
    } while (follow_up(dispatch));
    if (server->state == RAFT_LEADER)
        lead_begin_pile(server, &dispatch->lead);
}
