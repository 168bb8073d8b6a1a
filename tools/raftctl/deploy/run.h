/* run.h - performs steps in a world, under the rules that apply and restore share: a run changes
 * nothing before it has locked its hosts, and stops once it has lost one. Every function blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RUN_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RUN_H

#include <stdio.h>

#include "tools/raftctl/deploy/step.h"

struct run {
    struct survey survey;
    /* The world. `task` is the step's, or NULL. If it has no session, or loses it, the world clears
     * task->is_connected. */
    enum error_code (*perform)(struct run *run, const struct step *step, struct task *task,
                               struct error *error);
    void *world;
    FILE *out;        /* for progress */
    FILE *complaints; /* for the errors of single hosts */
};

/* Performs the step, and reads the host again if that may have changed. On an optional host that is
 * lost, it does nothing. */
WARN_UNUSED enum error_code run_step(struct run *run, struct step step, struct error *error);

/* The same for a step that needs no details. */
WARN_UNUSED enum error_code run_do(struct run *run, enum step_kind kind, const struct task *task,
                                   struct error *error);

/* Locks and reads the connected hosts. A dry run takes no lock. Errors: ERROR_BUSY, which names the
 * holder. */
WARN_UNUSED enum error_code run_lock_and_read(struct run *run, struct error *error);

/* Whether the run still has every host that it needs and has locked. */
bool run_holds_hosts(const struct run *run);

/* Asks the operator, unless `is_assumed`. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code run_ask(struct run *run, enum harm harm, bool is_assumed,
                                    const char *question, struct error *error);

void run_print(const struct run *run, const char *format, ...) PRINTF_LIKE(2, 3);

/* rollout.c: raftctl deploy apply. A dry run ends after the plan. */
WARN_UNUSED enum error_code rollout_run(struct run *run, struct error *error);

/* restoration.c: raftctl deploy restore, which ends with rollout_run. */
WARN_UNUSED enum error_code restoration_run(struct run *run, struct error *error);

#endif
