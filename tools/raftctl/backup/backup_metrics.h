/* backup_metrics.h - raftctl backup --metrics FILE, for node_exporter's textfile collector.
 *
 * The file holds timestamps, not ages, so it stays true when raftctl hangs or has exited. Servers
 * cannot export this: they do not know whether a file that they sent was verified and stored. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_BACKUP_METRICS_H
#define MAILRAFT_TOOLS_RAFTCTL_BACKUP_METRICS_H

#include "tools/raftctl/backup/backup_job.h"

struct backup_metrics {
    char cluster_id[CLUSTER_ID_SIZE];
    u64 backup_wall_ns;  /* a backup has every write that was acknowledged before this time */
    u64 archive_wall_ns; /* the same of an archive; 0: there is none */
};

/* Replaces job->metrics_file atomically, if there is one. Errors: as vfs_error_code. Blocks. */
WARN_UNUSED enum error_code backup_metrics_write(const struct backup_job *job,
                                                 const struct backup_metrics *metrics,
                                                 struct error *error);

#endif
