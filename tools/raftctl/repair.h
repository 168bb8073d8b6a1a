/* repair.h - raftctl repair: orders the repair of a diverged server and waits for the result. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_REPAIR_H
#define MAILRAFT_TOOLS_RAFTCTL_REPAIR_H

#include "tools/raftctl/ask.h"

enum error_code repair_run(struct raftctl *raftctl, struct error *error);

#endif
