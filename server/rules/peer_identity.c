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
    if (meeting.anew)
        streams_forget(&raft->streams, met->peer);
    identity_notify(raft, met->peer, now_ns, outbox);
    return meeting;
}

struct meeting identity_take_acknowledgement(struct raft *raft, struct progress *progress,
                                             const struct append_reply *reply)
{
    struct meeting meeting = {0};
    bool may_not_vote =
        reply->non_voter && !trust_knows_later(raft, progress->id, reply->readmitted);
    if (progress->lost_acked || may_not_vote)
        meeting = trust_lost(raft, progress->id,
                             progress->lost_acked ? DISTRUST_LOST_ENTRIES : DISTRUST_TOLD);
    else if (!trust_counts(raft, progress->id))
        meeting = trust_heard(raft, progress->id, reply->readmitted);
    if (meeting.anew)
        replicate_anew(raft, progress);
    return meeting;
}

struct meeting identity_take_vote(struct raft *raft, const struct message *reply)
{
    if (trust_counts(raft, reply->from))
        return (struct meeting){0};
    return trust_heard(raft, reply->from, reply->as.vote_reply.readmitted);
}

bool identity_next_change(struct raft *raft, struct leadership *leadership, server_id *peer,
                          struct meeting *meeting)
{
    if (!trust_next_change(raft, peer, meeting))
        return false;
    forget_its_log(raft, leadership, *peer, meeting);
    return true;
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
