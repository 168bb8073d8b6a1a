/* upgrade.h - raftctl upgrade: raises a feature level that hold-feature-level holds. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_UPGRADE_H
#define MAILRAFT_TOOLS_RAFTCTL_UPGRADE_H

#include "tools/raftctl/ask.h"

enum error_code upgrade_run(struct raftctl *raftctl, struct error *error);

#endif
