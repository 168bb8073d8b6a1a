/* deleted.h - detects files that another program has deleted from the data directory. Writes to
 * an open file still succeed then, but do not survive a restart.
 *
 * Thread: the server's. Only names are looked up, which the kernel normally has cached. */
#ifndef MAILRAFT_STORAGE_DELETED_H
#define MAILRAFT_STORAGE_DELETED_H

#include "common/types.h"

struct storage;

/* Checks the metadata, and the oldest and the newest segment that hold entries. */
bool storage_log_is_deleted(struct storage *storage);

bool storage_snapshot_is_deleted(struct storage *storage, struct entry_id last);

#endif
