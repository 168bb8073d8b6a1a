/* export.h - raftctl export: the keys of a backup, as commands for redis-cli --pipe. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_EXPORT_H
#define MAILRAFT_TOOLS_RAFTCTL_EXPORT_H

#include <argp.h>

#include "tools/raftctl/ask.h"

error_t export_parse(int key, char *value, struct argp_state *state);

/* Errors: as backup_load; ERROR_USAGE (a terminal, or a custom state machine), ERROR_IO. Blocks. */
enum error_code export_run(struct raftctl *raftctl, struct error *error);

#endif
