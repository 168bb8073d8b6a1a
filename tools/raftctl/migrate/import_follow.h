/* import_follow.h - raftctl import --follow: copies a source that is being written.
 *
 * Tracking starts before the first key is read. From then on, every key is in one of three states:
 * its copy was compared and it has not changed since; it waits to be copied; or its copy has
 * failed. A name leaves the waiting set before its key is read, so a later change brings it back.
 * The cutover therefore reads only the keys that wait or have failed, and consumer groups.
 *
 * A report names no database, so its name is copied in every database that has held a key. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_FOLLOW_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_FOLLOW_H

#include "tools/raftctl/migrate/import_job.h"

/* From now on, SIGUSR1 requests the cutover. */
void import_follow_catch_signal(void);

/* After import_survey: fails unless the source can be tracked, and the cluster is empty or may be
 * pruned. Writes nothing. Errors: ERROR_USAGE, ERROR_UNAVAILABLE, ERROR_BUSY. Blocks. */
WARN_UNUSED enum error_code import_follow_check(struct import *import, struct error *error);

/* Returns after the cutover. Errors: as above, and ERROR_FORMAT if keys differ. Blocks. */
WARN_UNUSED enum error_code import_follow(struct import *import, struct error *error);

#endif
