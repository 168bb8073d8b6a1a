/* slow_disk.c - see slow_disk.h. */
#include "server/rules/safeguards/slow_disk.h"

#include "server/rules/identity/trust.h"

static u64 in_flight_ns(const struct raft *raft, u64 now_ns)
{
    return raft->writing_ns != 0 && now_ns > raft->writing_ns ? now_ns - raft->writing_ns : 0;
}

u64 slow_disk_report(const struct raft *raft, u64 now_ns)
{
    return u64_max(u64_max(raft->sync_ns, in_flight_ns(raft, now_ns)), 1);
}

bool slow_disk_is_stalled(const struct raft *raft, const struct leadership *leadership, u64 now_ns)
{
    /* A leader that was busy or paused may not have started the batch, or not have seen it end. */
    return in_flight_ns(raft, now_ns) >= raft->election_timeout_ns_max &&
           now_ns >= leadership->woke_ns + raft->election_timeout_ns_max;
}

u64 slow_disk_successor_ns(const struct raft *raft, const struct leadership *leadership, u64 now_ns)
{
    u64 own_ns = slow_disk_is_stalled(raft, leadership, now_ns) ? slow_disk_report(raft, now_ns)
                                                                : raft->sync_ns;
    if (own_ns < SLOW_DISK_NS)
        return 0;
    u64 limit_ns = own_ns / SLOW_DISK_FACTOR;
    u64 faster[SERVERS_MAX];
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        faster[position] = progress->id != raft->self && progress->sync_ns != 0 &&
                           progress->sync_ns <= limit_ns &&
                           !progress_is_silent(raft, progress, now_ns);
    }
    return trust_quorum_value(raft, faster) != 0 ? limit_ns : 0;
}
