/* disk_space.c - see disk_space.h. */
#include "server/replica/disk_space.h"

#include "common/clock.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/rules/reserve.h"

#define MEASURE_NS     NS_PER_S
#define BLOCKED_NS_MAX (2 * NS_PER_S)

static void measure(struct server *server, u64 now_ns)
{
    struct server_disk_space *space = &server->disk_space;
    const struct disk_budget *budget = &space->budget;
    struct raft *raft = &server->raft;
    bool receives =
        raft->incoming.received > 0 && raft->incoming.name.last.index > raft->commit_index;
    u64 jobs;
    if (server_snapshot_is_going_on(server) || server->snapshot.remove_due || receives ||
        !snapshot_thread_is_idle(&server->snapshot.thread, &jobs) ||
        !storage_measure(server->storage, jobs != space->snapshot_jobs, &space->budget))
        return;
    space->snapshot_jobs = jobs;
    space->measure_ns = now_ns + MEASURE_NS;
    /* Older snapshots are kept as a fallback, for a peer or for a backup, and will be removed. */
    u64 older_bytes = budget->snapshot_bytes - u64_min(budget->snapshot_bytes, raft->snapshot.size);
    if (older_bytes > 0 &&
        (budget->free_bytes < budget->share_bytes || budget->snapshot_bytes > budget->share_bytes))
        server->snapshot.remove_due = true;
    u64 state_bytes = u64_min(budget->share_bytes, budget->free_bytes + older_bytes);
    raft->capacity.disk_bytes = budget->log_bytes != 0 ? u64_max(state_bytes, 1) : 0;
}

/* Whether a snapshot taken now would free a segment, or replace a much larger snapshot. */
static bool snapshot_frees_space(const struct server *server)
{
    const struct raft *raft = &server->raft;
    const struct disk_budget *budget = &server->disk_space.budget;
    if (raft->usage.supported &&
        raft->snapshot.size > 2 * raft->usage.used_bytes + budget->free_bytes &&
        raft->last_applied > raft->snapshot.last.index)
        return true;
    /* A snapshot that ends with the segment may have been taken while that was the newest one. */
    u64 end = storage_oldest_segment_end(server->storage);
    return raft->snapshot.last.index <= end && end <= raft->last_applied &&
           raft->snapshot.last.index < raft->last_applied;
}

/* A server that a quorum has left behind keeps its free space for a snapshot. */
static bool is_left_behind(const struct raft *raft)
{
    return raft->leader != raft->self && raft->heard_commit_index > raft->log.last_index;
}

/* Whether this server has refused an entry that no quorum has stored either. */
static bool blocks_commit(const struct raft *raft)
{
    return raft->leader != raft->self && raft->refused_bytes != 0 && !is_left_behind(raft);
}

/* Whether `condition` has been true for BLOCKED_NS_MAX. `*since_ns` is 0 while it is false. */
static bool persists(bool condition, u64 *since_ns, u64 now_ns)
{
    if (!condition)
        *since_ns = 0;
    else if (*since_ns == 0)
        *since_ns = now_ns;
    return condition && now_ns >= *since_ns + BLOCKED_NS_MAX;
}

/* The limit is lifted when waiting cannot help: snapshots fail for another reason than space, the
 * oldest entries cannot commit until later ones are stored, such as a new leader's, or no snapshot
 * fits and the delete that would shrink it must follow an entry that was refused here. */
static void limit_log(struct server *server, bool no_space, u64 now_ns)
{
    struct server_disk_space *space = &server->disk_space;
    bool snapshotting = server_snapshot_is_going_on(server);
    bool idle = space->blocked && (no_space ? blocks_commit(&server->raft) : !snapshotting);
    bool cannot_snapshot =
        server->machine->ops->snapshot_begin == NULL || server->snapshot.retry_ns != 0;
    bool waits = server->raft.refused_bytes != 0 || server->raft.room_bytes < ROOM_TO_LEAD ||
                 (server->lead != NULL && server->lead->awaits_room);
    bool stuck = persists(idle, &space->blocked_ns, now_ns) && waits && !snapshotting;
    bool lifted = stuck || (idle && cannot_snapshot && !no_space);
    u64 limit = space->budget.log_bytes;
    /* Writes may have used the deletes' reserve before the snapshot failed. */
    bool lacks_reserve = no_space && server->raft.room_bytes < reserve_floor_bytes(&server->raft);
    if (persists(lacks_reserve && !is_left_behind(&server->raft), &space->no_reserve_ns, now_ns))
        limit += 2 * server->options.segment_bytes; /* it may be one over already */
    if (space->measure_ns != 0) /* until then, the limit from storage_open applies */
        storage_limit_log(server->storage, lifted ? 0 : limit, no_space);
}

static void relieve(struct server *server, u64 now_ns)
{
    struct server_disk_space *space = &server->disk_space;
    const struct disk_budget *budget = &space->budget;
    struct storage_status log;
    storage_status(server->storage, &log);
    bool known = budget->log_bytes != 0;
    bool at_limit = log.disk_bytes + server->options.segment_bytes > budget->log_bytes;
    space->blocked = known && !storage_has_spare(server->storage) &&
                     (at_limit || server->raft.shortage == SHORTAGE_SPACE);
    space->tight = known && (space->blocked || log.log_bytes > budget->log_bytes / 2 ||
                             budget->free_bytes < budget->share_bytes);
    if (space->tight && !server_snapshot_is_going_on(server) && snapshot_frees_space(server))
        server->snapshot.wanted = true;
    bool no_space = space->tight && snapshot_thread_no_space(&server->snapshot.thread);
    /* A segment beyond the limit is rationed from its start, or a burst would force another. */
    if (no_space && log.disk_bytes > budget->log_bytes && server->raft.shortage == SHORTAGE_NONE)
        server->raft.shortage = SHORTAGE_SPACE;
    limit_log(server, no_space, now_ns);
}

void server_manage_disk_space(struct server *server)
{
    const struct server_disk_space *space = &server->disk_space;
    enum error_code code = storage_shortage(server->storage);
    server->raft.shortage = code == ERROR_NONE     ? SHORTAGE_NONE
                            : code == ERROR_SYSTEM ? SHORTAGE_DESCRIPTORS
                                                   : SHORTAGE_SPACE;
    u64 now_ns =
        server->loop_time.began_ns != 0 ? server->loop_time.began_ns : clock_monotonic_ns();
    bool due = now_ns >= space->measure_ns;
    if (due)
        measure(server, now_ns);
    if (due || space->tight || !storage_has_spare(server->storage))
        relieve(server, now_ns);
}
