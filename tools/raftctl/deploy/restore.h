/* restore.h - raftctl deploy restore: replaces a deployment's data with an earlier state. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORE_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_RESTORE_H

#include "tools/raftctl/deploy/action.h"

deploy_action restore_run;

/* restore_options.c. The group's input is the struct deploy_options. */
extern const struct argp_child restore_option_group[];
void restore_set_file(struct restore_options *options, const char *path, struct argp_state *state);

#endif
