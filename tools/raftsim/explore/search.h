/* search.h - searches sequences of whole faults and operator actions. See docs/simulator.md. */
#ifndef MAILRAFT_SIM_EXPLORE_SEARCH_H
#define MAILRAFT_SIM_EXPLORE_SEARCH_H

#include "tools/raftsim/explore/expand.h"
#include "tools/raftsim/explore/starts.h"

struct search_options {
    struct walk_options walk;
    u32 starts; /* bit for each of explore_starts */
    u32 depth_max;
    u32 jobs;
    u64 budget_ns;      /* of real time, unless `counts_cpu` */
    bool counts_cpu;    /* the budget is the CPU time of all jobs together */
    bool keep_going;    /* after a failure; one scenario is printed for each property */
    const char *output; /* file for the first scenario; may be NULL */
    u64 progress_ns;    /* between reports on stderr; 0: none */
    bool terminal;      /* stderr is one */
};

struct search_result {
    struct graph_coverage starts[STARTS];
    u64 played[MOVE_KIND_END];
    u64 cut;
    u64 excluded[EXCEPTION_END];
    u64 failures;
    u64 wall_ns;
    u64 cpu_ns;
    bool interrupted;
};

/* Prints failures on stdout. SIGINT and SIGTERM end the search early. With one job, the order of
 * the search is the same in every run. */
void explore_search(const struct search_options *options, struct search_result *result);

#endif
