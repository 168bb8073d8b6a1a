/* store.h - one server's memory, clients and command statistics, for the web page. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_WEB_STORE_H
#define MAILRAFT_TOOLS_RAFTCTL_WEB_STORE_H

#include "tools/lib/explain/json.h"
#include "tools/raftctl/ask.h"

/* Adds them to the object `to`, omitting what the server does not report. Blocks. */
void store_add_json(const struct raftctl *raftctl, const struct target *target, json_t *to);

#endif
