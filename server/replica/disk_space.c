/* disk_space.c - see disk_space.h. */
#include "server/replica/disk_space.h"

#include "common/clock.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/rules/safeguards/reserve.h"

#define MEASURE_NS NS_PER_S
/* Long enough to learn that the others have committed without this server. */
#define BORROW_AFTER_NS (2 * NS_PER_S)

/* Snapshot files besides the newest: a fallback, one in use by a peer or a backup, a partial one.
 */
static u64 other_snapshot_bytes(const struct server *server)
{
    u64 bytes = server->disk_space.budget.snapshot_bytes;
    return bytes - u64_min(bytes, server->raft.snapshot.size);
}

/* An estimate. */
static u64 next_snapshot_bytes(const struct raft *raft)
{
    const struct quota_usage *usage = &raft->usage;
    return usage->supported ? usage->used_bytes + usage->uncounted_bytes : raft->snapshot.size;
}

/* Succeeds only while no file is being written or removed. */
static bool measure(struct server *server, u64 now_ns)
{
    struct server_disk_space *space = &server->disk_space;
    const struct disk_budget *budget = &space->budget;
    u64 jobs;
    u64 other_bytes_before = other_snapshot_bytes(server);
    if (server_snapshot_is_going_on(server) || server->snapshot.remove_due ||
        !snapshot_thread_is_idle(&server->snapshot.thread, &jobs) ||
        !storage_measure(server->storage, jobs != space->snapshot_jobs, &space->budget))
        return false;
    space->snapshot_jobs = jobs;
    space->measure_ns = now_ns + MEASURE_NS;
    u64 other_bytes = other_snapshot_bytes(server);
    if (other_bytes < other_bytes_before) /* the last failure says nothing about the next attempt */
        server->snapshot.retry_ns = 0;
    server->snapshot.remove_due =
        other_bytes > 0 && (space->tight || budget->snapshot_bytes > budget->share_bytes);
    u64 state_bytes = u64_min(budget->share_bytes, budget->free_bytes + other_bytes);
    server->raft.capacity.disk_bytes = budget->log_bytes != 0 ? u64_max(state_bytes, 1) : 0;
    server->raft.backlog_bytes_max = budget->backlog_bytes;
    return true;
}

/* Whether a snapshot taken now would free a segment, or replace a much larger snapshot. */
static bool snapshot_frees_space(const struct server *server)
{
    const struct raft *raft = &server->raft;
    u64 end = storage_oldest_segment_end(server->storage);
    u64 small_bytes = 2 * next_snapshot_bytes(raft) + server->disk_space.budget.free_bytes;
    return (raft->snapshot.last.index < end && end <= raft->last_applied) ||
           (raft->usage.supported && raft->snapshot.size > small_bytes &&
            raft->snapshot.last.index < raft->last_applied);
}

/* Whether the cluster waits for this server to store an election, a delete, or entries that
 * precede them. Entries of the current term commit without later ones, and then free the log. */
static bool cluster_needs_segment(const struct server *server)
{
    const struct raft *raft = &server->raft;
    if (raft->room_bytes < u64_max(ROOM_TO_LEAD, reserve_floor_bytes(raft)))
        return true;
    bool commit_is_due = raft->last_applied < raft->log.last_index &&
                         log_last(&raft->log).term == raft->current_term;
    return !commit_is_due &&
           (raft->refused_bytes != 0 || (server->lead != NULL && server->lead->awaits_room));
}

static bool snapshot_fits(const struct server *server)
{
    return next_snapshot_bytes(&server->raft) <= server->disk_space.budget.free_bytes;
}

/* Whether waiting cannot free a segment. A server that a quorum has left behind does not give up:
 * the deletes commit without it, and it needs its free space for the smaller snapshot. */
static bool waiting_is_futile(const struct server *server, bool failed)
{
    const struct raft *raft = &server->raft;
    if (storage_oldest_segment_end(server->storage) > raft->last_applied)
        return true;
    return failed && !snapshot_fits(server) &&
           (raft->leader == raft->self || raft->heard_commit_index <= raft->log.last_index);
}

