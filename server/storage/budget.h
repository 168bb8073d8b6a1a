/* budget.h - how the disk is divided, so that the next snapshot always fits.
 *
 * The log shrinks only after a snapshot, so a log that takes the last free byte is stuck. The space
 * available to a server is its own files plus what is free. Two segments are set aside, and a third
 * of the rest, one share, is the quota. Five sixths of the rest are reserved for the current
 * snapshot and the next, because the entry that crosses the quota is accepted: each may exceed its
 * share by a quarter. Further segments get the last sixth.
 *
 * Rejected: a reserve that follows the size of the state. One small entry can grow the state to the
 * quota, and a follower can be sent a snapshot of that size at any time. A preallocated file of the
 * full size would take most of a shared disk from a server that has no data.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_STORAGE_BUDGET_H
#define MAILRAFT_STORAGE_BUDGET_H

#include "server/storage/storage.h"

struct disk_budget {
    u64 log_bytes;      /* limit for all segments; 0: the size of the disk is unknown */
    u64 share_bytes;    /* one share: the largest state that this disk can carry */
    u64 backlog_bytes;  /* uncommitted records that leave a full log's oldest segment committed */
    u64 free_bytes;     /* as measured */
    u64 snapshot_bytes; /* of all snapshot files, as measured */
};

/* Measures the disk, while no snapshot file is being written or removed. Returns false, with
 * `budget` unchanged, if a segment was being created or removed. Blocks briefly. */
bool storage_measure(struct storage *storage, bool snapshots_changed, struct disk_budget *budget);

/* Limits the size of all segments (0: no limit). Writes that need more wait for compaction; with
 * `is_final` they find the disk full. */
void storage_limit_log(struct storage *storage, u64 bytes, bool is_final);

/* Why the log cannot continue after the current segment: ERROR_NO_SPACE, or ERROR_SYSTEM for lack
 * of file descriptors. ERROR_NONE if it can. */
enum error_code storage_shortage(struct storage *storage);

bool storage_has_spare(struct storage *storage);

/* A start that finds entries lost removes no segment, since a forced new cluster may need them.
 * Call this once a leader is known, which has the entries. */
void storage_release_segments(struct storage *storage);

/* False if storage_reset would stop the server for lack of disk space. Ignores the log limit. */
bool storage_can_reset(struct storage *storage);

/* The last index in the oldest segment; UINT64_MAX if that segment is still being written. */
u64 storage_oldest_segment_end(struct storage *storage);

/* How many entries up to `last` fit in about `bytes`; UINT64_MAX: all that are stored. */
u64 storage_entries_within(struct storage *storage, u64 last, u64 bytes);

#endif
