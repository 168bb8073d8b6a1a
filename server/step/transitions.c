/* transitions.c - what ends with a state, and what begins with one. */
#include "server/rules/votes.h"
#include "server/step/inside.h"

static void tell_transition(struct step *step, const char *why)
{
    step_do(step, DO_TRANSITION)->as.words = (struct step_words){.state = step->state, .why = why};
}

bool step_hears_leader(const struct step *step)
{
    if (step->state == RAFT_LEADER)
        return leadership_has_quorum(step->raft, step->leadership, step->now_ns);
    return raft_hears_leader(step->raft, step->now_ns);
}

static void set_timer(struct step *step, u64 deadline_ns)
{
    step->deadline_ns = deadline_ns;
    step_do(step, DO_TELL_ELECTION)->as.news =
        (struct election_news){.kind = NEWS_TIMEOUT, .timeout_ns = deadline_ns - step->now_ns};
}

static void set_candidate_timer(struct step *step)
{
    set_timer(step, election_candidate_deadline_ns(step->raft, &step->rng, step->now_ns));
}

static void begin_state(struct step *step, bool skip_pre_vote)
{
    struct raft *raft = step->raft;
    switch (step->state) {
    case RAFT_FOLLOWER:
        set_timer(step, election_follower_deadline_ns(raft, &step->rng, step->now_ns));
        return;
    case RAFT_CANDIDATE:
        votes_begin_campaign(raft, &step->election, skip_pre_vote, step->now_ns, &step->outbox);
        set_candidate_timer(step);
        step_judge(step);
        return;
    case RAFT_LEADER:
        transfer_init(step->transfer);
        leadership_begin(raft, step->leadership, step->now_ns);
        return;
    case RAFT_STOPPED:
        return;
    }
}

static void change(struct step *step, enum raft_state state, bool skip_pre_vote, const char *why)
{
    if (step->state == RAFT_LEADER) {
        step->raft->leader = SERVER_NONE;
        step->raft->leader_heard_ns = 0;
    }
    step->state = state;
    tell_transition(step, why);
    begin_state(step, skip_pre_vote);
}

void step_become(struct step *step, enum raft_state state, const char *why)
{
    change(step, state, false, why);
}

void step_campaign(struct step *step, bool skip_pre_vote, const char *why)
{
    if (step->state == RAFT_CANDIDATE || raft_may_campaign(step->raft))
        change(step, RAFT_CANDIDATE, skip_pre_vote, why);
}

void step_halt(struct step *step, server_id peer, const char *why)
{
    step_do(step, DO_HALT)->as.words = (struct step_words){.peer = peer, .why = why};
    step_become(step, RAFT_STOPPED, why);
}

void step_judge(struct step *step)
{
    const struct raft *raft = step->raft;
    struct election *election = &step->election;
    /* Its own vote counts when it is on the disk, as anybody's does; and votes of this term count
     * also when they come after a new pre-vote was begun. */
    if (!raft->metadata_unsaved && election_is_won(raft)) {
        if (raft->room_bytes < ROOM_TO_LEAD) /* a leader must append an entry at once */
            step_become(step, RAFT_FOLLOWER, "its log is full");
        else
            step_become(step, RAFT_LEADER, "a quorum voted for it");
        return;
    }
    if (election_would_win(raft, election)) {
        tell_transition(step, "a quorum would vote for it");
        votes_begin_election(step->raft, election, &step->outbox);
        set_candidate_timer(step);
    }
    if (election_is_lost(raft, election))
        step_become(step, RAFT_FOLLOWER, "a quorum refused");
}
