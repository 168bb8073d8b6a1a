/* restore_job.h - what the parts of raftctl deploy restore share. Every function blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORE_JOB_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORE_JOB_H

#include "common/backup_date.h"
#include "server/storage/snapshot.h"
#include "tools/raftctl/deploy/remote.h"
#include "tools/raftctl/deploy/restore.h"

/* The state to restore: a copy from the archive or a server, or a link to the user's file. */
#define RESTORE_STATE "state/restore.snap"

#define RESTORE_RETRY "repeat this command once the host is reachable"

enum { STAMP_SIZE = sizeof("20260131T120000Z"), RESTORE_HOSTS_MAX = 4 * SERVERS_MAX };

/* A host of the new cluster, of the old one, or of the archiver. */
struct restore_host {
    struct node node;
    bool is_target;    /* it gets a server of the new cluster */
    bool is_reachable; /* otherwise the operator has declared it fenced */
    bool is_ours;      /* it has this deployment's files, or this cluster's data */
    bool has_data;
    bool is_replaced; /* this restore has given it a new data directory */
    char release[32];
};

struct restore_state {
    struct snapshot_head head;
    struct backup_date date;
    u64 keys;
    u32 checksum;
};

struct restore_job {
    const struct deploy_options *options;
    struct deployment *deployment;
    char stamp[STAMP_SIZE]; /* names what is moved aside */
    bool resumes;
    struct restore_host hosts[RESTORE_HOSTS_MAX];
    u32 host_count;
    const struct restore_host *archiver; /* NULL: unknown or fenced */
    struct restore_host *seed;           /* gets the state; the others start empty */
    struct restore_state state;
};

/* ---- restore_hosts.c ---- */

void restore_stamp(u64 date_ms, char stamp[STAMP_SIZE]);

/* Calls a function of the script restore-steps. `call` ends with NULL; `io` may be NULL. */
WARN_UNUSED enum error_code restore_step(const struct restore_job *job,
                                         const struct restore_host *host, const char *const *call,
                                         struct run_io *io, struct error *error);

/* Adds and examines the directory's servers and archiver. Changes nothing. Fails if one cannot be
 * installed, or is unreachable and not fenced. */
WARN_UNUSED enum error_code restore_survey(struct restore_job *job, struct error *error);
/* The same for the members in job->state, which may still run elsewhere. */
WARN_UNUSED enum error_code restore_survey_former(struct restore_job *job, struct error *error);

/* Stops and disables every server that still has its old data. */
WARN_UNUSED enum error_code restore_stop(const struct restore_job *job, struct error *error);

/* ---- restore_source.c ---- */

/* Puts the requested state into RESTORE_STATE, and verifies it. */
WARN_UNUSED enum error_code restore_fetch(struct restore_job *job, struct error *error);
/* Once all servers have stopped: fetches the archive's newest state again, and then that of any
 * server whose log continues it. */
WARN_UNUSED enum error_code restore_fetch_final(struct restore_job *job, struct error *error);
/* Verifies a file, without holding its data in memory. */
WARN_UNUSED enum error_code restore_inspect(const char *path, struct restore_state *state,
                                            struct error *error);
void restore_print_state(const char *label, const struct restore_state *state);
u64 restore_age_ms(const struct restore_state *state);

/* ---- restore_users.c ---- */

/* Gives the user default the directory's password, and lists the users. The servers must run. */
WARN_UNUSED enum error_code restore_users(const struct restore_job *job, struct error *error);

#endif
