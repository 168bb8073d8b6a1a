/* expand.h - plays every move from some states, and checks the states that they lead to. */
#ifndef MAILRAFT_SIM_EXPLORE_EXPAND_H
#define MAILRAFT_SIM_EXPLORE_EXPAND_H

#include "tools/raftsim/explore/exceptions.h"
#include "tools/raftsim/explore/graph.h"
#include "tools/raftsim/explore/moves.h"
#include "tools/raftsim/explore/walk.h"

enum { CUTS_MAX = 64, PROPERTY_SIZE = 64 }; /* a move can be cut at its first CUTS_MAX changes */

#define PROPERTY_ABORTED "broken invariant"

enum {
    BATCH_TASKS = 16, /* enough to pay for a new process */
    TASK_MOVES_MAX = 256
};

struct successor {
    u32 task; /* position in the batch */
    struct move move;
    struct view view;             /* hash 0: the search ends here, at a failure */
    char property[PROPERTY_SIZE]; /* that is violated; "": none */
};

/* The work of one child process. Must be shared memory (child.h). */
struct batch {
    const struct graph *graph;
    struct walk_options options;
    u32 task_count;
    struct task
        tasks[BATCH_TASKS]; /* GRAPH_NONE as the state: check the start of the path itself */
    struct batch_counts {
        u32 tasks; /* that are done */
        u32 successors;
        u64 played[MOVE_KIND_END];
        u64 cut;
        u64 excluded[EXCEPTION_END];
    } counts;
    struct successor successors[BATCH_TASKS * TASK_MOVES_MAX * (CUTS_MAX + 1)];
};

/* For child_start, with a batch whose counts are zero. If the process aborts, the successor that it
 * was working on violates PROPERTY_ABORTED. */
void expand(void *context);

#endif
