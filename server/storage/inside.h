/* inside.h - what the files of the door share: storage.c, open.c and read.c. Private to them. */
#ifndef MAILRAFT_STORAGE_INSIDE_H
#define MAILRAFT_STORAGE_INSIDE_H

#include "common/sync.h"
#include "server/storage/known_peers.h"
#include "server/storage/log_index.h"
#include "server/storage/log_writer.h"
#include "server/storage/metadata.h"
#include "server/storage/preparer.h"
#include "server/storage/recovery.h"
#include "server/storage/segment.h"
#include "server/storage/starts.h"
#include "server/storage/storage.h"

/* The batch that the writer has been given. */
struct batch_in_flight {
    u32 count; /* of its records; 0: there is no such batch */
    u64 first;
    struct span *spans; /* one reference each */
    u32 span_count;
    struct log_write write;
};

/* What the checks of deleted.h have verified. */
struct verified_files {
    struct file_check *check; /* NULL until it is first needed */
    bool overwritten;         /* the last result for the log and the metadata */
    u64 broken_segment;       /* the newest that was bad when last checked while open; 0: none */
    u64 *stamps;              /* of the closed segments from first_stamped on; 0: not verified */
    u64 first_stamped;
    size_t stamp_count;
    struct snapshot_info snapshot;     /* to be checked next */
    struct snapshot_info bad_snapshot; /* failed the last check; zeros: none */
};

/* Fields without a word are the server thread's. */
struct storage {
    struct vfs *vfs;
    struct report *report;
    u64 available_bytes; /* own files plus free space, as last measured; 0: not yet; UINT64_MAX: the
                            disk has no size */
    bool space_is_estimated;             /* the last measurement of the free space failed */
    bool snapshots_unmeasured;           /* the same for the snapshot files */
    struct metadata_file metadata;       /* server thread only */
    struct known_peers_file known_peers; /* server thread only */
    struct starts starts;
    struct verified_files verified;
    bool holds_segments; /* none is removed until storage_release_segments */
    u64 unused_before;   /* segments below this ID are no part of the log */
    bool read_only;      /* storage_inspect: repairs are made in memory only */
    u64 directory_id;
    u64 record_bytes_max; /* storage_options' */

    /* Where the next batch goes. Server thread only. */
    struct segment_info segment;
    struct vfs_file *file;
    u64 offset;
    u64 written_end; /* through here the segment was written, be it with zeros; segment_stretch */
    u64 told_offset; /* what the job was last told of it; 0: nothing in this segment */
    u64 sequence;    /* of the last batch */
    struct entry_id last; /* where that batch ends the log */
    u64 newest_segment;   /* where it is; `segment` may be one that is only to be left */
    struct iovec *pieces; /* of the batch that is being written, */
    u32 piece_capacity;
    u8 header[BATCH_HEADER_SIZE]; /* and its header */
    size_t skipped_snapshots;     /* so many of the newest were unusable at the start */
    bool skipped_body;            /* of the snapshot that was used */
    struct batch_in_flight flight;
    struct storage_timing timing;
    struct report_limit marker_lines;
    struct liveness *liveness; /* borrowed; NULL: nobody cares for when the thread waits */

    struct mutex lock;       /* a leaf */
    struct log_index index;  /* Guarded by lock. */
    struct error failure;    /* ERROR_NONE: none; else final. Guarded by lock. */
    _Atomic bool has_failed; /* set behind `failure`: who finds it false need not lock */

    struct preparer preparer; /* has a lock of its own */
    struct log_writer writer; /* the same */
    struct end_marker marker; /* the same */
};

void storage_release_flight(struct batch_in_flight *flight);

void storage_enable_marker(struct storage *storage, u64 delay_ns);

/* Says so if the storage has failed for good. Thread: any. */
WARN_UNUSED enum error_code storage_failed(struct storage *storage, struct error *error);

/* Reads records of live entries from `first` on into `to`, at most `bytes_max` bytes but at least
 * one. Errors: ERROR_MISSING, ERROR_CORRUPT, ERROR_IO. Thread: any. */
WARN_UNUSED enum error_code storage_read_entries(struct storage *storage, u64 first, u64 bytes_max,
                                                 struct buffer *to, u32 *count,
                                                 struct error *error);

/* The log ends with `last`, which it holds: what is behind it is not live any more. What it keeps
 * need not be committed; `commit_hint` says how far that is known. Blocks. */
WARN_UNUSED enum error_code storage_cut(struct storage *storage, struct entry_id last,
                                        u64 commit_hint, struct error *error);

/* The free space of the disk, or VFS_NO_SIZE. Errors: ERROR_IO. */
WARN_UNUSED enum error_code storage_free_bytes(struct storage *storage, u64 *bytes,
                                               struct error *error);

#endif
