/* follower.c - what a follower does with each event (§5.2: "Followers" under Figure 2's Rules for
 * Servers).
 *
 * Trusted: raft->leader, once it is set, is the leader of current_term. A message is of the current
 * term here: step.c has looked at that. */
#include "server/rules/term.h"
#include "server/step/inside.h"

/* [Followers 2, §5.2] */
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

static void timeout(struct step *step)
{
    if (step->now_ns < step->deadline_ns)
        return;
    if (raft_may_campaign(step->raft))
        step_campaign(step, false,
                      step->raft->leader_gone_ns != 0 ? "the leader's connection ended"
                                                      : "no leader was heard");
    else
        reset_timer(step);
}

/* A shorter timeout than the one that goes on holds at once. */
static void shorten_timer(struct step *step, u64 deadline_ns)
{
    step->deadline_ns = u64_min(step->deadline_ns, deadline_ns);
}

static void connection_lost(struct step *step, server_id peer)
{
    if (peer != step->raft->leader)
        return;
    election_leader_gone(step->raft, step->now_ns);
    shorten_timer(step, election_follower_deadline_ns(step->raft, &step->rng, step->now_ns));
}

/* Leadership is handed over (thesis §3.10). */
static void timeout_now(struct step *step, const struct message *order)
{
    const struct raft *raft = step->raft;
    if ((raft->leader == SERVER_NONE || order->from == raft->leader) && raft_may_campaign(raft))
        (void)step_do(step, DO_TAKE_OVER);
}

void follower_step(struct step *step, const struct step_event *event)
{
    switch (event->kind) {
    case ON_TIMEOUT:
        timeout(step);
        return;
    case ON_APPEND_ENTRIES_REQ:
        append_entries_req(step, event->as.message);
        return;
    case ON_INSTALL_SNAPSHOT_REQ:
        install_snapshot_req(step, event->as.message);
        return;
    case ON_VOTE_REQ:
    case ON_PRE_VOTE_REQ: /* whoever got the vote gets the time to win, too */
        if (step_answer_vote(step, event->as.message))
            reset_timer(step);
        return;
    case ON_FORWARD_REQ: /* only a leader takes it; nothing was executed */
        term_refuse(step->raft, event->as.message, &step->outbox);
        return;
    case ON_FORWARD_RESP:
        step_do(step, DO_ACCEPT)->as.accepted = event->as.message;
        return;
    case ON_TIMEOUT_NOW:
        timeout_now(step, event->as.message);
        return;
    case ON_CAMPAIGN:
        step_campaign(step, event->as.campaign.skip_pre_vote, event->as.campaign.why);
        return;
    case ON_CONNECTION_LOST:
        connection_lost(step, event->as.peer);
        return;
    case ON_SETTINGS:
        shorten_timer(step, election_timeout_ns(step->raft, &step->rng, step->now_ns));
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
    case ON_VOTE_RESP: /* this server's candidacy is over */
    case ON_PRE_VOTE_RESP:
    case ON_UNRECOGNISED: /* alike in all states: alike.c */
    case ON_MET:
    case ON_CONNECTED:
    case ON_PERSISTED:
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
