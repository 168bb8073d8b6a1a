/* fleet.h - the real world of a run: the deployment's directory, its hosts and its cluster.
 *
 * It performs steps, and decides nothing. The working directory is the deployment's. Every function
 * blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_FLEET_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_FLEET_H

#include "tools/raftctl/deploy/action.h"
#include "tools/raftctl/deploy/live.h"
#include "tools/raftctl/deploy/run.h"
#include "tools/raftctl/deploy/session.h"

/* The state to restore: a copy from the archive or a server, or a link to the user's file. */
#define RESTORE_STATE "state/restore.snap"

/* The password of the hosts before a change, for a cluster that has yet to learn the new one. */
#define PREVIOUS_PASSWORD "state/previous-password"

struct fleet {
    struct run run;
    const struct deploy_options *options;
    struct deployment *deployment;
    char scratch[32]; /* a dry run writes the bundles into a copy of the directory; "": none */
    char tools_package[PATH_MAX];
    char holder[256]; /* names this run in the hosts' locks */
    struct ssh_pool *pool;
    struct {
        struct ssh_session *session;
        bool has_bundle;
    } links[TASKS_MAX];
    struct live live;
    struct kv_users *users[SLOT_COUNT]; /* of the survey's states; NULL: none */
};

/* Loads and updates the directory, and lists its tasks. It contacts no host. The caller destroys
 * `*fleet`, also after an error. */
WARN_UNUSED enum error_code fleet_create(const struct deploy_options *options,
                                         struct deployment *deployment, struct fleet **fleet,
                                         struct error *error);
void fleet_destroy(struct fleet *fleet);

/* ---- for the files of the fleet ---- */

/* Performs one kind of step. `task` is the step's. */
typedef enum error_code fleet_step(struct fleet *fleet, const struct step *step, struct task *task,
                                   struct error *error);

/* Each has the kinds of steps that its file performs, and NULL for the others. */
extern fleet_step *const fleet_host_steps[STEP_KIND_COUNT];
extern fleet_step *const fleet_cluster_steps[STEP_KIND_COUNT];
extern fleet_step *const fleet_state_steps[STEP_KIND_COUNT];

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* The path of a file in the task's bundle. */
const char *fleet_path(const struct fleet *fleet, const struct task *task, const char *name,
                       char path[PATH_MAX]);

struct ssh_session *fleet_session(const struct fleet *fleet, const struct task *task);

/* Calls a verb of the task's agent, and prints its warnings. `output` may be NULL. */
WARN_UNUSED enum error_code fleet_call(struct fleet *fleet, const struct task *task,
                                       const char *verb, const char *const *arguments,
                                       struct buffer *output, struct error *error);

/* Copies a file to the host, as what the verb "put" calls `name`. */
WARN_UNUSED enum error_code fleet_send(struct fleet *fleet, const struct task *task,
                                       const char *path, const char *name, struct error *error);

void fleet_stamp(u64 date_ms, char stamp[STAMP_SIZE]);

/* apply.c: what the operator should know after a successful rollout. */
void apply_print_outcome(const struct fleet *fleet);

#endif
