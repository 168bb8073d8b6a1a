/* status.h - `raftctl status`: who leads, who follows, how far behind. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_STATUS_H
#define MAILRAFT_TOOLS_RAFTCTL_STATUS_H

#include "tools/lib/explain/json.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/ask.h"

/* The tables of what was answered, and what that adds up to. */
void status_print(const struct raftctl *raftctl, const struct verdict *verdict);

/* Adds the INFO field `key` to an object as `name`, with its declared type. Omits a field that the
 * server did not report. */
void status_add_json(json_t *to, const struct target *target, const char *name, const char *key);

#endif
