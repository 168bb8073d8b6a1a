/* leader.c - what a leader does with each event (§5.3, §5.4, §8: "Leaders" under Figure 2's Rules
 * for Servers).
 *
 * Trusted: this server is the only leader of current_term, which is on its disk; its log only
 * grows. */
#include "server/rules/peer_identity.h"
#include "server/rules/replicate.h"
#include "server/rules/term.h"
#include "server/step/inside.h"

/* Thesis §3.10: what the transfer demands now, if one goes on. Returns whether it was given up:
 * what clients asked for meanwhile is then appended first, and goes out with the next ON_BATCH_END.
 */
static bool hand_over(struct step *step, bool short_of_room)
{
    struct transfer *transfer = step->transfer;
    struct message message;
    struct step_hand_over news = {0};
    if (transfer_without_room(step->raft, step->leadership, transfer, short_of_room, step->now_ns))
        step_tell(step, transfer->target, transfer_words_no_room(step->raft), true);
    if (transfer_from_slow_disk(step->raft, step->leadership, transfer, step->now_ns))
        step_tell(step, transfer->target, transfer_words_slow_disk, true);
    if (transfer_without_vote(step->raft, step->leadership, transfer, step->now_ns))
        step_tell(step, transfer->target, transfer_words_parting(step->raft), false);
    news.verdict = transfer_go_on(step->raft, step->leadership, transfer, step->now_ns, &message,
                                  &news.result, &news.who);
    if (news.verdict == TRANSFER_WAIT)
        return false;
    if (news.verdict == TRANSFER_SEND)
        outbox_put_early(&step->outbox, &message);
    step_do(step, DO_HAND_OVER)->as.hand_over = news;
    return news.verdict != TRANSFER_SEND;
}

/* [Leaders 1 and 3, §5.3] To each peer what is to be said now: entries, heartbeats, rounds. */
static void replicate_all(struct step *step)
{
    struct fetch_orders orders;
    replicate_to_peers(step->raft, step->leadership, step->now_ns, &step->outbox, &orders);
    step_speak_early(step);
    for (u32 i = 0; i < orders.count; i++)
        step_do(step, DO_FETCH)->as.read = orders.items[i];
}

static void append_entries_resp(struct step *step, const struct message *reply)
{
    struct progress *progress =
        replicate_take_reply(step->raft, step->leadership, reply, step->now_ns);
    if (progress == NULL)
        return;
    struct meeting meeting =
        identity_take_acknowledgement(step->raft, progress, &reply->as.append_reply);
    step_recognise(step, progress->id, &meeting);
}

static void settle(struct step *step, bool short_of_room)
{
    if (hand_over(step, short_of_room))
        return;
    if (step->transfer->over) {
        step_become(step, RAFT_FOLLOWER, "it has no vote any more");
        return;
    }
    (void)serve_settle(step->raft, step->leadership, step->transfer, step->now_ns);
    replicate_all(step);
}

void leader_step(struct step *step, const struct step_event *event)
{
    struct raft *raft = step->raft;
    struct leadership *leadership = step->leadership;
    switch (event->kind) {
    case ON_APPEND: /* [Leaders 2, §5.3] */
    case ON_READ:
    case ON_TRANSFER:
    case ON_READMIT:
    case ON_CHANGE_MEMBERS:
        step_do(step, DO_ANSWER)->as.answer =
            serve_client(raft, leadership, step->transfer, event->as.request, step->now_ns);
        return;
    case ON_BATCH_END:
        settle(step, event->as.short_of_room);
        return;
    case ON_TIMEOUT: /* thesis §6.2; the heartbeats go out with ON_BATCH_END */
        if (step->now_ns >= leadership_quorum_until_ns(raft, leadership))
            step_become(step, RAFT_FOLLOWER, "no contact with a quorum");
        return;
    case ON_APPEND_ENTRIES_REQ:
    case ON_INSTALL_SNAPSHOT_REQ:
        step_halt(step, event->as.message->from, "a second leader of the same term");
        return;
    case ON_APPEND_ENTRIES_RESP:
        append_entries_resp(step, event->as.message);
        return;
    case ON_INSTALL_SNAPSHOT_RESP:
        replicate_take_install_reply(raft, leadership, event->as.message, step->now_ns);
        return;
    case ON_ENTRIES_READ:
        replicate_take_entries(raft, leadership, event->as.read, step->now_ns, &step->outbox);
        return;
    case ON_PIECE_READ:
        replicate_take_piece(raft, leadership, event->as.piece, step->now_ns, &step->outbox);
        return;
    case ON_VOTE_REQ: /* the vote of this term went to this server itself */
        term_refuse(raft, event->as.message, &step->outbox);
        return;
    case ON_PRE_VOTE_REQ:
        (void)step_answer_vote(step, event->as.message);
        return;
    case ON_FORWARD_REQ:
        step_do(step, DO_ACCEPT)->as.accepted = event->as.message;
        return;
    case ON_CONNECTED:
        replicate_peer_connected(raft, leadership, event->as.peer);
        return;
    case ON_CONNECTION_LOST:
        replicate_peer_disconnected(leadership, event->as.peer);
        return;
    case ON_VOTE_RESP: /* a vote more than was needed */
    case ON_PRE_VOTE_RESP:
    case ON_FORWARD_RESP: /* nobody waits for it any more */
    case ON_TIMEOUT_NOW:  /* it leads already */
    case ON_CAMPAIGN:
    case ON_SETTINGS:     /* it has no election timer */
    case ON_UNRECOGNISED: /* alike in all states: alike.c */
    case ON_MET:
    case ON_PERSISTED:
    case ON_WRITING:
    case ON_SNAPSHOT_TAKEN:
    case ON_SNAPSHOT_RECEIVED:
    case ON_SNAPSHOT_LOST:
    case ON_ROOM:
    case ON_STOP:
        return;
    }
}
