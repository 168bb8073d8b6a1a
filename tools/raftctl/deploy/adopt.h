/* adopt.h - raftctl deploy adopt: rebuilds a deployment's directory from its hosts, which it only
 * reads. The directory never gets a file first-start, so no install of it can initialise data. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ADOPT_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_ADOPT_H

#include "tools/raftctl/deploy/action.h"

/* Marks the leftovers of an interrupted adoption, which the next one may delete. */
#define ADOPT_MARKER ".adopting"

deploy_action adopt_run;

#endif
