/* long_work.c - see long_work.h. */
#include "server/replica/long_work.h"

#include "common/clock.h"
#include "server/replica/batch.h"
#include "server/replica/freshness.h"
#include "server/rules/safeguards/keep_alive.h"

/* No batch of short commands takes this long. */
#define LONG_NS (2 * WORK_BATCH_NS_MAX)

void long_work_pause_clients(struct server *server, u64 duration_ns, u64 now_ns)
{
    u64 added_ns = pauses_add(&server->pauses, duration_ns, now_ns);
    atomic_fetch_add_explicit(&server->liveness.paused_ns, added_ns, memory_order_relaxed);
    freshness_note_pause(server, now_ns);
}

/* The server's outbox may hold messages that wait for the disk, so keep-alives have their own. */
static void send_keep_alives(struct server *server, u64 busy_ns)
{
    struct transport *transport = server->transport;
    struct outbox outbox;
    outbox_init(&outbox);
    keep_alive_stage(&server->raft, server->long_work.leadership, busy_ns, &outbox);
    if (outbox_is_empty(&outbox))
        return;
    outbox_send_all(&outbox, transport);
    if (transport->ops->busy != NULL) /* its repetitions cover a gap between two reports */
        transport->ops->busy(transport, true);
}

static void report(struct machine_progress *progress)
{
    struct server *server = CONTAINER_OF(progress, struct server, long_work.progress);
    struct long_work *work = &server->long_work;
    if (!work->active)
        return;
    u64 now_ns = clock_monotonic_ns();
    if (work->began_ns == 0) {
        work->began_ns = now_ns;
        work->next_ns = now_ns + u64_min(LONG_NS, server->raft.heartbeat_ns);
    }
    u64 busy_ns = now_ns - work->began_ns;
    if (now_ns < work->next_ns || busy_ns > PAUSE_NS_MAX)
        return;
    work->next_ns = now_ns + server->raft.heartbeat_ns;
    work->reported_ns = now_ns;
    liveness_begin_round(&server->liveness, now_ns);
    if (atomic_load(&server->liveness.disk_ns) != 0) /* the state machine reports from its sync */
        liveness_begin_wait(&server->liveness, now_ns);
    long_work_pause_clients(server, busy_ns, now_ns);
    send_keep_alives(server, busy_ns);
}

void long_work_begin(struct server *server, struct leader_pending *lead)
{
    struct long_work *work = &server->long_work;
    work->progress.report = report;
    work->leadership = lead != NULL ? &lead->leadership : NULL;
    work->began_ns = 0;
    work->active = true;
}

void long_work_end(struct server *server)
{
    struct long_work *work = &server->long_work;
    work->active = false;
    if (work->began_ns == 0 || work->reported_ns < work->began_ns)
        return;
    work->ended_ns = clock_monotonic_ns();
    long_work_pause_clients(server, work->ended_ns - work->began_ns, work->ended_ns);
}

void long_work_note_backlog(struct server *server, struct leader_pending *lead, bool remains)
{
    struct long_work *work = &server->long_work;
    if (!remains) {
        work->backlog_ns = 0;
        return;
    }
    u64 now_ns = clock_monotonic_ns();
    if (work->backlog_ns == 0)
        work->backlog_ns = now_ns;
    u64 busy_ns = now_ns - work->backlog_ns;
    if (busy_ns < LONG_NS)
        return;
    long_work_pause_clients(server, busy_ns, now_ns);
    if (lead != NULL)
        keep_alive_report_backlog(&server->raft, &lead->leadership, busy_ns, now_ns);
}

bool long_work_is_recent(const struct server *server, u64 now_ns)
{
    u64 ended_ns = server->long_work.ended_ns;
    return ended_ns != 0 && now_ns < ended_ns + server->raft.election_timeout_ns_min;
}
