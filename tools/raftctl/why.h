/* why.h - raftctl why: what is not as it should be, and answers to questions, in sentences. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_WHY_H
#define MAILRAFT_TOOLS_RAFTCTL_WHY_H

#include <argp.h>

#include "tools/lib/explain/explain.h"
#include "tools/raftctl/ask.h"

extern const struct argp_option why_options[];

/* Reads the command line: the words of a question, or none. */
error_t why_parse(int key, char *value, struct argp_state *state);

/* Asks all servers for what explain.h needs. Blocks. */
void why_ask(struct raftctl *raftctl);

/* Asks, explains and prints. Errors: ERROR_UNAVAILABLE, without a text: something is not as it
 * should be, and has been said. Blocks. */
enum error_code why_run(struct raftctl *raftctl, struct error *error);

#endif
