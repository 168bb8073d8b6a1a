/* login.h - sends a command to a deployment's server, as a given user.
 *
 * The environment's credentials play no part. TLS follows `values`, whose paths are relative to the
 * working directory. Every function blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_LOGIN_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_LOGIN_H

#include "common/caller.h"
#include "server/settings/settings.h"

struct login {
    const struct settings_values *values;
    const char *address; /* of the client port */
    const char *user;
    const char *password;
    bool answered; /* set: the server replied, if only with an error */
    bool denied;   /* set: it refused the password or the command's permissions */
};

/* `words` ends with NULL. The caller frees `*reply`; `reply` may be NULL. Errors:
 * ERROR_UNAVAILABLE, also for an error reply; ERROR_MISMATCH (TLS); ERROR_CONFIG. */
WARN_UNUSED enum error_code login_ask(struct login *login, const char *const *words,
                                      struct answer **reply, struct error *error);

#endif