static void protect_reserve(struct server *server, u64 log_disk_bytes, u64 now_ns)
{
    struct server_disk_space *space = &server->disk_space;
    u64 limit = server->machine->ops->snapshot_begin != NULL ? space->budget.log_bytes : 0;
    bool failed = limit != 0 && server->snapshot.retry_ns != 0 && snapshot_frees_space(server) &&
                  other_snapshot_bytes(server) == 0;
    if (!space->blocked || !waiting_is_futile(server, failed) || !cluster_needs_segment(server))
        space->borrow_ns = 0;
    else if (space->borrow_ns == 0 || log_disk_bytes > space->log_disk_bytes) /* one per wait */
        space->borrow_ns = now_ns + BORROW_AFTER_NS;
    space->log_disk_bytes = log_disk_bytes;
    bool borrows = limit != 0 && space->borrow_ns != 0 && now_ns >= space->borrow_ns;
    if (borrows)
        log_disk_bytes += server->options.segment_bytes;
    server->raft.overdrawn = failed && log_disk_bytes > limit && !snapshot_fits(server);
    storage_limit_log(server->storage, borrows ? log_disk_bytes : limit, failed);
}

static void relieve(struct server *server, bool measured, u64 now_ns)
{
    struct server_disk_space *space = &server->disk_space;
    const struct disk_budget *budget = &space->budget;
    struct storage_status log;
    storage_status(server->storage, &log);
    bool known = budget->log_bytes != 0;
    bool at_limit = log.disk_bytes + server->options.segment_bytes > budget->log_bytes;
    space->blocked = known && !storage_has_spare(server->storage) &&
                     (at_limit || storage_shortage(server->storage) == ERROR_NO_SPACE);
    space->tight = known && (space->blocked || log.log_bytes > budget->log_bytes / 2 ||
                             budget->free_bytes < budget->share_bytes);
    if (measured)
        protect_reserve(server, log.disk_bytes, now_ns);
    if (!space->tight)
        return;
    /* The last compaction keeps a segment that was then the newest. */
    storage_compact(server->storage, server->raft.log.base.index + 1);
    server_snapshot_drop_partial(server);
    if (!server_snapshot_is_going_on(server) && snapshot_frees_space(server))
        server->snapshot.wanted = true;
}

void server_manage_disk_space(struct server *server)
{
    const struct server_disk_space *space = &server->disk_space;
    struct raft *raft = &server->raft;
    u64 now_ns =
        server->loop_time.began_ns != 0 ? server->loop_time.began_ns : clock_monotonic_ns();
    if (raft->leader != SERVER_NONE)
        storage_release_segments(server->storage);
    bool measured = (now_ns >= space->measure_ns || space->blocked) && measure(server, now_ns);
    if (measured || space->tight || !storage_has_spare(server->storage))
        relieve(server, measured, now_ns);
    if (measured && server->lead != NULL &&
        leadership_wants_snapshot(raft, &server->lead->leadership, next_snapshot_bytes(raft)))
        server->snapshot.wanted = true;
    raft->awaits_segment =
        !storage_has_spare(server->storage) && storage_room_soon(server->storage) >= ROOM_TO_LEAD;
    enum error_code code = raft->overdrawn ? ERROR_NO_SPACE : storage_shortage(server->storage);
    raft->shortage = code == ERROR_NONE     ? SHORTAGE_NONE
                     : code == ERROR_SYSTEM ? SHORTAGE_DESCRIPTORS
                                            : SHORTAGE_SPACE;
}

void server_disk_outdate(struct server *server)
{
    server->disk_space.measure_ns = 0;
}

bool server_disk_is_outdated(const struct server *server)
{
    return server->disk_space.measure_ns == 0;
}

bool server_disk_fits_repair(const struct server *server)
{
    const struct disk_budget *budget = &server->disk_space.budget;
    return budget->log_bytes == 0 ||
           budget->free_bytes + budget->snapshot_bytes >= 3 * server->raft.snapshot.size;
}

bool server_disk_spares_copy(const struct server *server)
{
    const struct disk_budget *budget = &server->disk_space.budget;
    const struct raft *raft = &server->raft;
    /* The quota counts more than a snapshot holds. Assume the same excess for the leader's. */
    u64 own_bytes = u64_max(next_snapshot_bytes(raft), raft->snapshot.size);
    u64 data_bytes = u64_max(own_bytes, raft->incoming.name.size + own_bytes - raft->snapshot.size);
    return budget->log_bytes == 0 || data_bytes + raft->snapshot.size / 3 <= budget->share_bytes;
}
