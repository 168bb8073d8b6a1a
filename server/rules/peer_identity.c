/* peer_identity.c - see peer_identity.h. */
#include "server/rules/peer_identity.h"

/* Another directory holds another log than the one that a leader knew of the peer. */
static void forget_its_log(struct raft *raft, struct leadership *leadership, server_id peer,
                           const struct meeting *meeting)
{
    struct progress *progress = leadership != NULL ? leadership_peer(leadership, peer) : NULL;
    if (progress != NULL && meeting->anew)
        replicate_anew(raft, progress);
}

struct meeting identity_take_hello(struct raft *raft, struct leadership *leadership,
                                   const struct met *met, u64 now_ns, struct outbox *outbox)
{
    struct meeting meeting = trust_meet(raft, met->peer, &met->identity);
    forget_its_log(raft, leadership, met->peer, &meeting);
    if (meeting.new_streams)
        streams_forget(&raft->streams, met->peer);
    identity_notify(raft, met->peer, now_ns, outbox);
    return meeting;
}

struct meeting identity_take_acknowledgement(struct raft *raft, struct progress *progress,
                                             const struct append_reply *reply)
{
    struct meeting meeting = {0};
    if (progress->lost_acked) {
        meeting = trust_lost(raft, progress->id, DISTRUST_LOST_ENTRIES);
    } else if (reply->non_voter) {
        /* A reply that waited for the disk may be from before the peer's readmission. */
        const struct peer_trust *peer = trust_peer(raft, progress->id);
        if (peer == NULL || peer->shown.readmitted == reply->readmitted)
            meeting = trust_lost(raft, progress->id, DISTRUST_TOLD);
    }
    if (meeting.anew)
        replicate_anew(raft, progress);
    return meeting;
}

struct meeting identity_verify(struct raft *raft, struct leadership *leadership,
                               const struct message *message, u64 now_ns, struct outbox *outbox)
{
    struct message answer;
    if (trust_answer(raft, message, &answer)) {
        outbox_put(outbox, &answer);
        /* The peer ignores reports until it has this answer. A question must not cause another. */
        if (!trust_is_unverified(raft, message->from))
            identity_notify_again(raft, message->from, now_ns, outbox);
    }
    if (message->as.unrecognised.why != DISTRUST_NONE)
        return (struct meeting){0};
    struct meeting meeting = trust_take_answer(raft, message);
    forget_its_log(raft, leadership, message->from, &meeting);
    if (meeting.distrust != DISTRUST_NONE) /* the peer may send a follower nothing more */
        identity_notify(raft, message->from, now_ns, outbox);
    return meeting;
}

void identity_notify(struct raft *raft, server_id peer, u64 now_ns, struct outbox *outbox)
{
    struct message message;
    if (trust_tell(raft, peer, now_ns, &message))
        outbox_put(outbox, &message);
}

void identity_notify_again(struct raft *raft, server_id peer, u64 now_ns, struct outbox *outbox)
{
    trust_tell_again(raft, peer);
    identity_notify(raft, peer, now_ns, outbox);
}
