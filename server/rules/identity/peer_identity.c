/* peer_identity.c - see peer_identity.h. */
#include "server/rules/identity/peer_identity.h"

/* Another directory holds another log than the one that a leader knew of the peer. */
static void forget_its_log(struct raft *raft, struct leadership *leadership, server_id peer,
                           const struct meeting *meeting)
{
    struct progress *progress = leadership != NULL ? leadership_peer(leadership, peer) : NULL;
    if (progress != NULL && meeting->anew)
        replicate_anew(raft, progress);
}

struct meeting identity_take_hello(struct raft *raft, struct leadership *leadership,
                                   const struct met *met)
{
    struct meeting meeting = trust_meet(raft, met->peer, &met->identity);
    forget_its_log(raft, leadership, met->peer, &meeting);
    struct progress *progress = leadership != NULL ? leadership_peer(leadership, met->peer) : NULL;
    if (progress != NULL) /* it may have restarted with hold-feature-level */
        progress->allows_upgrade = false;
    if (meeting.new_streams)
        streams_forget(&raft->streams, met->peer);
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
                               const struct message *message, struct outbox *outbox)
{
    struct message answer;
    if (trust_answer(raft, message, &answer))
        outbox_put(outbox, &answer);
    if (message->as.unrecognised.why != DISTRUST_NONE)
        return (struct meeting){0};
    struct meeting meeting = trust_take_answer(raft, message);
    forget_its_log(raft, leadership, message->from, &meeting);
    return meeting;
}

void identity_report(struct raft *raft, u64 now_ns, struct outbox *outbox)
{
    for (u32 i = 0; raft->trust.excluded != 0 && i < raft->trust.peer_count; i++) {
        struct message message;
        if (trust_tell(raft, raft->trust.peers[i].id, now_ns, &message))
            outbox_put(outbox, &message);
    }
}
