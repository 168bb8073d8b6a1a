/* plan.h - what each host of a deployment lacks, and how apply runs a step there. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_PLAN_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_PLAN_H

#include "tools/raftctl/deploy/action.h"
#include "tools/raftctl/deploy/package.h"

enum work {
    WORK_NONE,
    WORK_SKIP,
    WORK_START,  /* the service is stopped, or is a server that still waits for its cluster */
    WORK_RELOAD, /* installing the files is enough */
    WORK_RESTART /* a server that is in service must restart */
};

struct task {
    struct node node;
    enum work work;
    struct buffer facts;   /* the survey's lines, each after a newline */
    struct buffer reasons; /* for people: "a, b" */
    /* The package is "newer" or "older" than the host's, or the "same"; also without a package. */
    const char *order;
    bool
        changes_checks; /* a balancer reaches or checks this server differently after its restart */
};

struct plan {
    const struct deploy_options *options;
    const struct deployment *deployment;
    char version[PACKAGE_VERSION_SIZE]; /* of the package; "": none was given */
    struct task tasks[NODES_MAX];       /* one for each node, in the same order */
    u32 count;
};

/* Examines every host that is not skipped, and changes none. The bundles are in `parent`, or in the
 * working directory for NULL. Prints each host's failure. Errors: that of the first host. Blocks.
 */
WARN_UNUSED enum error_code plan_survey(struct plan *plan, const char *parent, struct error *error);
void plan_deinit(struct plan *plan);

/* Copies the first value of a line of the survey, or "". Returns `value`. */
const char *task_fact(const struct task *task, const char *key, char value[CONFIG_LINE_SIZE]);
bool task_has(const struct task *task, const char *key);
bool task_changes_package(const struct task *task);

/* Prints the host's line of the plan, without a line ending. */
void task_print(const struct plan *plan, const struct task *task);

/* Runs a function of the script "steps" on the task's host, and prints its warnings. If a server
 * then reports a pending restart, the task's work becomes WORK_RESTART. Blocks. */
WARN_UNUSED enum error_code task_run(const struct plan *plan, struct task *task,
                                     struct error *error, const char *format, ...)
    PRINTF_LIKE(4, 5);

/* Copies the package to the host, which fetches its dependencies. Blocks. */
WARN_UNUSED enum error_code task_send_package(const struct plan *plan, struct task *task,
                                              struct error *error);

#endif
