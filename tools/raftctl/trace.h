/* trace.h - raftctl trace: what real servers did, as a page to look at.
 *
 * The servers' own traces (raftd --trace) are put together by their messages; nobody is asked. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_TRACE_H
#define MAILRAFT_TOOLS_RAFTCTL_TRACE_H

#include <argp.h>

#include "tools/raftctl/ask.h"

/* Reads the command line: --html PAGE TRACE... */
extern const struct argp_option trace_options[];
error_t trace_parse(int key, char *value, struct argp_state *state);

/* Makes the page raftctl->file of the traces in raftctl->words. Errors: page.h's. Blocks. */
enum error_code trace_run(struct raftctl *raftctl, struct error *error);

#endif
