/* archiver.h - raftctl backup --follow: copies committed entries into an archive (archive.h).
 *
 * The archiver is an ordinary client that polls the leader. Commits never wait for it. If no server
 * has the entries that it lacks, it reports a gap and continues from a new base backup. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVER_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVER_H

#include "tools/raftctl/backup/backup_job.h"

/* Archives into the directory job->file until a permanent error. Errors: as backup_make, and
 * ERROR_LOCKED, ERROR_MISMATCH (the archive is another cluster's). Blocks. */
enum error_code archiver_run(struct backup_job *job, struct error *error);

#endif
