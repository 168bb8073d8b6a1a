/* reach.c - see reach.h. */
#include "server/rules/placement/reach.h"

#include "server/rules/placement/priority.h"

static bool outranks_leader(const struct raft *raft, struct priority_report leader)
{
    return leader.is_known && priority_of(raft, raft->self) > leader.value &&
           !raft->priorities.is_stopping &&
           configuration_keeps_vote(&raft->configuration, raft->self);
}

static member_set reached_since(const struct raft *raft, u64 since_ns)
{
    member_set reached = 0;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        server_id id = raft->configuration.members[position].id;
        const struct priority_peer *peer = priority_peer(raft, id);
        if (id == raft->self || id == raft->leader || (peer != NULL && peer->reached_ns > since_ns))
            reached |= (member_set)1 << position;
    }
    return reached;
}

member_set reach_follow(struct raft *raft, const struct message *request, u64 now_ns)
{
    struct priority_table *table = &raft->priorities;
    u64 window_ns = raft->election_timeout_ns_max;
    if (!outranks_leader(raft, request->as.append_request.priority)) {
        table->probing_ns = 0;
        return 0;
    }
    if (table->probing_ns == 0 || now_ns >= table->probed_ns + window_ns)
        table->probing_ns = now_ns;
    /* A heartbeat that arrives a little early must still cause a probe. */
    if (now_ns >= table->probed_ns + raft->heartbeat_ns / 4 * 3) {
        table->probed_ns = now_ns;
        table->is_probe_due = true;
    }
    if (now_ns < table->probing_ns + window_ns)
        return 0;
    return reached_since(raft, now_ns - window_ns);
}

void reach_probe(struct raft *raft, struct outbox *outbox)
{
    if (!raft->priorities.is_probe_due)
        return;
    raft->priorities.is_probe_due = false;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        server_id id = raft->configuration.members[position].id;
        if (id == raft->self || id == raft->leader)
            continue;
        struct message probe;
        raft_message(raft, MESSAGE_PRE_VOTE, id, NULL, &probe);
        probe.as.vote_request.last = log_last(&raft->log);
        probe.as.vote_request.probe = true;
        outbox_put(outbox, &probe);
    }
}

void reach_observe(struct raft *raft, const struct message *message, u64 now_ns)
{
    if (message->kind == MESSAGE_PRE_VOTE_REPLY && raft->priorities.probing_ns != 0)
        priority_remember(raft, message->from)->reached_ns = now_ns;
}
