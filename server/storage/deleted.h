/* deleted.h - detects files that another program has deleted, replaced or overwritten in the data
 * directory. Writes to an open file still succeed then, but do not survive a restart.
 *
 * An open file must still have its name, and every file must hold what was last written to it. So
 * touch, chown and an identical copy of a closed file raise no alarm.
 *
 * Thread: the server's, once a second. It only looks up names, which the kernel normally has
 * cached. file_check.h reads the contents, and a later call reports the result. */
#ifndef MAILRAFT_STORAGE_DELETED_H
#define MAILRAFT_STORAGE_DELETED_H

#include "common/types.h"

struct storage;

/* Checks the directory, its lock, the metadata, the peers' identities and all segments in use. */
bool storage_log_is_deleted(struct storage *storage);

/* Checks that the snapshot has this size and ends with this checksum. */
bool storage_snapshot_is_deleted(struct storage *storage, struct entry_id last, u64 size,
                                 u32 checksum);

#endif
