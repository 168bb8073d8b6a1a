/* survey.h - all that a run of apply or restore knows: what the operator and the directory ask for,
 * and what the hosts and the cluster have reported. The planners read nothing else.
 *
 * Every buffer here is empty or ends with a zero byte beyond its size. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SURVEY_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SURVEY_H

#include "common/backup_date.h"
#include "server/storage/snapshot.h"
#include "tools/raftctl/deploy/inventory.h"
#include "tools/raftctl/deploy/package.h"
#include "tools/raftctl/deploy/setting_lines.h"

#define CONFIG_PATH   "/etc/mailraft/cluster.conf"
#define PASSWORD_PATH "/etc/mailraft/password"
#define SECTION_PATH  "/etc/haproxy/mailraft.cfg" /* stands for the section of haproxy.cfg */

enum {
    TASK_FILES_MAX = 12,
    TASKS_MAX = NODES_MAX + 3 * SERVERS_MAX,
    STAMP_SIZE = sizeof("20260131T120000Z")
};

/* A file of a bundle, and the host's version of it. */
struct task_file {
    char path[96];
    struct buffer wanted;
    struct buffer found;
    bool exists;
};

/* Files in which a host records its history. */
enum record {
    RECORD_OWNER,     /* the deployment's ID */
    RECORD_REVISIONS, /* revisions.h */
    RECORD_SUMS,      /* "PATH BUNDLED-SUM INSTALLED-SUM" for each file that is in effect */
    RECORD_CONFIG,    /* cluster.conf, also for a task without a bundle */
    RECORD_USERS,     /* the user lines of the last apply; see user_lines.h */
    RECORD_PENDING,   /* what the running server needs a restart for */
    RECORD_JOURNAL,   /* of an unfinished restore; see journal.h */
    RECORD_RESTORING, /* the stamp of the restore that has begun to move the data */
    RECORD_RESTORED,  /* the stamp of the last one that has finished that */
    RECORD_COUNT
};

/* The reply to the agent's verb "status". */
struct unit_state {
    char version[PACKAGE_VERSION_SIZE]; /* of the package; "": none */
    char release[PACKAGE_VERSION_SIZE]; /* of raftd; "": none */
    bool gets_newer;                    /* the run's package is newer than the host's */
    bool gets_older;
    bool has_tools; /* the package mailraft-tools */
    bool is_active;
    bool is_enabled;
    bool has_data;
    bool is_marked;     /* a restore keeps the server from starting */
    bool runs_replaced; /* the program's file has changed since it started */
    bool waits;         /* for its cluster to form; reported only by the first reading */
    bool shares_files;  /* an archiver uses those of a server */
    bool is_outdated;   /* an archiver has started before its files changed */
    bool is_unlinked;   /* its metrics do not reach the node exporter */
};

/* The log of a stopped server. */
struct log_end {
    bool is_read;
    bool is_blank;    /* it has never joined a cluster */
    bool is_complete; /* it is intact, and has every entry that its server has acknowledged */
    bool has_diverged;
    u64 incarnation;
    struct entry_id last;
    u64 term_at; /* of the entry with the index that was asked for; 0: the log lacks it */
    u64 time_at_ns;
};

enum standing {
    STANDING_CURRENT,
    STANDING_LEAVING, /* a server that deploy remove or add --replace has named */
    STANDING_FORMER   /* an old host of a server, on which a restore must stop it */
};

enum joining { JOINS_NOT, JOINS_AS_VOTER, JOINS_AS_LEARNER, JOINS_AS_SUCCESSOR };

/* One role on one host. Only a current one has a bundle. */
struct task {
    struct node node;
    enum standing standing;
    bool is_skipped;  /* by --skip, or fenced and unreachable */
    bool is_optional; /* the run goes on without its host */

    struct task_file files[TASK_FILES_MAX];
    u32 file_count;
    struct buffer revisions;
    char peer_address[ADDRESS_SIZE]; /* in a current server's line */
    bool has_first_start;
    enum joining joining;
    server_id predecessor; /* for JOINS_AS_SUCCESSOR */

    bool is_connected;
    bool is_locked;
    struct unit_state unit;
    struct buffer records[RECORD_COUNT];
    bool has_record[RECORD_COUNT];
    struct log_end log;

    u64 done;   /* a bit for each kind of step that this run has performed here */
    u64 passed; /* a bit for each check that passed before the first change */
};

struct member_view {
    server_id id;
    bool is_voter;
    bool is_healthy;
    char peer_address[ADDRESS_SIZE]; /* in the leader's log */
};

/* Without a leader, it has no members. */
struct cluster_view {
    server_id leader;    /* 0: none */
    bool lacks_password; /* it accepts only an earlier one */
    u64 level;           /* the highest that a server reports */
    u64 level_max;       /* the highest that all those servers support */
    u64 incarnation;
    u64 highest_id;
    struct member_view members[SERVERS_MAX];
    u32 member_count;
};

/* A backup on the workstation. */
struct saved_state {
    bool exists;
    struct snapshot_head head;
    struct backup_date date;
    u64 keys;
    bool has_changed_users; /* since its cluster was created */
};

enum slot { SLOT_RESTORED, SLOT_NEWEST, SLOT_COUNT }; /* the second is only for its users */
enum source { SOURCE_NEWEST, SOURCE_POINT, SOURCE_FILE };

struct intent {
    const char *directory; /* for messages */
    const char *deployment_id;
    const char *cluster_id;
    char version[PACKAGE_VERSION_SIZE]; /* of the package; "": none was given */
    bool has_tools;                     /* that version of mailraft-tools is beside it */
    bool holds_level;
    bool dry_run;
    bool force;
    bool yes;
    bool retires_password;

    bool restores;
    bool abandons;
    enum source source;
    bool keeps_users; /* those of the restored state */
    bool has_age;
    const char *command; /* the arguments that choose the state */
    const struct hosts *fenced;
};

struct survey {
    struct intent intent;
    struct task tasks[TASKS_MAX]; /* in the order of inventory_list, and then those not current */
    u32 count;
    struct cluster_view cluster;
    struct saved_state states[SLOT_COUNT];
    char stamp[STAMP_SIZE]; /* names what a restore moves aside */
    bool backs_up;          /* an upgrade begins */
    u64 done;               /* as a task's, for the steps without one */
    u64 passed;
};

#define FOR_TASKS(task, survey)                                \
    for (typeof (&(survey)->tasks[0])(task) = (survey)->tasks; \
         (task) < (survey)->tasks + (survey)->count; (task)++)

void survey_deinit(struct survey *survey);

/* Adds a task. NULL: there are too many. */
struct task *survey_add(struct survey *survey, const struct node *node, enum standing standing);
struct task *survey_add_server(struct survey *survey, server_id id, const struct host *host,
                               enum standing standing);

/* These return NULL if there is none. They find only current tasks, and no skipped archiver. */
const struct task *survey_server(const struct survey *survey, server_id id);
const struct task *survey_archiver(const struct survey *survey);
const struct task_file *task_file(const struct task *task, const char *path);
const struct member_view *survey_member(const struct survey *survey, server_id id);

bool survey_is_voter(const struct survey *survey, server_id id);

/* Whether it is a current server: skipped or not, and one that the run works on. */
bool task_is_member(const struct task *task);
bool task_is_server(const struct task *task);

/* Whether the record consists of this one line. */
bool task_record_is(const struct task *task, enum record record, const char *line);

#endif
