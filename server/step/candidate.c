/* candidate.c - "Candidates" in Figure 2 (§5.2), as a function of one event.
 *
 * transitions.c begins each pre-vote and election, and decides its outcome. */
#include "server/rules/identity/peer_identity.h"
#include "server/rules/votes.h"
#include "server/step/inside.h"

static void vote_resp(struct step *step, const struct message *reply)
{
    struct election_news news;
    if (votes_count(step->raft, &step->election, reply, &news))
        step_do(step, DO_TELL_ELECTION)->as.news = news;
    step_judge(step);
}

void candidate_step(struct step *step, const struct step_event *event)
{
    switch ((int)event->kind) {
    case ON_VOTE_RESP: /* [Candidates 2, §5.2] */
    case ON_PRE_VOTE_RESP:
        vote_resp(step, event->as.message);
        return;
    case ON_PERSISTED: /* its own vote may now be on disk */
        step_judge(step);
        return;
    case ON_APPEND_ENTRIES_REQ:
    case ON_INSTALL_SNAPSHOT_REQ:
        RULE("[Candidates 3, §5.2]");
        step_become(step, to_follower("there is a leader"));
        follower_step(step, event);
        return;
    case ON_VOTE_REQ: /* [RequestVote 2, §5.2, §5.4] */
        (void)step_answer_vote(step, event->as.message);
        return;
    case ON_TIMEOUT:
        if (step->now_ns < step->deadline_ns)
            return;
        RULE("[Candidates 4, §5.2]");
        step_become(step, to_candidate(CAMPAIGN_PRE_VOTE, "the election timed out"));
        return;
    case ON_APPEND: /* only a leader appends: the answer is index 0 */
        (void)step_do(step, DO_ANSWER);
        return;
    default: /* a late result of what an earlier state began */
        return;
    }
}
