/* leader.c - "Leaders" in Figure 2 (§5.3, §5.4), as a function of one event.
 *
 * After every event, step_commit in speak.c advances the commit index. */
#include "server/rules/replicate.h"
#include "server/rules/term.h"
#include "server/step/inside.h"

static void replicate_all(struct step *step)
{
    struct fetch_orders orders;
    (void)serve_settle(step->raft, step->leadership, step->transfer, step->now_ns);
    replicate_to_peers(step->raft, step->leadership, step->now_ns, &step->outbox, &orders);
    step_speak_early(step);
    for (u32 i = 0; i < orders.count; i++)
        step_do(step, DO_FETCH)->as.read = orders.items[i];
}

void leader_step(struct step *step, const struct step_event *event)
{
    struct raft *raft = step->raft;
    struct leadership *leadership = step->leadership;
    struct meeting meeting;
    switch ((int)event->kind) {
    case ON_APPEND: /* [Leaders 2, §5.3] append the command to the log */
        step_do(step, DO_ANSWER)->as.answer =
            serve_client(raft, leadership, step->transfer, event->as.request, step->now_ns);
        return;
    case ON_BATCH_END: /* [Leaders 1, §5.2] [Leaders 3, §5.3] send heartbeats and entries */
        if (step->transfer->over)
            step_become(step, to_follower("it has no vote any more"));
        else
            replicate_all(step);
        return;
    case ON_APPEND_ENTRIES_RESP: /* [Leaders 3, §5.3] update nextIndex and matchIndex */
        meeting = replicate_take_reply(raft, leadership, event->as.message, step->now_ns);
        step_recognise(step, event->as.message->from, &meeting);
        return;
    case ON_VOTE_REQ: /* [RequestVote 2, §5.2] it has voted for itself */
        term_refuse(raft, event->as.message, &step->outbox);
        return;
    case ON_APPEND_ENTRIES_REQ: /* Election Safety (Figure 3) rules this out */
    case ON_INSTALL_SNAPSHOT_REQ:
        step_halt(step, event->as.message->from, "a second leader of the same term");
        return;
    case ON_TIMEOUT: /* thesis §6.2 */
        if (step->now_ns >= leadership_quorum_until_ns(raft, leadership))
            step_become(step, to_follower("no contact with a quorum"));
        return;
    default: /* a late result of what an earlier state began */
        return;
    }
}
