/* ssh_paths.h - the files that the options of --ssh name. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SSH_PATHS_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SSH_PATHS_H

#include "tools/raftctl/deploy/inventory.h"

/* ssh runs in the deployment's `directory`. This rewrites each path in `options` that is relative
 * to the working directory, so that ssh finds it from there. A path that exists only in `directory`
 * stays. Errors: ERROR_USAGE, ERROR_IO. */
WARN_UNUSED enum error_code ssh_paths_resolve(char options[SSH_OPTIONS_SIZE], const char *directory,
                                              struct error *error);

#endif
