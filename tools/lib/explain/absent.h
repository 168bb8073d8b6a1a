/* absent.h - servers that raftctl was pointed to, but that are no members or do not reply. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_ABSENT_H
#define MAILRAFT_TOOLS_EXPLAIN_ABSENT_H

#include "tools/lib/explain/judge.h"
#include "tools/lib/explain/reasons.h"

/* Whether the target is known not to be a member, so that its state does not affect the cluster.
 * False for a running server that has yet to join. */
bool absent_is_non_member(const struct raftctl *raftctl, const struct verdict *verdict,
                          const struct target *target);

/* Sets the step that cures an unreachable member in the cluster's present state, if that is known.
 */
void absent_advise(const struct verdict *verdict, const struct target *target,
                   struct reason *reason);

#endif
