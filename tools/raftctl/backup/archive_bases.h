/* archive_bases.h - takes an archive's base backups on a thread, so that archiving continues
 * during a long transfer. All functions are for the main thread. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_BASES_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_BASES_H

#include <stdatomic.h>

#include "common/sync.h"
#include "tools/raftctl/backup/backup.h"

/* Starts as zeros, with a backup due. */
struct archive_bases {
    u64 due_ns;                    /* of the next backup; UINT64_MAX: none is planned */
    u64 retry_ns;                  /* the pause after the last failure; 0: it succeeded */
    u64 early_ns;                  /* archive_bases_hurry plans none before this time */
    struct backup_metrics metrics; /* of the last success */
    bool running;
    struct thread thread;
    /* The thread's, until it sets `done`: */
    struct raftctl raftctl;
    struct backup_job job;
    u64 incarnation;
    struct backup_metrics result;
    struct error error;
    atomic_bool done;
};

/* Starts a backup of that cluster into job->file, if one is due and none is running. */
WARN_UNUSED enum error_code archive_bases_start(struct archive_bases *bases,
                                                const struct backup_job *job, u64 incarnation,
                                                struct error *error);

/* Collects a backup that has ended, and sets `*saved` if it succeeded. A transient failure is
 * printed and retried later; a permanent one is returned. */
WARN_UNUSED enum error_code archive_bases_collect(struct archive_bases *bases, bool *saved,
                                                  struct error *error);

/* Plans a backup ahead of the schedule. At most one a minute is planned this way, because each
 * rotates an older one out. */
void archive_bases_hurry(struct archive_bases *bases);

/* Waits for a running backup. Blocks. */
void archive_bases_deinit(struct archive_bases *bases);

#endif
