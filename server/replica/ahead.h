/* ahead.h - keeps a server that was ahead of its leader (rules/safeguards/lost_commit.h) out of the
 * cluster.
 *
 * Its directory holds the only copy of committed entries. After a restart it could be elected and
 * contradict newer commits, or be overwritten by a snapshot. A marker file prevents that restart.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_AHEAD_H
#define MAILRAFT_REPLICA_AHEAD_H

#include "common/report.h"
#include "common/vfs.h"
#include "server/rules/message.h"

/* Saves the marker, and sets `*failure`. `what` is the evidence against `leader`. */
void ahead_stop(struct vfs *vfs, struct report *report, const char *what, server_id leader,
                struct error *failure);

/* Errors: ERROR_MISMATCH if the marker exists; those of the vfs. */
WARN_UNUSED enum error_code ahead_check_start(struct vfs *vfs, struct error *error);

#endif
