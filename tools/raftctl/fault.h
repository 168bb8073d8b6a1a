/* fault.h - raftctl fault: makes the network of a running cluster, and its clocks, worse, and well
 * again. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_FAULT_H
#define MAILRAFT_TOOLS_RAFTCTL_FAULT_H

#include "tools/raftctl/ask.h"

enum { FAULT_TEXT_SIZE = 512 };

/* Applies `text`, a line of the scenario language. Errors: ERROR_USAGE, ERROR_UNAVAILABLE (a server
 * is unreachable, or does not allow faults). Blocks. */
WARN_UNUSED enum error_code fault_order(struct raftctl *raftctl, const char *text,
                                        struct error *error);

#endif
