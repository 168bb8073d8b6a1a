/* lost_data.h - advice for servers whose files are corrupt, deleted or replaced. It depends on
 * whether the other servers can still supply the data. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_LOST_DATA_H
#define MAILRAFT_TOOLS_EXPLAIN_LOST_DATA_H

#include "tools/lib/explain/judge.h"
#include "tools/lib/explain/reasons.h"

/* Adds a reason and returns true if lost entries keep every voter from being elected. */
bool lost_data_explain_election(const struct verdict *verdict, struct reasons *reasons);

/* Sets the next step for a server whose files were deleted or replaced. */
void lost_data_advise(const struct verdict *verdict, const struct target *target,
                      struct reason *reason);

#endif
