/* ok_to_stop.h - `raftctl ok-to-stop`: whether the cluster keeps its quorum without some servers.
 */
#ifndef MAILRAFT_TOOLS_RAFTCTL_OK_TO_STOP_H
#define MAILRAFT_TOOLS_RAFTCTL_OK_TO_STOP_H

#include "tools/raftctl/ask.h"

/* Checks the servers in raftctl->with, retrying for raftctl->wait_ns. Blocks. Errors:
 * ERROR_UNAVAILABLE (not safe), ERROR_USAGE (no such member). */
WARN_UNUSED enum error_code ok_to_stop_run(struct raftctl *raftctl, struct error *error);

#endif
