/* init.h - what opening a data directory needs from init.c. Private to storage. */
#ifndef MAILRAFT_STORAGE_INIT_H
#define MAILRAFT_STORAGE_INIT_H

#include "server/storage/storage.h"

/* Carries out origin.discard: deletes the snapshots, empties the log, and only then clears the
 * flag, so that a crash repeats the work. Identity, term and vote stay. Blocks. */
WARN_UNUSED enum error_code init_discard(struct vfs *vfs, const struct storage_options *options,
                                         struct metadata_file *metadata, struct error *error);

#endif
