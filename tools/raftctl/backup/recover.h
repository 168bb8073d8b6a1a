/* recover.h - raftctl backup --from: a backup as of an index or a date, made by replaying the
 * entries of a log source onto the newest intact base before that point. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_RECOVER_H
#define MAILRAFT_TOOLS_RAFTCTL_RECOVER_H

#include "tools/raftctl/backup/backup_job.h"

/* Writes job->file from job->from, as of job->point or else the last entry. Errors:
 * ERROR_MISSING (the source does not cover that point), ERROR_CORRUPT (because it is corrupt),
 * ERROR_EXISTS, ERROR_LOCKED, ERROR_MISMATCH, ERROR_IO, ERROR_NO_SPACE. Blocks. */
enum error_code recover_run(struct backup_job *job, struct error *error);

#endif
