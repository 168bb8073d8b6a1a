/* holds.c - see holds.h. */
#include "tools/raftsim/checks/holds.h"

#include "server/storage/inside.h"
#include "tools/raftsim/checks/checks_see.h"

/* The step design resets its log before it counts the install. */
static bool has_installed(const struct server *server, const struct hold *hold)
{
    return server->snapshot.installed != hold->installs ||
           server->raft.log.base.index > hold->applied;
}

/* A step can renew the hold or change a limit, before or after it compacts. So the limits from both
 * before and after the step must require the entry. */
static bool has_dropped(const struct sim_server *server, const struct hold *hold)
{
    const struct server *replica = server->server;
    u64 index = replica->snapshot.archive_index;
    if (hold->index == 0 || hold->process != server->incarnation || index < hold->index ||
        index > replica->raft.log.base.index || has_installed(replica, hold))
        return false;
    const struct storage *storage = replica->storage;
    u64 segments = storage->segment.id - hold->segment + 1;
    u64 bytes = segments * u64_max(hold->segment_bytes, storage->segment.size);
    u64 interval = u64_min(hold->interval, replica->options.snapshot_log_bytes);
    return bytes <= HOLD_SNAPSHOT_INTERVALS * interval &&
           skewed_clock_local_ns(&server->clock, server->cluster->world.now_ns) < hold->until_ns;
}

void holds_check(const struct sim_server *server, struct hold *hold)
{
    const struct server *replica = server->server;
    const struct hold before = *hold;
    u64 index = replica->snapshot.archive_index;
    hold->index = 0;
    /* A disk with a size can be short of space for only a part of a step. */
    if (index == 0 || replica->disk_space.budget.log_bytes != 0)
        return;
    if (has_dropped(server, &before))
        cluster_fail(server->cluster, "holds are kept", cluster_set_of(server->id),
                     "server %u has compacted entry " U64 ", which the archiver holds", server->id,
                     index);
    struct log_row row;
    u64 end;
    if (index > replica->raft.log.base.index &&
        log_index_find(&replica->storage->index, index, &row, &end))
        *hold = (struct hold){.index = index,
                              .segment = row.segment,
                              .segment_bytes = replica->storage->segment.size,
                              .until_ns = replica->snapshot.archive_until_ns,
                              .process = server->incarnation,
                              .installs = replica->snapshot.installed,
                              .applied = replica->raft.last_applied,
                              .interval = replica->options.snapshot_log_bytes};
}
