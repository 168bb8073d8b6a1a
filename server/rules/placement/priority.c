/* priority.c - see priority.h. */
#include "server/rules/placement/priority.h"

const struct priority_peer *priority_peer(const struct raft *raft, server_id id)
{
    for (u32 i = 0; i < raft->priorities.count; i++) {
        if (raft->priorities.peers[i].id == id)
            return &raft->priorities.peers[i];
    }
    return NULL;
}

struct priority_peer *priority_remember(struct raft *raft, server_id id)
{
    struct priority_table *table = &raft->priorities;
    const struct priority_peer *known = priority_peer(raft, id);
    if (known != NULL)
        return &table->peers[known - table->peers];
    u32 slot = table->count;
    if (slot < SERVERS_MAX) {
        table->count++;
    } else { /* replace a former member */
        slot = 0;
        while (slot + 1 < SERVERS_MAX &&
               configuration_position(&raft->configuration, table->peers[slot].id) >= 0)
            slot++;
    }
    table->peers[slot] = (struct priority_peer){.id = id};
    return &table->peers[slot];
}

u32 priority_of(const struct raft *raft, server_id id)
{
    const struct priority_peer *peer = id != raft->self ? priority_peer(raft, id) : NULL;
    if (peer != NULL && peer->has_reported)
        return peer->priority;
    const struct priority_setting *setting = &raft->priorities.setting;
    for (u32 i = 0; i < setting->count; i++) {
        if (setting->listed[i].id == id)
            return setting->listed[i].priority;
    }
    return setting->unlisted;
}

struct priority_report priority_report(const struct raft *raft)
{
    const struct priority_table *table = &raft->priorities;
    return (struct priority_report){.value = (u16)priority_of(raft, raft->self),
                                    .is_known = true,
                                    .is_stopping = table->is_stopping,
                                    .is_unhealthy = table->is_unhealthy,
                                    .resigns = table->resigned_term == raft->current_term};
}

void priority_take_report(struct raft *raft, server_id id, struct priority_report report)
{
    struct priority_peer *peer = priority_remember(raft, id);
    peer->has_reported = true;
    peer->priority = report.is_known ? report.value : PRIORITY_DEFAULT;
}

void priority_follow(struct raft *raft, const struct message *request, u64 now_ns)
{
    struct priority_table *table = &raft->priorities;
    priority_take_report(raft, request->from, request->as.append_request.priority);
    if (table->followed_term != request->term) {
        table->followed_term = request->term;
        table->followed_ns = now_ns;
    }
    if (now_ns >= table->followed_ns + PRIORITY_PROVEN_NS)
        priority_remember(raft, request->from)->attempts = 0;
}

void priority_count_attempt(struct raft *raft, server_id id)
{
    struct priority_peer *peer = priority_remember(raft, id);
    peer->attempts++;
    peer->probed_term = 0;
}

/* The successor's term may already have begun, so this also takes a message of an earlier term. */
static void forgive_attempt(struct raft *raft, const struct message *request)
{
    struct priority_peer *peer = priority_remember(raft, request->from);
    if (request->term <= peer->resigned_term)
        return;
    peer->resigned_term = request->term;
    if (peer->attempts > 0)
        peer->attempts--;
}

/* Only a server that outranks its leader sends probes (reach.h), and never to that leader. */
void priority_observe(struct raft *raft, const struct message *message)
{
    if (message->kind == MESSAGE_APPEND_ENTRIES && message->as.append_request.priority.resigns)
        forgive_attempt(raft, message);
    if (message->kind == MESSAGE_PRE_VOTE && message->as.vote_request.probe)
        priority_remember(raft, message->from)->probed_term = message->term;
    if (message->kind != MESSAGE_REQUEST_VOTE || !message->as.vote_request.transfer)
        return;
    const struct priority_peer *peer = priority_peer(raft, message->from);
    if (peer != NULL && peer->probed_term != 0 && peer->probed_term + 1 == message->term)
        priority_count_attempt(raft, message->from);
}

u64 priority_first_wait_ns(const struct raft *raft)
{
    return u64_max(PRIORITY_WAIT_NS, raft->election_timeout_ns_max);
}

u64 priority_wait_ns(const struct raft *raft, server_id id)
{
    const struct priority_peer *peer = priority_peer(raft, id);
    u64 wait_ns = priority_first_wait_ns(raft);
    for (u32 i = 1; peer != NULL && i < peer->attempts && wait_ns < PRIORITY_WAIT_NS_MAX; i++)
        wait_ns = u64_min(2 * wait_ns, PRIORITY_WAIT_NS_MAX);
    return wait_ns;
}
