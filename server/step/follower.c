/* follower.c - "Followers" in Figure 2 (§5.2), as a function of one event.
 *
 * A message is of the current term here, because step.c has checked that. */
#include "server/step/inside.h"

static void reset_timer(struct step *step)
{
    step->deadline_ns = election_timeout_ns(step->raft, &step->rng, step->now_ns);
}

static void append_entries_req(struct step *step, const struct message *request)
{
    struct message reply;
    const char *why;
    if (!append_entries(step->raft, request, step->room.bytes, step->now_ns, &reply, &why)) {
        step_halt(step, request->from, why);
        return;
    }
    outbox_put(&step->outbox, &reply);
    reset_timer(step);
}

static void install_snapshot_req(struct step *step, const struct message *request)
{
    struct message reply;
    enum install_verdict verdict;
    const char *why;
    if (!install_receive_chunk(step->raft, request, step->room.piece_bytes, step->room.no_space,
                               step->now_ns, &reply, &verdict, &why)) {
        step_halt(step, request->from, why);
        return;
    }
    if (verdict == INSTALL_TAKE) {
        step->room.piece_bytes -= message_payload_size(request);
        step_do(step, DO_TAKE_PIECE)->as.piece = request;
    }
    outbox_put(&step->outbox, &reply);
    reset_timer(step);
}

/* [Followers 1, §5.2] Respond to RPCs from candidates and leaders. */
void follower_step(struct step *step, const struct step_event *event)
{
    switch ((int)event->kind) {
    case ON_APPEND_ENTRIES_REQ: /* [AppendEntries 2-5, §5.3] */
        append_entries_req(step, event->as.message);
        return;
    case ON_INSTALL_SNAPSHOT_REQ: /* §7 */
        install_snapshot_req(step, event->as.message);
        return;
    case ON_VOTE_REQ: /* [RequestVote 2, §5.2, §5.4] */
        if (step_answer_vote(step, event->as.message))
            reset_timer(step);
        return;
    case ON_TIMEOUT: /* [Followers 2, §5.2] */
        if (step->now_ns < step->deadline_ns)
            return;
        if (raft_may_campaign(step->raft)) {
            step_become(step, to_candidate(CAMPAIGN_PRE_VOTE, timeout_reason(step->raft)));
            return;
        }
        step->raft->timeouts_skipped++;
        reset_timer(step);
        return;
    case ON_APPEND: /* only a leader appends: the answer is index 0 */
        (void)step_do(step, DO_ANSWER);
        return;
    default: /* a late result of what an earlier state began */
        return;
    }
}
