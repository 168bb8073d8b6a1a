/* budget.c - see budget.h. */
#include "server/storage/budget.h"

#include "common/clock.h"
#include "server/storage/inside.h"
#include "server/storage/snapshot.h"

enum { SEGMENTS_MIN = 2, SHARES = 3 };

/* After a failed measurement: assumes that only this server's files have changed since the last
 * one. Returns false if there was none. */
static bool estimate_free_bytes(struct storage *storage, const struct error *why, u64 own_bytes,
                                u64 *free_bytes)
{
    if (!storage->space_is_estimated)
        REPORT(storage->report, REPORT_WARN, "storage",
               "free disk space is estimated from the last measurement: %s", why->text);
    storage->space_is_estimated = true;
    *free_bytes = storage->available_bytes - u64_min(storage->available_bytes, own_bytes);
    return storage->available_bytes != 0;
}

bool storage_measure(struct storage *storage, bool snapshots_changed, struct disk_budget *budget)
{
    u64 log_bytes = preparer_stable_bytes(&storage->preparer);
    if (log_bytes == 0)
        return false;
    struct error failure = {0};
    struct error ignored;
    u64 snapshot_bytes = budget->snapshot_bytes;
    u64 free_bytes;
    liveness_begin_wait(storage->liveness, clock_monotonic_ns());
    bool failed = storage_free_bytes(storage, &free_bytes, &failure) != ERROR_NONE;
    bool known = (failed ? storage->available_bytes : free_bytes) < UINT64_MAX / 2;
    if (known && (snapshots_changed || budget->log_bytes == 0 || storage->snapshots_unmeasured)) {
        storage->snapshots_unmeasured =
            snapshot_disk_bytes(storage->vfs, &snapshot_bytes, &ignored) != ERROR_NONE;
        if (storage->snapshots_unmeasured)
            snapshot_bytes = budget->snapshot_bytes;
    }
    liveness_end_wait(storage->liveness);
    if (preparer_stable_bytes(&storage->preparer) != log_bytes ||
        (failed &&
         !estimate_free_bytes(storage, &failure, log_bytes + snapshot_bytes, &free_bytes)))
        return false;
    storage->space_is_estimated = failed;
    *budget = (struct disk_budget){0};
    if (!failed)
        storage->available_bytes = known ? free_bytes + log_bytes + snapshot_bytes : UINT64_MAX;
    if (!known)
        return true;
    u64 available = storage->available_bytes;
    u64 segment_bytes = storage->preparer.segment_bytes;
    u64 fixed = SEGMENTS_MIN * segment_bytes;
    budget->share_bytes = (available - u64_min(available, fixed)) / SHARES;
    budget->log_bytes = fixed + budget->share_bytes / 2;
    /* Large records can leave half of a segment unused. */
    budget->backlog_bytes = (budget->log_bytes / segment_bytes - 1) * segment_bytes / 2;
    budget->free_bytes = free_bytes;
    budget->snapshot_bytes = snapshot_bytes;
    return true;
}

void storage_limit_log(struct storage *storage, u64 bytes, bool is_final)
{
    preparer_limit(&storage->preparer, bytes, is_final);
}

enum error_code storage_shortage(struct storage *storage)
{
    return preparer_shortage(&storage->preparer);
}

bool storage_has_spare(struct storage *storage)
{
    return preparer_largest(&storage->preparer) != 0;
}

void storage_release_segments(struct storage *storage)
{
    if (storage->holds_segments)
        preparer_remove_before(&storage->preparer, storage->unused_before);
    storage->holds_segments = false;
}

bool storage_can_reset(struct storage *storage)
{
    /* Two marks, because an earlier snapshot may still be waiting to be installed. */
    return storage->segment.size - storage->offset >= 2 * batch_total_size(0) ||
           !preparer_is_failing(&storage->preparer);
}

/* The first row at or after a position in the log. */
static size_t row_from(const struct storage *storage, u64 segment, u64 offset)
{
    size_t low = 0;
    size_t high = storage->index.count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct log_row *row = &storage->index.rows[middle];
        if (row->segment < segment || (row->segment == segment && row->offset < offset))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Only the server thread changes the index, so these two read it without the lock. */
u64 storage_oldest_segment_end(struct storage *storage)
{
    const struct log_index *index = &storage->index;
    size_t next = index->count > 0 ? row_from(storage, index->rows[0].segment + 1, 0) : 0;
    return next < index->count ? index->rows[next].first - 1 : UINT64_MAX;
}

u64 storage_entries_within(struct storage *storage, u64 last, u64 bytes)
{
    struct log_row row;
    u64 end;
    if (!log_index_find(&storage->index, last, &row, &end))
        return UINT64_MAX;
    u64 size = storage->segment.size; /* of older segments too, unless the setting changed */
    u64 position = row.segment * size + u64_min(row.offset, size - 1);
    position -= u64_min(position, bytes);
    size_t first = row_from(storage, position / size, position % size);
    return first == 0 ? UINT64_MAX : last + 1 - storage->index.rows[first].first;
}
