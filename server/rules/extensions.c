/* extensions.c - see extensions.h. */
#include "server/rules/extensions.h"

#include "server/rules/identity/trust.h"
#include "server/rules/placement/priority.h"
#include "server/rules/placement/reach.h"
#include "server/rules/term.h"
#include "server/rules/votes.h"

/* ---- elections ---- */

bool role_hears_leader(const struct raft *raft, const struct role *role, u64 now_ns)
{
    if (role->state == RAFT_LEADER)
        return !raft->paper_only && leadership_has_quorum(raft, role->leadership, now_ns);
    return raft_hears_leader(raft, now_ns);
}

const char *timeout_reason(const struct raft *raft)
{
    return raft->leader_gone_ns != 0 ? "the leader's connection ended" : "no leader was heard";
}

struct next_state unless_log_is_full(const struct raft *raft, struct next_state elected)
{
    return raft->room_bytes < ROOM_TO_LEAD ? to_follower("its log is full") : elected;
}

struct next_state role_campaign(const struct raft *raft, const struct role *role,
                                struct next_state request)
{
    if (role->state == RAFT_CANDIDATE)
        return request;
    return role->state == RAFT_FOLLOWER && raft_may_campaign(raft) ? request : STAY;
}

bool role_accepts_transfer(struct raft *raft, const struct role *role, const struct message *order)
{
    bool is_from_leader = raft->leader == SERVER_NONE || order->from == raft->leader;
    if (role->state != RAFT_FOLLOWER || !is_from_leader || !raft_may_campaign(raft))
        return false;
    raft->transfer_term = order->term;
    raft->transfer_date_ms = u64_min(order->as.serving_date_ms, raft->date_ms);
    return true;
}

/* ---- forwarding ---- */

bool role_accepts_forward(struct raft *raft, const struct role *role, const struct message *message,
                          struct outbox *outbox)
{
    if (message->kind == MESSAGE_FORWARD_REPLY)
        return role->state == RAFT_FOLLOWER;
    if (role->state != RAFT_LEADER)
        term_refuse(raft, message, outbox);
    return role->state == RAFT_LEADER;
}

/* ---- connections and identity ---- */

void role_note_sender(struct raft *raft, const struct role *role, const struct message *message,
                      u64 now_ns)
{
    priority_observe(raft, message);
    reach_observe(raft, message, now_ns);
    if (role->state == RAFT_LEADER)
        leadership_hear_candidate(raft, role->leadership, message);
}

static struct progress *progress_of(const struct role *role, server_id peer)
{
    return role->state == RAFT_LEADER ? leadership_peer(role->leadership, peer) : NULL;
}

void role_peer_connected(struct raft *raft, const struct role *role, server_id peer,
                         struct outbox *outbox)
{
    trust_tell_again(raft, peer);
    if (role->state == RAFT_CANDIDATE)
        votes_request_again(raft, role->election, peer, outbox);
    struct progress *progress = progress_of(role, peer);
    if (progress != NULL)
        replicate_connected(raft, progress);
}

void role_peer_disconnected(struct raft *raft, const struct role *role, server_id peer,
                            struct rng *rng, u64 now_ns)
{
    trust_note_disconnect(raft, peer);
    struct progress *progress = progress_of(role, peer);
    if (progress != NULL)
        replicate_disconnected(progress);
    if (role->state != RAFT_FOLLOWER || peer != raft->leader || raft->paper_only)
        return;
    election_leader_gone(raft, now_ns);
    u64 soon_ns = election_follower_deadline_ns(raft, rng, now_ns);
    *role->deadline_ns = u64_min(*role->deadline_ns, soon_ns);
}

struct next_state role_lose_vote(const struct role *role)
{
    return role->state == RAFT_FOLLOWER ? STAY : to_follower("it may not vote");
}
