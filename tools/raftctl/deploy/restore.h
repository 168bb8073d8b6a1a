/* restore.h - raftctl deploy restore: replaces a deployment's data with an earlier state.
 *
 * Until RESTORE_RECORD is written, no data has moved, and a repeated command starts again. From
 * then on it resumes with the recorded state, because the archive may already be the new one. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORE_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORE_H

#include "tools/raftctl/deploy/action.h"

/* Exists while a restore is unfinished. */
#define RESTORE_RECORD "state/restore"

deploy_action restore_run;

/* restore_options.c. The group's input is the struct deploy_options. */
extern const struct argp_child restore_option_group[];
void restore_set_file(struct restore_options *options, const char *path, struct argp_state *state);

/* For the actions that start servers. Errors: ERROR_BUSY (a restore is unfinished). */
WARN_UNUSED enum error_code restore_check_finished(const struct deploy_options *options,
                                                   struct error *error);

#endif
