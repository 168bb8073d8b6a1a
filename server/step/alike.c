/* alike.c - events that mean the same in every state: who the others are, snapshots, the disk. */
#include "server/rules/peer_identity.h"
#include "server/step/inside.h"

static struct leadership *leadership_of(struct step *step)
{
    return step->state == RAFT_LEADER ? step->leadership : NULL;
}

/* ---- who is recognised ---- */

void step_recognise(struct step *step, server_id peer, const struct meeting *meeting)
{
    if (meeting->changed || meeting->remember)
        step_do(step, DO_RECOGNISE)->as.recognise = (struct step_recognise){peer, *meeting};
}

static void meet(struct step *step, const struct met *met)
{
    struct meeting meeting =
        identity_take_hello(step->raft, leadership_of(step), met, step->now_ns, &step->outbox);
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
    while (identity_next_change(raft, leadership_of(step), &peer, &meeting))
        step_recognise(step, peer, &meeting);
}

static void unrecognised(struct step *step, const struct message *message)
{
    if (!trust_unrecognised(step->raft, message))
        return;
    step_do(step, DO_NON_VOTER)->as.non_voter =
        (struct step_non_voter){message->from, message->as.unrecognised.why};
    if (step->state != RAFT_FOLLOWER)
        step_become(step, RAFT_FOLLOWER, "it may not vote");
}

/* ---- the disk ---- */

static void note_room(struct step *step, const struct step_room *room)
{
    step->room = *room;
    step->raft->room_bytes = u64_max(room->bytes, room->soon_bytes);
}

/* What is applied need not stay in memory. */
static void forget_applied(struct step *step)
{
    compaction_evict(step->raft, step->state == RAFT_LEADER ? step->leadership : NULL);
}

bool step_alike(struct step *step, const struct step_event *event)
{
    switch ((int)event->kind) {
    case ON_UNRECOGNISED:
        unrecognised(step, event->as.message);
        return true;
    case ON_MET:
        meet(step, event->as.met);
        return true;
    case ON_CONNECTED: /* and what else that means in a state */
        identity_notify_again(step->raft, event->as.peer, step->now_ns, &step->outbox);
        return false;
    case ON_PERSISTED: /* the same */
        step_persisted(step, &event->as.persisted);
        return false;
    case ON_BATCH_END: /* the same */
        forget_applied(step);
        return false;
    case ON_WRITING:
        step_stop_waiting(step);
        return true;
    case ON_SNAPSHOT_TAKEN:
        snapshot_taken(step->raft, event->as.point);
        return true;
    case ON_SNAPSHOT_RECEIVED:
        step_install(step, event->as.point);
        return true;
    case ON_SNAPSHOT_LOST:
        install_failed(step->raft, event->as.order);
        return true;
    case ON_ROOM: /* before the mail of a round: what the last one has applied is forgotten */
        forget_applied(step);
        note_room(step, &event->as.room);
        return true;
    case ON_STOP:
        step_become(step, RAFT_STOPPED, event->as.why);
        return true;
    default: /* what it means depends on the state */
        return false;
    }
}
