/* gap.h - keeps a sole voter from dropping a log that no usable snapshot precedes.
 *
 * Any other server drops such a log and recovers from the leader. A sole voter has no leader to
 * recover from, so its files are all that is left of the data.
 *
 * Thread: the server's, in storage_open. */
#ifndef MAILRAFT_STORAGE_GAP_H
#define MAILRAFT_STORAGE_GAP_H

#include "server/storage/recovery.h"
#include "server/storage/storage.h"

/* Fails if entries are missing between `snapshot_index` and the log, and the newest configuration
 * in the files has no other voter. If they have lost it, `seems_alone` decides. Writes nothing.
 * Errors: ERROR_CORRUPT, and those of the vfs. Blocks. */
WARN_UNUSED enum error_code gap_check(struct storage *storage, const struct recovered *recovered,
                                      u64 snapshot_index, bool seems_alone, struct error *error);

#endif
