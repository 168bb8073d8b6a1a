/* sharing.h - lets a team keep the directory in git without its secrets.
 *
 * .gitignore lists what git may track, so any other file stays out. Git gets the names of the
 * secret files, and one digest of them all, which the servers' private keys make useless for
 * guessing a password. An untracked copy of that digest tells an edit from an outdated secret: if
 * the two differ, git has brought a change of the secrets, and the files must match it. Otherwise
 * the next apply would bring back a password that a colleague has withdrawn. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SHARING_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SHARING_H

#include "tools/raftctl/deploy/directory.h"

/* Whether the working directory is in a work tree. */
bool sharing_uses_git(void);

/* Errors: ERROR_CONFIG (git tracks a secret that .gitignore excludes). */
WARN_UNUSED enum error_code sharing_check_index(struct error *error);

/* Errors: ERROR_MISSING (a secret is absent or outdated), those of config_read. */
WARN_UNUSED enum error_code sharing_check_secrets(struct error *error);

/* Adds what must be written before any secret. `is_config_secret`: git must not get cluster.conf.
 */
void sharing_begin(bool is_config_secret, struct files *files);

/* Adds the record of the secrets. Call it once they are all in `files`, or on disk. */
void sharing_finish(const struct deployment *deployment, struct files *files);

#endif
