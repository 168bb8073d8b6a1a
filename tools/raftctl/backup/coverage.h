/* coverage.h - raftctl backup --verify DIR: checks every file of a log source, and prints the
 * ranges of entries that can be recovered. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_COVERAGE_H
#define MAILRAFT_TOOLS_RAFTCTL_COVERAGE_H

#include "tools/raftctl/backup/backup_job.h"

/* Checks the directory job->file. A gap is printed, and is no error. Errors: ERROR_CORRUPT,
 * ERROR_MISSING (nothing can be recovered), and those of a recovery of the latest state. Blocks. */
enum error_code coverage_run(struct backup_job *job, struct error *error);

#endif
