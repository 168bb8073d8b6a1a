/* log_writer.h - the thread that writes and syncs one log batch while the server thread continues.
 *
 * The writer knows nothing of the log. It gets a file, an offset and the bytes, and posts
 * MAIL_SYNCED when they are on disk or have failed. The mail is only a wake-up: the result is
 * fetched with log_writer_finish, so late or duplicate mail cannot be mistaken for a completion.
 *
 * Thread: the server's calls, the job is inside. */
#ifndef MAILRAFT_STORAGE_LOG_WRITER_H
#define MAILRAFT_STORAGE_LOG_WRITER_H

#include "common/liveness.h"
#include "common/sync.h"
#include "common/vfs.h"
#include "server/mail/mail.h"
#include "server/storage/end_marker.h"

/* Everything it points to is borrowed until log_writer_finish has returned true. */
struct log_write {
    struct vfs_file *file;
    const struct iovec *pieces;
    int piece_count;
    u64 offset;
    struct liveness *liveness;            /* shows the write to the watchdog; may be NULL */
    const struct metadata_file *metadata; /* its end mark is saved after the sync; may be NULL */
    struct end_marker *marker;            /* is held for that */

    /* The result. */
    u64 began_ns;
    u64 written_ns;
    u64 synced_ns;
    struct error error;
};

struct log_writer {
    struct mail_slot *slot; /* set before the thread starts */
    struct thread thread;
    struct mutex lock; /* a leaf; never held while the disk is used or mail is posted */
    struct condition changed;
    struct log_write *queued; /* not yet taken by any thread. Guarded by lock. */
    bool done;                /* the newest write has its result. Guarded by lock. */
    bool mail_due;            /* for that result, whichever thread got it. Guarded by lock. */
    bool stopping;            /* Guarded by lock. */
};

void log_writer_init(struct log_writer *writer);
/* Waits for a write that has begun, and drops one that has not. Blocks. */
void log_writer_deinit(struct log_writer *writer);

/* Starts the thread unless it runs already. Returns false if no thread can be created now. */
WARN_UNUSED bool log_writer_start(struct log_writer *writer, struct mail_slot *slot);

/* Queues a write. The previous one must have been finished. */
void log_writer_submit(struct log_writer *writer, struct log_write *write);

/* Whether the submitted write has its result. With `wait`, blocks until it has. */
bool log_writer_finish(struct log_writer *writer, bool wait);

#endif
