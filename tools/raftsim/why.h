/* why.h - raftsim why: says why things are as they are in a run, in the same words as raftctl why,
 * which asks real servers. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_WHY_H
#define MAILRAFT_TOOLS_RAFTSIM_WHY_H

#include "tools/lib/explain/past.h"
#include "tools/raftsim/world/cluster.h"

/* Answers a question about the cluster as it is now; `past` holds its trace so far. */
void why_answer(struct cluster *cluster, const struct past *past, const struct question *question,
                struct reasons *reasons);

/* For the live page: drops the advice to run raftctl, and remarks on the configured latency. */
void why_omit_operations(const struct cluster *cluster, struct reasons *reasons);

/* Returns a new object with all reasons. In paper mode it has no advice for operators. */
json_t *why_json(const struct reasons *reasons, bool is_paper);

/* Reads the words of a question; none: whatever is not as it should be. `look` is to see the run or
 * runs, of which the first one counts, or the one that fails. False: they are no question, which
 * standard error has been told. `file` is the scenario; NULL: a run of chaos. */
bool why_begin(const char *file, const char *const *words, u32 count, bool json,
               struct cluster_look *look);

/* Prints the answer. Returns what the process is to end with: 0 nothing is wrong there; 69
 * something is; or `code`, with which the runs have ended, if there was nothing to see. */
int why_end(int code);

#endif
