/* remains.h - reads what can still be verified of a corrupt data directory, for a forced new
 * cluster.
 *
 * A starting server (recovery.h) drops whatever is in doubt, because a leader can send it again.
 * Here no other copy exists. So every batch counts that passes its own checksums and provably
 * continues the entries before it, whatever the header or size of its file, and even if a start has
 * cut it off since. Entries after a gap are never used: the result is always a prefix of a log.
 *
 * Thread: one at a time. Blocks. Changes nothing. */
#ifndef MAILRAFT_STORAGE_REMAINS_H
#define MAILRAFT_STORAGE_REMAINS_H

#include "server/storage/log_index.h"
#include "server/storage/storage.h"

struct remains {
    struct metadata metadata; /* if it is lost: only directory_id and current_term */
    bool metadata_lost;
    u64 last_index;    /* of the last usable entry */
    u64 reached_index; /* the log is known to have reached this far */
    bool end_unknown;  /* it may have reached further */
    u64 commit_hint;
};

/* Like storage_inspect, but reads on despite corrupt or missing files.
 * Errors: ERROR_MISSING (not a data directory), ERROR_LOCKED, ERROR_MISMATCH, ERROR_IO. */
WARN_UNUSED enum error_code storage_salvage(struct vfs *vfs, struct report *report,
                                            const struct storage_loader *loader,
                                            struct remains *remains, struct error *error);

/* Its last step: fills `index` with the entries that follow `snapshot`, and completes `remains`,
 * whose metadata is set. */
WARN_UNUSED enum error_code remains_read_log(struct vfs *vfs, struct report *report,
                                             struct entry_id snapshot, struct log_index *index,
                                             struct remains *remains, struct error *error);

#endif
