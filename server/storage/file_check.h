/* file_check.h - the thread that reads back a few bytes of each file, to find those that another
 * program has overwritten (deleted.h). The server thread must not: a read can block on a stalled
 * disk. A failed read proves nothing, and is ignored.
 *
 * Thread: the server's calls. Only file_check_destroy blocks. */
#ifndef MAILRAFT_STORAGE_FILE_CHECK_H
#define MAILRAFT_STORAGE_FILE_CHECK_H

#include "server/storage/log_index.h"
#include "server/storage/storage.h"

enum { CLOSED_PER_CHECK = 8 };

struct closed_segment {
    struct log_row row; /* its last one */
    u64 end;            /* the index after that row */
    u64 stamp;
    bool differs; /* result */
};

/* What the files must hold. They may hold more by the time they are read. */
struct file_job {
    u64 metadata_version;
    u64 peers_version;
    u64 spare;   /* a segment's ID; 0: none */
    u64 segment; /* the one that is being written; 0: none */
    u64 offset;  /* of the first batch to check in it; advanced to the last one if all are there */
    u64 end;     /* of its synced batches */
    struct closed_segment closed[CLOSED_PER_CHECK];
    u32 closed_count;
    struct snapshot_info snapshot; /* size 0: none */

    /* Results. */
    bool slots_differ;
    bool spare_differs;
    bool segment_differs;
    bool snapshot_differs;
};

struct file_check;

/* NULL if no thread can be started now. */
struct file_check *file_check_create(struct vfs *vfs, u64 directory_id);
/* NULL is a no-op. */
void file_check_destroy(struct file_check *check);

/* The last job, which is the caller's until file_check_run; NULL while it runs. */
struct file_job *file_check_job(struct file_check *check);
void file_check_run(struct file_check *check);

#endif
