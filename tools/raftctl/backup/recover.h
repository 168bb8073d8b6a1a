/* recover.h - raftctl backup --from: a backup as of an index or a date, made by replaying the
 * entries of a log source onto the newest intact base before that point. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_RECOVER_H
#define MAILRAFT_TOOLS_RAFTCTL_RECOVER_H

#include <argp.h>

#include "server/library/salvage.h"
#include "tools/raftctl/backup/backup_job.h"
#include "tools/raftctl/backup/log_source.h"

/* Takes the value of --before or --through. Exits on a usage error. */
void recover_set_point(struct backup_job *job, bool before, const char *text,
                       struct argp_state *state);

/* Builds the state as of job->point in memory. The caller calls salvage_deinit, also after an
 * error. Errors: as below. Blocks. */
WARN_UNUSED enum error_code recover_state(const struct backup_job *job, struct log_source *source,
                                          struct salvage *state, struct error *error);

/* The date of such a state, in milliseconds since 1970; 0: the source does not show it. Blocks. */
u64 recover_date_ms(struct log_source *source, const struct snapshot_head *head);

/* The log holds scripts, not their results. Errors: ERROR_MISMATCH if this build must not replay
 * it. */
WARN_UNUSED enum error_code recover_check_lua(const struct quota *quota, u64 incarnation,
                                              struct error *error);

/* Writes a state that is in memory to job->file. `date_ms`: 0 if unknown. Errors: ERROR_EXISTS,
 * ERROR_IO, ERROR_NO_SPACE. Blocks. */
WARN_UNUSED enum error_code recover_write(const struct backup_job *job, const struct salvage *state,
                                          u64 date_ms, struct error *error);

/* Writes job->file from job->from, as of job->point or else the last entry. Errors:
 * ERROR_MISSING (the source does not cover that point), ERROR_CORRUPT (because it is corrupt),
 * ERROR_EXISTS, ERROR_LOCKED, ERROR_MISMATCH, ERROR_IO, ERROR_NO_SPACE. Blocks. */
enum error_code recover_run(struct backup_job *job, struct error *error);

#endif
