/* backup_job.h - the options of raftctl backup, and the cluster that they apply to. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_BACKUP_JOB_H
#define MAILRAFT_TOOLS_RAFTCTL_BACKUP_JOB_H

#include "tools/raftctl/log.h"

struct backup_job {
    struct raftctl *raftctl;
    const char *file;         /* the destination, a file or a directory */
    bool force;               /* replace an existing file */
    bool verify;              /* check the file, and make no backup */
    u64 every_ns;             /* 0: one backup */
    u64 keep;                 /* 0: all */
    const char *metrics_file; /* NULL: none */
    bool follows_log;         /* archive the log beside the backups */
    const char *from;         /* an archive or a data directory; NULL: the running cluster */
    struct log_point point;   /* where recovery ends */
    bool excludes_point;      /* --before, not --through */
    bool needs_point;         /* a time after the last entry is an error, not a warning */
};

#endif
