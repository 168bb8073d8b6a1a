/* writes.h - raftctl writes: lists the logged writes of an archive or a data directory, with date,
 * command and keys. It prints no values. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_WRITES_H
#define MAILRAFT_TOOLS_RAFTCTL_WRITES_H

#include <argp.h>

#include "tools/raftctl/ask.h"

extern const struct argp_option writes_options[];
error_t writes_parse(int key, char *value, struct argp_state *state);

/* Errors: ERROR_CORRUPT, after listing the intact entries, and those of log_source.h. Blocks. */
enum error_code writes_run(struct raftctl *raftctl, struct error *error);

#endif
