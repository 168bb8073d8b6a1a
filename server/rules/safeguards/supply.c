/* supply.c - see supply.h. */
#include "server/rules/safeguards/supply.h"

#include "server/rules/identity/trust.h"

enum {
    WAIT_TIMEOUTS = 8, /* the longest tolerated wait, in minimal election timeouts */
    REJECTIONS_MAX = 2 /* the first rejected snapshot may have been corrupt for a long time */
};

void supply_settle(const struct raft *raft, struct leadership *leadership)
{
    for (u32 position = 0; position < leadership->count; position++) {
        struct progress *progress = &leadership->peers[position];
        bool needs_disk = progress->mode == PROGRESS_SNAPSHOT ||
                          (progress->next_index <= raft->log.last_index &&
                           !log_in_memory(&raft->log, progress->next_index));
        if (!needs_disk)
            progress->rejections = 0;
        bool has_all = progress->mode == PROGRESS_SNAPSHOT &&
                       progress->snapshot_offset == progress->snapshot.size;
        /* A repair waits for a new snapshot under every leader. */
        if (!needs_disk || has_all || progress->no_space || progress->repair_index != 0 ||
            progress_is_absent(raft, progress, leadership->awake_ns))
            progress->waits_ns = 0;
    }
}

static bool is_starved(const struct raft *raft, const struct leadership *leadership,
                       const struct progress *progress)
{
    u64 limit_ns = WAIT_TIMEOUTS * raft->election_timeout_ns_min;
    return progress->rejections >= REJECTIONS_MAX ||
           (progress->waits_ns != 0 && leadership->awake_ns >= progress->waits_ns + limit_ns);
}

bool supply_blocks_commit(const struct raft *raft, const struct leadership *leadership)
{
    member_set present = 0;
    member_set starved = 0;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->id == raft->self ||
            (!progress_is_absent(raft, progress, leadership->awake_ns) && !progress->no_space))
            present |= (member_set)1 << position;
        if (is_starved(raft, leadership, progress))
            starved |= (member_set)1 << position;
    }
    return (present & starved) != 0 && !trust_quorum(raft, present & ~starved);
}

bool supply_has_failed(const struct raft *raft, const struct leadership *leadership)
{
    bool any = false;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (!is_starved(raft, leadership, progress))
            continue;
        if (progress->rejections != 0 && raft->divergence.cannot_snapshot)
            return true;
        any = true;
    }
    return any && supply_blocks_commit(raft, leadership);
}
