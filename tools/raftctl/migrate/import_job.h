/* import_job.h - what all forms of raftctl import share: both connections, passes over pages of
 * keys, and retries after a failover. All functions block, and fail as endpoint_take does. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_JOB_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_JOB_H

#include "common/progress_bar.h"
#include "tools/raftctl/ask.h"
#include "tools/raftctl/migrate/import_source.h"
#include "tools/raftctl/migrate/import_survey.h"
#include "tools/raftctl/migrate/key_writer.h"
#include "tools/raftctl/migrate/pace.h"

enum {
    IMPORT_RETRY_MS = 200,
    LISTED_MAX = 20 /* keys that differ, and keys that only the cluster has */
};

struct follow;
struct rehearsal;

struct import_options {
    const char *source;         /* a URL or a path */
    const char *server_program; /* that loads a file; NULL: any that is installed */
    struct tls_files source_tls;
    struct database_map map;
    bool dry_run;
    bool prune;
    bool is_confirmed; /* do not ask */
    bool follows_source;
    bool insecure;
    bool skips_functions;
};

/* What the cluster reported at the start. A quota of 0 is none. */
struct destination {
    u64 level;
    u64 keys; /* in the databases that the import writes */
    u64 used_bytes;
    u64 maxmemory;
    bool is_quota_derived;
    u64 disk_quota_bytes;
};

struct import {
    struct raftctl *raftctl;
    const struct import_options *options;
    struct server_url url;
    struct endpoint source; /* for raftctl undelete, a machine */
    struct pace pace;
    struct endpoint cluster;
    struct kv_limits limits; /* the cluster's */
    struct destination destination;
    struct rehearsal *rehearsal; /* of a dry run */
    struct error functions;      /* from import_check_functions, at the start */
    struct survey survey;
    struct key_writer writer;
    struct progress_bar progress;
    bool shows_status; /* in place of the progress bar */
    u32 database;      /* of the cluster */
    bool is_selected;  /* that database, on both connections */
    bool retrying;     /* the current step */
    bool is_shard;     /* the source is one master of a Redis Cluster */

    /* Both NULL without --follow. `attend` runs before each step and after each batch of writes. */
    struct follow *follow;
    enum error_code (*attend)(struct follow *follow, struct error *error);

    u64 to_replace; /* keys of the cluster, counted before the first write */
    u64 to_delete;
    u64 copied;
    u64 bytes; /* of their names and elements */
    u64 unfit; /* keys that cannot be copied whole */
    u64 equal;
    u64 different;
    u64 extra; /* keys that only the cluster has */
    /* Sums of the hashes of the keys' names and databases. */
    u64 source_names;
    u64 cluster_names;
};

void import_clear_progress(const struct import *import);
/* Prints a line about a key of the current database. `reason` may be "". */
void import_print_key(const struct import *import, const char *verdict, const struct key *key,
                      const char *reason);

/* For a reply, and for the retries of one step. */
u64 import_patience_ns(const struct import *import);
bool import_is_wanted(const struct import *import, u32 database);

/* Opens both connections, and fills in the limits and the survey. Errors: also ERROR_USAGE. */
WARN_UNUSED enum error_code import_survey(struct import *import, struct error *error);

/* Errors: ERROR_FORMAT if this INFO of the source counts functions, and they may not be skipped. */
WARN_UNUSED enum error_code import_check_functions(const struct import *import,
                                                   const struct answer *info, struct error *error);

/* Runs the step with the database selected, and again on new connections while it returns
 * ERROR_BUSY. */
typedef enum error_code (*import_step)(struct import *import, void *context, struct error *error);
WARN_UNUSED enum error_code import_retry(struct import *import, u32 database, import_step step,
                                         void *context, struct error *error);

struct pass {
    const char *name;
    bool scans_cluster;
    enum error_code (*run)(struct import *import, struct key_page *page, struct error *error);
};
/* Scans each database, with one step for each page. */
WARN_UNUSED enum error_code import_run_pass(struct import *import, const struct pass *pass,
                                            struct error *error);

/* Describes the source's keys, and marks those that are too large to be worth reading. */
WARN_UNUSED enum error_code import_describe_source(struct import *import, struct key_page *page,
                                                   struct error *error);
/* Counts the keys of the cluster's page that the source lacks. --prune and --follow delete them. */
WARN_UNUSED enum error_code import_find_extra(struct import *import, struct key_page *page,
                                              struct error *error);

#endif
