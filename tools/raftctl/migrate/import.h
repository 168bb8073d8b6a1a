/* import.h - raftctl import: copies the keys of a Redis server into the cluster.
 *
 * It reads with ordinary commands rather than DUMP or SYNC, so it depends on no version of the RDB
 * format and works with hosted Redis. Three passes follow each other: copy, compare, and find keys
 * that only the cluster has. Each works on pages of keys, and repeats a page after a failover.
 * import_follow.h describes --follow. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_H

#include <argp.h>

#include "tools/raftctl/ask.h"

extern const struct argp_option import_options[];
error_t import_parse(int key, char *value, struct argp_state *state);

/* Errors: ERROR_FORMAT (keys do not fit or differ), ERROR_UNAVAILABLE, ERROR_USAGE, ERROR_CONFIG.
 * Blocks. */
enum error_code import_run(struct raftctl *raftctl, struct error *error);

#endif
