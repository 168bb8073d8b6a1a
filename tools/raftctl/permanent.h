/* permanent.h - which errors a command that runs until stopped must not retry.
 *
 * raftctl reads its credentials once, and its own build never changes. If either is the cause, only
 * a new process can succeed, so the command exits and leaves that to its supervisor. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_PERMANENT_H
#define MAILRAFT_TOOLS_RAFTCTL_PERMANENT_H

#include "tools/raftctl/ask.h"

/* Whether this text quotes a server's rejection of the password, the user or the command. */
bool refusal_is_permanent(const char *text);

/* One of the targets, if most of them gave such a reply to the last ask_all; otherwise NULL. */
const struct target *refused_by_majority(const struct raftctl *raftctl);

/* Judges `error` and the targets' last replies. If the error is permanent, makes its text say so
 * and returns its code. Otherwise prints it, clears it and returns ERROR_NONE. */
WARN_UNUSED enum error_code tolerate_if_transient(const struct raftctl *raftctl,
                                                  struct error *error);

#endif
