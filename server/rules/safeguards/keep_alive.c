/* keep_alive.c - see keep_alive.h. */
#include "server/rules/safeguards/keep_alive.h"

static void stage_heartbeats(struct raft *raft, struct leadership *leadership, u64 busy_ns,
                             struct outbox *outbox)
{
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->id == raft->self)
            continue;
        struct message message;
        replicate_heartbeat(raft, leadership, progress, &message);
        message.as.append_request.round = 0;
        message.as.append_request.lease_ns = 0;
        message.as.append_request.busy_ns = busy_ns;
        outbox_put(outbox, &message);
        leadership->keep_alives++;
    }
}

/* A leader of an older release would take it for an ordinary reply. */
static void stage_reply(struct raft *raft, u64 busy_ns, struct outbox *outbox)
{
    static const struct message no_request;
    if (raft->leader == SERVER_NONE || raft->leader == raft->self ||
        raft->configuration.feature < FEATURE_REFUSALS)
        return;
    struct message message;
    raft_message(raft, MESSAGE_APPEND_ENTRIES_REPLY, raft->leader, &no_request, &message);
    message.as.append_reply = (struct append_reply){.result = APPEND_ACCEPTED, .busy_ns = busy_ns};
    outbox_put(outbox, &message);
}

void keep_alive_stage(struct raft *raft, struct leadership *leadership, u64 busy_ns,
                      struct outbox *outbox)
{
    ASSERT(busy_ns != 0);
    if (raft->metadata_unsaved)
        return;
    if (leadership != NULL)
        stage_heartbeats(raft, leadership, busy_ns, outbox);
    else
        stage_reply(raft, busy_ns, outbox);
}

void keep_alive_take(struct progress *progress, u64 now_ns)
{
    if (progress->ahead.index == 0)
        progress->contact_ns = u64_max(progress->contact_ns, now_ns);
}

void keep_alive_relay(struct leadership *leadership, const struct progress *sender, u64 busy_ns)
{
    for (u32 position = 0; position < leadership->count; position++) {
        struct progress *peer = &leadership->peers[position];
        if (peer != sender)
            peer->relay_ns = u64_max(peer->relay_ns, busy_ns);
    }
}

void keep_alive_report_backlog(const struct raft *raft, struct leadership *leadership, u64 busy_ns,
                               u64 now_ns)
{
    for (u32 position = 0; position < leadership->count; position++) {
        struct progress *peer = &leadership->peers[position];
        if (now_ns < peer->contact_ns + raft->election_timeout_ns_max)
            peer->relay_ns = u64_max(peer->relay_ns, busy_ns);
    }
}

u64 keep_alive_busy_ns(const struct raft *raft, const struct message *message)
{
    if (message->term != raft->current_term)
        return 0;
    if (message->kind == MESSAGE_APPEND_ENTRIES)
        return message->as.append_request.busy_ns;
    return message->kind == MESSAGE_APPEND_ENTRIES_REPLY ? message->as.append_reply.busy_ns : 0;
}
