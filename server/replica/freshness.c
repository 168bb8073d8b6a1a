/* freshness.c - see freshness.h. */
#include "server/replica/freshness.h"

static void publish(struct server *server, u64 stale_ns, u64 now_ns)
{
    struct liveness *liveness = &server->liveness;
    u64 before_ns = atomic_load_explicit(&liveness->stale_ns, memory_order_relaxed);
    if (before_ns != 0 && before_ns <= now_ns && stale_ns != before_ns)
        atomic_store_explicit(&liveness->recovered_ns, now_ns, memory_order_relaxed);
    atomic_store_explicit(&liveness->stale_ns, stale_ns, memory_order_release);
}

static u64 deadline_ns(const struct server *server)
{
    return server->fresh_ns + server->raft.election_timeout_ns_max +
           server->options.leader_wait_ns + pauses_since(&server->pauses, server->fresh_ns);
}

void freshness_note_round(struct server *server, bool leads, u64 now_ns)
{
    const struct raft *raft = &server->raft;
    struct latency_mark *mark = &server->confirmed;
    if (divergence_is_quarantined(&raft->divergence)) {
        publish(server, 1, now_ns);
        return;
    }
    if (raft->last_applied < mark->number)
        return;
    server->fresh_ns = mark->time_ns != 0 ? mark->time_ns : now_ns;
    mark->number = u64_max(u64_max(raft->commit_index, raft->heard_commit_index),
                           raft->incoming.name.last.index);
    mark->time_ns = u64_max(server->fresh_ns, leads ? now_ns : raft->leader_heard_ns);
    if (raft->last_applied >= mark->number)
        server->fresh_ns = mark->time_ns;
    atomic_store_explicit(&server->liveness.fresh_ns, server->fresh_ns, memory_order_relaxed);
    /* A lone leader has no heartbeats that would renew the deadline, and misses nothing. */
    publish(server, leads && raft->configuration.count == 1 ? 0 : deadline_ns(server), now_ns);
}

void freshness_note_pause(struct server *server, u64 now_ns)
{
    if (atomic_load_explicit(&server->liveness.stale_ns, memory_order_relaxed) > now_ns)
        publish(server, deadline_ns(server), now_ns);
}
