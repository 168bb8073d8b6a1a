/* model.h - a model of a deployment, on which the real planners and runs of raftctl deploy work.
 *
 * It has hosts, a cluster, a client that writes, and operators with copies of the directory. It
 * judges from its own state, and never from what a run believes:
 *
 *   1. No acknowledged write or change of users is gone, beyond what was confirmed.
 *   2. No run has stopped a majority, unless it announced that.
 *   3. After status 0, every host that was not skipped or fenced has the directory's state, the
 *      users follow their lines, and a restore has replaced the cluster. */
#ifndef MAILRAFT_TEST_UNIT_DEPLOY_MODEL_H
#define MAILRAFT_TEST_UNIT_DEPLOY_MODEL_H

#include "common/rng.h"
#include "test/unit/deploy/model_host.h"
#include "tools/raftctl/deploy/run.h"

#define FULL_SETTING "maxmemory 4\n" /* a server that has loaded it makes every write fail */

/* Server N is on host N. */
enum { LAST_SERVER = 7, ARCHIVER_HOST, BALANCER_HOST, HOST_COUNT };

/* A copy of the directory. Its numbers stand for values. */
struct directory {
    u32 members; /* a bit for each server ID, as in the next two */
    u32 first_starts;
    u32 leaving;
    server_id successor; /* of the server that leaves; 0: none */
    u32 slowlog;         /* needs a reload */
    u32 http_port;       /* needs a restart, and the balancer follows it */
    u32 peer_port;       /* of every server line; it is added to 7001 */
    u32 password;
    u32 previous_password; /* 0: none */
    u32 user_lines[2];
    const char *mistake; /* REFUSED_SETTING, FULL_SETTING or NULL */
    bool holds_level;
    char revisions[1024];
};

enum fault {
    FAULT_NONE,
    FAULT_KILL_BEFORE, /* raftctl dies before the step's effect */
    FAULT_KILL_AFTER,
    FAULT_CUT_BEFORE, /* one session breaks: that of the step's host, if it has one */
    FAULT_CUT_AFTER,
    FAULT_POWER, /* a host goes off, and stays so */
    FAULT_FULL_DISK,
    FAULT_EXIT,      /* the service on the step's host exits, and stays down */
    FAULT_COLLEAGUE, /* the same command runs from another copy, and is killed */
    FAULT_COUNT
};

struct invocation {
    struct directory *directory;
    struct intent intent; /* the model sets its texts */
    u32 left_out;         /* a bit for each host that is skipped or fenced */
    bool answers_yes;     /* to a question that --yes does not answer */
    enum fault fault;
    u32 fault_at;           /* the number of the step, from 1 */
    enum step_kind only_at; /* unless it is STEP_CONNECT, only steps of this kind are counted */
};

struct model {
    struct rng rng;
    struct model_host hosts[HOST_COUNT];
    bool is_off[HOST_COUNT];
    bool lags[HOST_COUNT];           /* it has restarted, and has yet to rejoin */
    const void *holders[HOST_COUNT]; /* of the locks */
    struct model_data backup;        /* the file that can be restored */
    u64 incarnations;
    u64 condemned; /* a restore must replace the clusters up to this one */
    u64 acknowledged;
    u64 forgiven;
    u32 users;           /* the least that a serving cluster may have */
    bool forgives_users; /* a confirmed restore may have undone a user line */
    u32 revision_count;
    u32 stamps;
    u32 step_count;       /* of the last command */
    u32 question_count;   /* the same, without those that --yes answered */
    struct buffer output; /* what all commands have printed */
    char violation[256];  /* the first; "": none */
};

/* Creates a directory of that many servers, and hosts with the package "0.7.0". */
void model_init(struct model *model, u64 seed, u32 server_count, struct directory *directory);
void model_deinit(struct model *model);

/* Call it after an edit. */
void model_revise(struct model *model, struct directory *directory);

/* Runs apply or restore. */
enum error_code model_run(struct model *model, const struct invocation *command,
                          struct error *error);

void model_violate(struct model *model, const char *format, ...) PRINTF_LIKE(2, 3);

/* ---- model_cluster.c ---- */

/* The host with the newest data of the cluster that serves without the hosts of that mask, or 0. */
u32 model_leader(const struct model *model, u32 without);

/* Whether the server's log has none of its lines, and no other server calls it or listens at one.
 */
bool model_is_stranded(const struct model *model, u32 host);

/* Lets every server catch up, and checks the cluster's data. */
void model_settle(struct model *model);

/* Commits an entry at a random majority, with whatever the caller has changed in the leader's data.
 */
void model_commit(struct model *model, u32 leader);

bool model_accepts_writes(const struct model *model);

/* The client writes, or changes a user, if it can. The archiver may copy that. */
void model_write(struct model *model);

void model_power(struct model *model, u32 host, bool is_on);

#endif
