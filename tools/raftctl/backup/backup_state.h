/* backup_state.h - checks that the data in a backup matches its digest, without loading it.
 *
 * The file's checksums cannot show that: they were computed from the server's memory, and servers
 * up to 0.3.0 do not verify their snapshots. The state of a custom state machine always passes.
 * Thread: any, one at a time. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_BACKUP_STATE_H
#define MAILRAFT_TOOLS_RAFTCTL_BACKUP_STATE_H

#include "common/error.h"
#include "server/machine/machine.h"

/* Starts as all zero. */
struct backup_state {
    bool started;
    struct machine *verifier; /* NULL: a custom state machine */
};

/* Takes the next block of the snapshot file. */
void backup_state_add(struct backup_state *state, const u8 *data, size_t size);

/* Call this once, after the last block. Errors: ERROR_CORRUPT. */
WARN_UNUSED enum error_code backup_state_end(struct backup_state *state, struct error *error);

void backup_state_deinit(struct backup_state *state);

#endif
