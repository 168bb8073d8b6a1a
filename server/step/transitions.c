/* transitions.c - the one place where the state changes.
 *
 * The data of every state lives in struct step, so this file resets it by hand. */
#include "server/rules/votes.h"
#include "server/step/inside.h"

static void set_timer(struct step *step, u64 deadline_ns)
{
    step->deadline_ns = deadline_ns;
    step_do(step, DO_TELL_ELECTION)->as.news =
        (struct election_news){.kind = NEWS_TIMEOUT, .timeout_ns = deadline_ns - step->now_ns};
}

static void begin_state(struct step *step, struct next_state next)
{
    struct raft *raft = step->raft;
    u64 first_ns;
    switch (next.state) {
    case RAFT_FOLLOWER:
        first_ns = election_first_deadline_ns(raft, &step->rng, next.deadline_ns, step->now_ns);
        if (first_ns != next.deadline_ns)
            set_timer(step, first_ns);
        return;
    case RAFT_CANDIDATE: /* [Candidates 1, §5.2] */
        votes_begin_campaign(raft, &step->election, next.campaign, step->now_ns, &step->outbox);
        set_timer(step, election_candidate_deadline_ns(raft, &step->rng, step->now_ns));
        step_judge(step); /* a sole voter needs no reply */
        return;
    case RAFT_LEADER:
        transfer_init(step->transfer);
        leadership_begin(raft, step->leadership, step->now_ns);
        return;
    case RAFT_STOPPED:
        return;
    }
}

void step_become(struct step *step, struct next_state next)
{
    if (!is_transition(next))
        return;
    if (next.state != RAFT_CANDIDATE)
        step->election = (struct election){0};
    if (step->state == RAFT_LEADER) {
        step->raft->leader = SERVER_NONE;
        step->raft->leader_heard_ns = 0;
    }
    step->state = next.state;
    step_do(step, DO_TRANSITION)->as.words =
        (struct step_words){.state = next.state, .why = next.why};
    begin_state(step, next);
}

void step_halt(struct step *step, server_id peer, const char *why)
{
    step_do(step, DO_HALT)->as.words = (struct step_words){.peer = peer, .why = why};
    step_become(step, to_stopped(why));
}

void step_judge(struct step *step)
{
    const struct raft *raft = step->raft;
    const struct election *election = &step->election;
    /* [Candidates 2, §5.2] Its own vote counts only once it is on disk. */
    if (!raft->metadata_unsaved && election_is_won(raft, election))
        step_become(step, unless_log_is_full(raft, to_leader("a quorum voted for it")));
    else if (election_would_win(raft, election))
        step_become(step, to_candidate(CAMPAIGN_ELECTION, "a quorum would vote for it"));
    else if (election_is_lost(raft, election))
        step_become(step, to_follower("a quorum refused"));
}
