/* status.h - `raftctl status`: who leads, who follows, how far behind. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_STATUS_H
#define MAILRAFT_TOOLS_RAFTCTL_STATUS_H

#include "tools/lib/explain/judge.h"

/* The tables of what was answered, and what that adds up to. */
void status_print(const struct raftctl *raftctl, const struct verdict *verdict);

/* Asks, again and again if raftctl->wait, and prints. Errors: ERROR_UNAVAILABLE (no majority
 * follows a leader). Blocks. */
enum error_code status_run(struct raftctl *raftctl, struct error *error);

#endif
