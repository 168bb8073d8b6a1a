/* host_names.h - a server with a host name can run and still refuse connections, because it listens
 * on another address than its name resolves to (server/library/name_watch.h). */
#ifndef MAILRAFT_TOOLS_EXPLAIN_HOST_NAMES_H
#define MAILRAFT_TOOLS_EXPLAIN_HOST_NAMES_H

#include "tools/lib/explain/info.h"
#include "tools/lib/explain/reasons.h"

/* Adds that possibility for a target that did not reply. If another server warns that it listens on
 * loopback, this also replaces the advice to start the target. */
void host_names_explain(const struct raftctl *raftctl, const struct target *target,
                        struct reasons *reasons);

#endif
