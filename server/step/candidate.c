/* candidate.c - what a candidate does with each event (§5.2: "Candidates" under Figure 2's Rules
 * for Servers).
 *
 * Trusted: no leader is known. In the first phase, the pre-vote, nothing has changed yet: the term
 * and the vote are those of before. In the second this server has voted for itself. */
#include "server/rules/peer_identity.h"
#include "server/rules/term.h"
#include "server/rules/votes.h"
#include "server/step/inside.h"

static void vote_resp(struct step *step, const struct message *reply)
{
    struct meeting meeting = identity_take_vote(step->raft, reply);
    struct election_news news;
    step_recognise(step, reply->from, &meeting);
    if (votes_count(step->raft, &step->election, reply, &news))
        step_do(step, DO_TELL_ELECTION)->as.news = news;
    step_judge(step);
}

void candidate_step(struct step *step, const struct step_event *event)
{
    switch (event->kind) {
    case ON_TIMEOUT:
        if (step->now_ns < step->deadline_ns)
            return;
        RULE("[Candidates 4, §5.2]");
        step_campaign(step, false, "the election timed out");
        return;
    case ON_APPEND_ENTRIES_REQ:
    case ON_INSTALL_SNAPSHOT_REQ:
        RULE("[Candidates 3, §5.2]");
        step_become(step, RAFT_FOLLOWER, "there is a leader");
        follower_step(step, event);
        return;
    case ON_VOTE_REQ:
    case ON_PRE_VOTE_REQ: /* it hears no leader; its vote of this term it has given to itself */
        (void)step_answer_vote(step, event->as.message);
        return;
    case ON_VOTE_RESP:
    case ON_PRE_VOTE_RESP:
        vote_resp(step, event->as.message);
        return;
    case ON_PERSISTED: /* its own vote, perhaps */
        step_judge(step);
        return;
    case ON_FORWARD_REQ: /* only a leader takes it; nothing was executed */
        term_refuse(step->raft, event->as.message, &step->outbox);
        return;
    case ON_CAMPAIGN:
        step_campaign(step, event->as.campaign.skip_pre_vote, event->as.campaign.why);
        return;
    case ON_CONNECTED:
        votes_request_again(step->raft, &step->election, event->as.peer, &step->outbox);
        return;
    case ON_SETTINGS: /* a shorter election timeout holds at once */
        step->deadline_ns =
            u64_min(step->deadline_ns, election_timeout_ns(step->raft, &step->rng, step->now_ns));
        return;
    case ON_APPEND: /* only a leader answers: the answer is 0 */
    case ON_READ:
    case ON_TRANSFER:
    case ON_READMIT:
    case ON_CHANGE_MEMBERS:
        (void)step_do(step, DO_ANSWER);
        return;
    case ON_APPEND_ENTRIES_RESP: /* this server's leadership is over */
    case ON_INSTALL_SNAPSHOT_RESP:
    case ON_ENTRIES_READ:
    case ON_PIECE_READ:
    case ON_FORWARD_RESP:    /* nobody waits for it any more */
    case ON_TIMEOUT_NOW:     /* it is a candidate already */
    case ON_CONNECTION_LOST: /* it has no leader to lose */
    case ON_UNRECOGNISED:    /* alike in all states: alike.c */
    case ON_MET:
    case ON_WRITING:
    case ON_SNAPSHOT_TAKEN:
    case ON_SNAPSHOT_RECEIVED:
    case ON_SNAPSHOT_LOST:
    case ON_ROOM:
    case ON_BATCH_END:
    case ON_STOP:
        return;
    }
}
