/* refusals.h - what the errors mean that a client gets, and whether its command was executed. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_REFUSALS_H
#define MAILRAFT_TOOLS_RAFTCTL_REFUSALS_H

#include "tools/lib/explain/reasons.h"

/* Whether the text begins with the first word of an error, as redis-cli or a library shows it:
 * "BUSY too many...", "-BUSY", "(error) BUSY". */
bool refusal_is_error(const char *text);

/* Says what the error means; without one, which errors a write can get now. Returns whether the
 * state of the servers has to do with it. */
bool refusal_explain(const char *error, struct reasons *reasons);

/* Whether it is -OOM. `error` may be NULL. */
bool refusal_is_for_memory(const char *error);

#endif
