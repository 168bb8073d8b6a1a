/* budget.c - the disk budget of a pipe. The program at the other end owns the disk, so its size is
 * unknown and the log has no limit. */
#include "server/storage/budget.h"

bool storage_measure(struct storage *storage, bool snapshots_changed, struct disk_budget *budget)
{
    (void)storage;
    (void)snapshots_changed;
    *budget = (struct disk_budget){0};
    return true;
}

void storage_limit_log(struct storage *storage, u64 bytes, bool is_final)
{
    (void)storage;
    (void)bytes;
    (void)is_final;
}

void storage_release_segments(struct storage *storage)
{
    (void)storage;
}

bool storage_can_reset(struct storage *storage)
{
    (void)storage;
    return true;
}

enum error_code storage_shortage(struct storage *storage)
{
    (void)storage;
    return ERROR_NONE;
}

bool storage_has_spare(struct storage *storage)
{
    (void)storage;
    return true;
}

u64 storage_oldest_segment_end(struct storage *storage)
{
    (void)storage;
    return UINT64_MAX;
}

u64 storage_entries_within(struct storage *storage, u64 last, u64 bytes)
{
    (void)storage;
    (void)last;
    (void)bytes;
    return UINT64_MAX;
}
