/* explain.h - answers to "why", drawn from what the servers have said: INFO raft, and where they
 * were asked for it RAFT.HEALTH and their faults.
 *
 * Nobody is asked here, and nothing is printed: raftctl's targets are the input, reasons the
 * output. The simulator fills targets with what its servers would have said. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_EXPLAIN_H
#define MAILRAFT_TOOLS_RAFTCTL_EXPLAIN_H

#include "tools/lib/explain/judge.h"
#include "tools/lib/explain/reasons.h"

/* Answers; there is always at least one reason. */
void explain(const struct raftctl *raftctl, const struct verdict *verdict,
             const struct question *question, struct reasons *reasons);

/* Parts of it, for `raftctl status`: what is wrong with one server, as the others and INFO show it;
 * and who leads, or why nobody does. */
void explain_server(const struct raftctl *raftctl, const struct verdict *verdict,
                    const struct target *target, struct reasons *reasons);
void explain_cluster(const struct verdict *verdict, struct reasons *reasons);

/* The checks in target->health that do not pass, except those that `reasons` already covers. */
void explain_checks(const struct target *target, struct reasons *reasons);

#endif
