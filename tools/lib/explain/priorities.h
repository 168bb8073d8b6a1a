/* priorities.h - why the servers with a higher leader-priority than the leader's do not lead. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_PRIORITIES_H
#define MAILRAFT_TOOLS_EXPLAIN_PRIORITIES_H

#include "tools/lib/explain/judge.h"
#include "tools/lib/explain/reasons.h"

/* Adds a reason for each such server. None of them is a fault: the cluster works under any leader.
 */
void priorities_explain(const struct raftctl *raftctl, const struct verdict *verdict,
                        struct reasons *reasons);

/* The voter with the highest priority, if it would take leadership from server `id`; otherwise
 * SERVER_NONE. `leader` is the server that led when the replies were given. */
server_id priorities_find_higher(const struct raftctl *raftctl, const struct target *leader,
                                 server_id id);

#endif
