/* why.h - raftctl why: what is not as it should be, and answers to questions, in sentences. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_WHY_H
#define MAILRAFT_TOOLS_RAFTCTL_WHY_H

#include "tools/lib/explain/explain.h"
#include "tools/raftctl/ask.h"

/* Asks all servers for what explain.h needs. Blocks. */
void why_ask(struct raftctl *raftctl);

#endif
