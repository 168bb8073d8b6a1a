/* corruption.c - see corruption.h. */
#include "server/replica/snapshots/corruption.h"

#include <inttypes.h>

#include "common/clock.h"

enum {
    SUCCESSOR_TIMEOUTS = 4, /* election timeouts for which the reload waits for another leader */
    DOUBLINGS_MAX = 8       /* of a pause of one second between attempts */
};

void corruption_note_mismatch(struct server *server)
{
    struct server_corruption *self = &server->corruption;
    u64 now_ns = clock_monotonic_ns();
    bool is_first = self->streak == 0;
    if (is_first)
        self->reload_ns = now_ns + SUCCESSOR_TIMEOUTS * server->raft.election_timeout_ns_max;
    server->snapshot.retry_ns = now_ns + (NS_PER_S << u64_min(self->streak, DOUBLINGS_MAX));
    self->streak++;
    self->mismatches++;
    liveness_outdate_status(&server->liveness);
    REPORT(
        server->world.report, REPORT_ERROR, "server",
        "the snapshot of entry %" PRIu64
        " is discarded: the data in memory does not match its digest; %s event=snapshot_mismatch",
        server->snapshot.index,
        is_first ? "reloading it from disk. Check this host's memory"
                 : "still serving it. Before a restart, see \"Memory is corrupt\" in "
                   "runbooks.md");
}

void corruption_clear(struct server *server)
{
    if (server->corruption.streak == 0)
        return;
    server->corruption.streak = 0;
    server->corruption.reload_ns = 0;
    server->raft.divergence.needs_reload = false;
    server->snapshot.retry_ns = 0;
    liveness_outdate_status(&server->liveness);
    REPORT(server->world.report, REPORT_INFO, "server",
           "the data in memory matches its digest again");
}

u64 corruption_wake_ns(const struct server *server)
{
    if (corruption_awaits_reload(server))
        return server->raft.divergence.needs_reload ? server->corruption.reload_ns : UINT64_MAX;
    bool retries = server->corruption.streak > 0 && server->snapshot.retry_ns != 0;
    return retries ? server->snapshot.retry_ns : UINT64_MAX;
}
