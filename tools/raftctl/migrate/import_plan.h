/* import_plan.h - what raftctl import reports and asks before it writes. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_PLAN_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_PLAN_H

#include "tools/raftctl/migrate/import_job.h"

/* Prints what the source is and what is left out. `info` is its reply to INFO all. */
void import_plan_print_source(const struct import *import, const struct answer *info);

/* Prints how many keys would be replaced or deleted. If the cluster has keys, asks at a terminal,
 * and otherwise warns. Errors: ERROR_USAGE if the user declines, and as import_run_pass. Blocks. */
WARN_UNUSED enum error_code import_plan_confirm(struct import *import, struct error *error);

#endif
