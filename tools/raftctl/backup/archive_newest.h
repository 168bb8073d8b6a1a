/* archive_newest.h - the empty file FIRST.log.newest, which reveals the loss of the newest log
 * file.
 *
 * The name carries the information, so a copy that lists the directory once gets a consistent pair.
 * A copy can collect several of these files; the last one counts. An archive may have none.
 *
 * Both functions block. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_NEWEST_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_NEWEST_H

#include "common/vfs.h"

/* Marks a log file that has a synced entry, or with NULL, none. */
WARN_UNUSED enum error_code archive_newest_mark(struct vfs *vfs, const char *name,
                                                struct error *error);

/* Errors: ERROR_CORRUPT if the marked file is missing and no later one exists; those of vfs_list.
 */
WARN_UNUSED enum error_code archive_newest_check(struct vfs *vfs, struct error *error);

#endif
