/* extensions.c - the events that Figure 2 does not cover, in all states.
 *
 * rules/extensions.h makes the decisions, as it does for the other designs. This file turns their
 * results into actions. */
#include "server/rules/identity/peer_identity.h"
#include "server/rules/replicate.h"
#include "server/step/inside.h"

/* ---- identity ---- */

void step_recognise(struct step *step, server_id peer, const struct meeting *meeting)
{
    if (meeting->changed || meeting->remember)
        step_do(step, DO_RECOGNISE)->as.recognise = (struct step_recognise){peer, *meeting};
}

static void meet(struct step *step, const struct role *role, const struct met *met)
{
    struct meeting meeting = identity_take_hello(step->raft, role->leadership, met);
    step_recognise(step, met->peer, &meeting);
}

void step_settle_trust(struct step *step)
{
    struct raft *raft = step->raft;
    if (trust_is_settled(&raft->trust, &raft->configuration, raft->commit_index))
        return;
    enum own_standing standing;
    server_id peer;
    struct meeting meeting;
    while ((standing = trust_settle(raft)) != STANDING_SAME)
        step_do(step, DO_STANDING)->as.standing = standing;
    while (trust_next_change(raft, &peer, &meeting))
        step_recognise(step, peer, &meeting);
}

static void unrecognised(struct step *step, const struct role *role, const struct message *message)
{
    struct meeting meeting = identity_verify(step->raft, role->leadership, message, &step->outbox);
    step_recognise(step, message->from, &meeting);
    if (!trust_take_report(step->raft, message))
        return;
    step_do(step, DO_NON_VOTER)->as.non_voter =
        (struct step_non_voter){message->from, message->as.unrecognised.why};
    step_become(step, role_lose_vote(role));
}

/* ---- a leader's other work ---- */

/* Any other state leaves the answer zero. */
static void serve(struct step *step, const struct serve_request *request)
{
    struct step_action *action = step_do(step, DO_ANSWER);
    if (step->state == RAFT_LEADER)
        action->as.answer =
            serve_client(step->raft, step->leadership, step->transfer, request, step->now_ns);
}

/* Returns whether a transfer was given up. The node then appends the commands that it has held, and
 * ends the batch again. */
static bool advance_transfer(struct step *step, bool short_of_room)
{
    struct message order;
    struct transfer_news news = transfer_advance(step->raft, step->leadership, step->transfer,
                                                 short_of_room, step->now_ns, &order);
    if (news.verdict == TRANSFER_SEND)
        outbox_put_early(&step->outbox, &order);
    if (transfer_has_news(&news))
        step_do(step, DO_HAND_OVER)->as.hand_over = news;
    return news.verdict == TRANSFER_GIVEN_UP;
}

/* ---- events ---- */

/* The events that come from the disk, the snapshot thread and the node. */
static bool take_local_event(struct step *step, const struct role *role,
                             const struct step_event *event)
{
    struct raft *raft = step->raft;
    u64 now_ns = step->now_ns;
    switch ((int)event->kind) {
    case ON_PERSISTED:
        step_persisted(step, &event->as.persisted);
        return false;
    case ON_WRITING:
        step_stop_waiting(step);
        return true;
    case ON_ENTRIES_READ:
        replicate_take_entries(raft, role->leadership, event->as.read, now_ns, &step->outbox);
        return true;
    case ON_PIECE_READ:
        replicate_take_piece(raft, role->leadership, event->as.piece, now_ns, &step->outbox);
        return true;
    case ON_SNAPSHOT_TAKEN:
        snapshot_taken(raft, event->as.point);
        return true;
    case ON_SNAPSHOT_RECEIVED:
        step_install(step, event->as.point);
        return true;
    case ON_SNAPSHOT_LOST:
        install_failed(raft, event->as.order);
        return true;
    case ON_ROOM: /* precedes the mail of a round: evict what the last round has applied */
        compaction_evict(raft, role->leadership);
        step->room = event->as.room;
        raft->room_bytes = u64_max(step->room.bytes, step->room.soon_bytes);
        return true;
    case ON_SETTINGS: /* a shorter election timeout applies at once */
        if (role->state != RAFT_LEADER)
            step->deadline_ns =
                u64_min(step->deadline_ns, election_timeout_ns(raft, &step->rng, now_ns));
        return true;
    case ON_BATCH_END:
        compaction_evict(raft, role->leadership);
        return role->state == RAFT_LEADER &&
               advance_transfer(step, event->as.batch_end.short_of_room);
    case ON_STOP:
        step_become(step, to_stopped(event->as.why));
        return true;
    default: /* Figure 2 */
        return false;
    }
}

bool step_extension(struct step *step, const struct step_event *event)
{
    struct raft *raft = step->raft;
    const struct role role = step_role(step);
    switch ((int)event->kind) {
    case ON_READ:
    case ON_TRANSFER:
    case ON_READMIT:
    case ON_CHANGE_MEMBERS:
        serve(step, event->as.request);
        return true;
    case ON_PRE_VOTE_REQ:
        (void)step_answer_vote(step, event->as.message);
        return true;
    case ON_TIMEOUT_NOW:
        if (role_accepts_transfer(raft, &role, event->as.message))
            (void)step_do(step, DO_TAKE_OVER);
        return true;
    case ON_CAMPAIGN:
        step_become(step, role_campaign(raft, &role, event->as.campaign));
        return true;
    case ON_FORWARD_REQ:
    case ON_FORWARD_RESP:
        if (role_accepts_forward(raft, &role, event->as.message, &step->outbox))
            step_do(step, DO_ACCEPT)->as.accepted = event->as.message;
        return true;
    case ON_CONNECTED:
        role_peer_connected(raft, &role, event->as.peer, &step->outbox);
        return true;
    case ON_CONNECTION_LOST:
        role_peer_disconnected(raft, &role, event->as.peer, &step->rng, step->now_ns);
        return true;
    case ON_MET:
        meet(step, &role, event->as.met);
        return true;
    case ON_UNRECOGNISED:
        unrecognised(step, &role, event->as.message);
        return true;
    case ON_INSTALL_SNAPSHOT_RESP:
        replicate_take_install_reply(raft, role.leadership, event->as.message, step->now_ns);
        return true;
    default:
        return take_local_event(step, &role, event);
    }
}
