/* archive_space.h - lets an archive with --every and --keep recover from a full disk.
 *
 * Rotation needs a new base, so the log leaves space for one. While the disk is full, bases also
 * expire by age, after --keep intervals. The newest base and the log after it are never removed.
 *
 * Thread: main. The functions that take an error block. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_SPACE_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_SPACE_H

#include "tools/raftctl/backup/archive.h"
#include "tools/raftctl/backup/backup_job.h"

bool archive_space_is_managed(const struct backup_job *job);

/* Errors: ERROR_NO_SPACE if `bytes` of log would leave too little for a base of that state. */
WARN_UNUSED enum error_code archive_space_check(const struct backup_job *job, u64 state_bytes,
                                                u64 bytes, struct error *error);

/* Removes the oldest base if it has expired, and all log before the remaining ones. Raises `*next`,
 * the first entry that the archive lacks, to the oldest base. Sets `*freed` if a base was removed.
 * No base backup may be running. */
WARN_UNUSED enum error_code archive_space_reclaim(const struct backup_job *job,
                                                  struct archive_writer *writer, u64 *next,
                                                  bool *freed, struct error *error);

#endif
