/* slow.h - a server's slow log, for the web page. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_SLOW_H
#define MAILRAFT_TOOLS_RAFTCTL_SLOW_H

#include "tools/lib/explain/json.h"
#include "tools/raftctl/ask.h"

/* Returns a new array of the newest entries. It has the commands' names but no keys or values,
 * because every local user can read the page. Blocks. */
json_t *slow_json(const struct raftctl *raftctl, const struct target *target);

#endif
