/* slowness.c - see slowness.h. */
#include "tools/lib/explain/slowness.h"

#include <inttypes.h>

/* What is worth a remark. */
enum { SYNC_MS = 10, TRIP_MS = 15, OFF_CPU_PERCENT = 3, DISCONNECTED_MS = 3000 };

void slowness_explain(const struct target *target, const char *peer_row, struct reasons *reasons)
{
    server_id id = target_known_id(target);
    char took[24];
    char window[24];
    if (!target_is_valid(target) || info_number(target, "raft_stalled_ms") != 0)
        return; /* no fresh figures */
    u64 window_ms = info_number(target, "raft_recent_ms");
    (void)reason_ms(window_ms, window);

    u64 sync_ms = info_number(target, "raft_recent_sync_us") / 1000;
    if (sync_ms >= SYNC_MS)
        (void)reasons_add(reasons, REASON_SLOW_DISK, id,
                          "its syncs took %s on average in the last %s", reason_ms(sync_ms, took),
                          window);

    u64 off_ms = info_number(target, "raft_recent_off_cpu_us") / 1000;
    if (off_ms > 0 && off_ms * 100 >= window_ms * OFF_CPU_PERCENT)
        (void)reasons_add(reasons, REASON_SLOW_CPU, id,
                          "it waited for a CPU for at least %s of the last %s",
                          reason_ms(off_ms, took), window);

    /* A request may wait for the sync in progress, and then for its own. The leader may also
     * remember a round trip whose sync came before the window. */
    if (info_number(target, "raft_recent_sync_us") == 0)
        sync_ms = info_number(target, "raft_disk_us_max_recent") / 1000;
    u64 trip_us;
    if (field_number(peer_row, "trip_us", &trip_us) && trip_us / 1000 >= TRIP_MS + 2 * sync_ms)
        (void)reasons_add(reasons, REASON_SLOW_TRIP, id,
                          "round trips from the leader take up to %s, more than its syncs explain",
                          reason_ms(trip_us / 1000, took));

    u64 contact_ms;
    if (field_number(peer_row, "contact_ms", &contact_ms) &&
        contact_ms > info_number(target, "raft_election_timeout_ms") &&
        !reasons_have(reasons, REASON_UNHEARD, id))
        (void)reasons_add(reasons, REASON_QUIET, id,
                          "it is running, but has not replied to the leader for %s",
                          reason_ms(contact_ms, took));

    u64 peer = info_number(target, "raft_disconnected_peer");
    u64 ago_ms = info_number(target, "raft_disconnected_ms");
    if (peer != SERVER_NONE && ago_ms < DISCONNECTED_MS)
        (void)reasons_add(reasons, REASON_DISCONNECTED, id,
                          "a connection from server %" PRIu64 " closed %s ago", peer,
                          reason_ms(ago_ms, took));
}
