/* end_marker.h - the thread that keeps the end mark (end_mark.h) close behind the log.
 *
 * A fixed delay after a batch that no mark covers, it marks the newest durable batch. So the last
 * write before a pause is marked too, an idle server writes nothing, and no append waits for it.
 * It writes only slot A of `metadata`, so term and vote always have a copy that is not in flight.
 *
 * Any other writer of that file must hold the marker meanwhile.
 *
 * Thread: any, except where noted. */
#ifndef MAILRAFT_STORAGE_END_MARKER_H
#define MAILRAFT_STORAGE_END_MARKER_H

#include "common/sync.h"
#include "server/storage/metadata.h"

struct end_marker {
    u64 delay_ns;                                     /* 0: it is not enabled */
    void (*fail)(void *context, struct error *error); /* called on its thread, which then ends */
    void *context;
    struct thread thread;

    struct mutex lock; /* a leaf; never held while the disk is used */
    struct condition changed;
    struct metadata_file saved; /* as last written. Guarded by lock, as all below. */
    u64 durable;                /* sequence number of the newest synced batch */
    u64 due_ns;                 /* of the next mark; 0: none is needed */
    bool is_held;               /* the file is being written */
    bool stopping;
};

/* Nothing is marked until end_marker_enable. */
void end_marker_init(struct end_marker *marker);
/* Waits for a mark that is being saved, and saves no further one. Blocks. */
void end_marker_deinit(struct end_marker *marker);

/* `saved` is the file as it is now. */
void end_marker_enable(struct end_marker *marker, const struct metadata_file *saved, u64 delay_ns,
                       void (*fail)(void *context, struct error *error), void *context);

/* The batch with this sequence number is synced. Never waits for the disk. Errors: ERROR_SYSTEM
 * if the thread cannot be started; the next call tries again. Thread: the server's. */
WARN_UNUSED enum error_code end_marker_note_batch(struct end_marker *marker, u64 sequence,
                                                  struct error *error);

/* Blocks while a mark is being saved. */
void end_marker_hold(struct end_marker *marker);
/* `saved` is what the holder has written. NULL: that has failed, and nothing more is marked. */
void end_marker_release(struct end_marker *marker, const struct metadata_file *saved);

#endif
