/* backup.h - raftctl snapshot and raftctl backup.
 *
 * A backup is a snapshot's file, copied from a running server piece by piece through its client
 * port. It holds everything that was acknowledged before the command began, whichever server it is
 * made from: the leader is asked first, by a linearizable read, through which entry that is, and
 * the server is waited for until its snapshot reaches so far. The file gets its name when all of it
 * is there, verified and synced. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_BACKUP_H
#define MAILRAFT_TOOLS_RAFTCTL_BACKUP_H

#include "server/storage/snapshot.h"
#include "tools/raftctl/backup/backup_metrics.h"

/* Backups in one directory, each under a name that says what it is (series.c). */
struct backup_series {
    struct snapshot_info
        newest;      /* that is there, and whole; all 0: none. It is not fetched again */
    u64 incarnation; /* a backup of any other cluster is rejected; 0: none is */
    /* Puts the name of the next one into job->file. */
    void (*name)(struct backup_job *job, const char *cluster_id, const struct snapshot_info *info);
};

/* Makes a backup in job->file, and notes it in `metrics`; `series` may be NULL. Errors:
 * ERROR_UNAVAILABLE (no leader, or the server is gone or refuses), ERROR_EXISTS (the file, without
 * job->force), ERROR_MISSING (its directory), ERROR_CORRUPT (what came is damaged), ERROR_IO,
 * ERROR_NO_SPACE. Blocks. */
enum error_code backup_make(struct backup_job *job, const struct backup_series *series,
                            struct backup_metrics *metrics, struct error *error);

/* Errors: ERROR_EXISTS if job->file exists and must not be replaced. Blocks. */
WARN_UNUSED enum error_code backup_check_free(const struct backup_job *job, struct error *error);
/* Renames the file `part` to job->file, without a sync. Errors: as above, ERROR_IO. Blocks. */
WARN_UNUSED enum error_code backup_rename(const struct backup_job *job, const char *part,
                                          struct error *error);

/* series.c: whether a backup in a directory of backups could have this name. */
bool series_is_name(const char *name);
/* series.c: checks the directory job->file, and removes incomplete backups. Blocks. */
WARN_UNUSED enum error_code series_prepare(const struct backup_job *job, struct error *error);
/* series.c: adds a backup to the directory, and rotates. `incarnation`: as in backup_series.
 * Errors: as backup_make. Blocks. Thread: one at a time. */
WARN_UNUSED enum error_code series_make_next(struct backup_job *job, const char *directory,
                                             u64 incarnation, struct backup_metrics *metrics,
                                             struct error *error);

struct loaded_backup {
    struct machine *machine;
    struct snapshot_info info;
    char cluster_id[CLUSTER_ID_SIZE];
    u64 time_ns; /* log time of its last entry */
    bool custom; /* of a custom state machine: `machine` is empty */
    bool started;
    struct snapshot_head *head; /* is filled in, unless it is NULL */
};

/* series.c: reads the file into loaded->machine, which may be a verifier. Blocks. */
WARN_UNUSED enum error_code backup_read(const char *path, struct loaded_backup *loaded,
                                        struct error *error);

/* series.c: restores the file in memory, as a new cluster would. The caller destroys
 * loaded->machine, also after an error. Blocks. */
WARN_UNUSED enum error_code backup_load(const char *path, struct loaded_backup *loaded,
                                        struct error *error);

/* series.c: checks the file without holding its data in memory. Blocks. */
WARN_UNUSED enum error_code backup_check(const char *path, struct error *error);

/* series.c: one backup; or one after the other in the directory job->file; or none, but a look
 * at all of that file (job->verify). Errors: as above. Blocks, with job->every_ns until a
 * permanent error.
 */
enum error_code backup_run(struct backup_job *job, struct error *error);

#endif
