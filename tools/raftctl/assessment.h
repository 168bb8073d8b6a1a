/* assessment.h - the findings that status, why, health, ok-to-stop and the web page share. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ASSESSMENT_H
#define MAILRAFT_TOOLS_RAFTCTL_ASSESSMENT_H

#include "tools/lib/explain/explain.h"
#include "tools/raftctl/ask.h"

/* Asks the servers that replied to ask_members for their health checks and injected faults.
 * Blocks. */
void assessment_ask(struct raftctl *raftctl);

/* What `raftctl why` reports for the replies so far. Valid until the next call. */
const struct reasons *assessment_of(const struct raftctl *raftctl);

/* Prints the findings that call for action, except those for which `is_shown` (may be NULL) returns
 * true, and then the next steps for all of them. */
void assessment_print(const struct reasons *reasons, bool (*is_shown)(const struct reason *reason));

#endif
