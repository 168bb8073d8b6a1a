/* compact.c - see compact.h. */
#include "server/replica/snapshots/compact.h"

#include "common/clock.h"
#include "server/replica/snapshots/snapshot.h"

enum {
    LAGGING_FACTOR = 4 /* a log of so many times snapshot-log-bytes waits for no peer */
};

/* Trailing entries take at most this much, or snapshot-log-bytes if that is more. */
#define TRAILING_BYTES (64 * MIB)

static u64 trailing_entries(const struct server *server)
{
    u64 bytes = u64_max(TRAILING_BYTES, server->options.snapshot_log_bytes);
    if (server->disk_space.tight)
        return 0;
    return u64_min(
        server->options.trailing_entries,
        storage_entries_within(server->storage, server->raft.snapshot.last.index, bytes));
}

/* The entries through the snapshot's last that an archiver needs: those that it lacks, and the one
 * before, which it compares. 0 if they are gone, exceed `bytes`, or disk space is short. */
static u64 archiver_entries(const struct server *server, u64 bytes)
{
    const struct server_snapshot *self = &server->snapshot;
    u64 last = server->raft.snapshot.last.index;
    if (self->archive_index == 0 || self->archive_index > last + 1 || server->disk_space.tight ||
        clock_monotonic_ns() >= self->archive_until_ns)
        return 0;
    /* Entries before the log's base can be read until their segment is removed. */
    struct storage_status status;
    storage_status(server->storage, &status);
    if (self->archive_index < status.first_index)
        return 0;
    u64 lacking = last + 1 - self->archive_index;
    return lacking <= storage_entries_within(server->storage, last, bytes) ? lacking + 1 : 0;
}

struct compaction_limits server_snapshot_limits(const struct server *server)
{
    const struct server_options *options = &server->options;
    u64 enough = u64_max(options->snapshot_log_bytes,
                         server->raft.snapshot.size / 100 * options->snapshot_ratio_percent);
    u64 forced = server->disk_space.blocked ? storage_oldest_segment_end(server->storage) : 0;
    u64 lagging_bytes = enough * LAGGING_FACTOR;
    u64 kept = u64_max(trailing_entries(server), archiver_entries(server, lagging_bytes));
    return (struct compaction_limits){kept, lagging_bytes, forced};
}

u64 server_snapshot_log_bytes(struct server *server)
{
    struct storage_status status;
    storage_status(server->storage, &status);
    return status.log_bytes;
}

void server_snapshot_compact(struct server *server, u64 index)
{
    events_note_changes(&server->events);
    server_snapshot_note_disk_busy(server);
    storage_compact(server->storage, index + 1);
}

void server_snapshot_remove_old(struct server *server, const struct leadership *leadership)
{
    struct server_snapshot *self = &server->snapshot;
    struct entry_id used[SERVERS_MAX];
    u32 count = 0;
    if (!self->remove_due || self->going_on)
        return;
    self->remove_due = false;
    /* A slow reader must not keep the space that the next snapshot needs to free the log. */
    bool serves_readers = !server->disk_space.blocked || self->retry_ns == 0;
    u32 peers = leadership != NULL && serves_readers ? leadership->count : 0;
    for (u32 position = 0; position < peers; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (install_uses(&server->raft, leadership, progress->snapshot.last))
            used[count++] = progress->snapshot.last;
    }
    /* No commit depends on a backup, so it yields as soon as a snapshot or segment does not fit. */
    bool lacks_space = snapshot_thread_no_space(&self->thread) ||
                       storage_shortage(server->storage) == ERROR_NO_SPACE;
    if (serves_readers && !lacks_space && count < SERVERS_MAX &&
        clock_monotonic_ns() < self->pinned_until_ns)
        used[count++] = self->pinned;
    /* A fallback must fit into the current snapshot's share, or the next one may find no space. */
    const struct disk_budget *budget = &server->disk_space.budget;
    bool crowded = server->disk_space.tight || budget->snapshot_bytes > budget->share_bytes;
    u64 fallback_from = crowded ? UINT64_MAX : server->raft.log.base.index;
    snapshot_thread_remove_old(&self->thread, fallback_from, used, count);
}

/* §7: what a snapshot stands for, and nobody is about to be sent, the log may forget. */
void server_compact(struct server *server, const struct leadership *leadership)
{
    struct raft *raft = &server->raft;
    struct compaction_limits limits = server_snapshot_limits(server);
    if (raft->snapshot.last.index <= raft->log.base.index + limits.trailing_entries)
        return;
    u64 index = compaction_index(raft, leadership, &limits, server_snapshot_log_bytes(server),
                                 clock_monotonic_ns());
    if (index == 0)
        return;
    log_compact(&raft->log, index);
    server_snapshot_compact(server, index);
}
