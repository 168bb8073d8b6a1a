/* secure.h - whether raftctl speaks TLS, and whom it trusts then: the command line says so, or
 * cluster.conf. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_SECURE_H
#define MAILRAFT_TOOLS_RAFTCTL_SECURE_H

#include <argp.h>

#include "tools/raftctl/ask.h"

/* The options of all commands that are about it. Their input is the struct raftctl. */
extern const struct argp_child secure_options[];

/* From now on secure_caller does what was chosen. Errors: the files are of no use. Blocks. */
WARN_UNUSED enum error_code secure_begin(const struct raftctl *raftctl, bool has_password,
                                         struct error *error);

/* Lets a new connection speak TLS: from the beginning, or when the server wants it. No
 * certificate names the local address of this host's server (own_server.h), so there only the CA is
 * checked. */
void secure_caller(struct caller *caller, bool is_own_host);

#endif
