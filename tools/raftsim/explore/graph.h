/* graph.h - the states found so far, and the order in which they are expanded.
 *
 * Plain breadth-first search ends at depth 2 or 3, while known faults take up to 9 moves. So most
 * of the work goes by rank, and is breadth-first within a rank. A state ranks lower, and so comes
 * earlier, the more novel it is (novelty.h) and the fewer themes its path mixes (moves.h). The rest
 * of the work takes the shallowest state, whatever its rank. No state is dropped until 12 million
 * are stored.
 *
 * The tables are shared memory: forking does not copy them, and children can call graph_knows. */
#ifndef MAILRAFT_SIM_EXPLORE_GRAPH_H
#define MAILRAFT_SIM_EXPLORE_GRAPH_H

#include "tools/raftsim/explore/view.h"

struct graph;

#define GRAPH_NONE UINT32_MAX

/* States at `depth_max` are checked and not expanded. */
struct graph *graph_create(u32 depth_max);
void graph_destroy(struct graph *graph);

/* Whether an equal state is known at this depth or less. */
bool graph_knows(const struct graph *graph, const struct view *view, u32 depth);

/* Adds the state that `move` leads to from `parent`, which is GRAPH_NONE for a start. From a state
 * at a cut, the move is the same one with its victims. Returns whether the state is new. */
bool graph_add(struct graph *graph, u32 parent, struct move move, const struct view *view);

/* A state, and the moves to play from it. */
struct task {
    u32 state;
    u32 parts;
    u64 topics;
    struct path path;
};

bool task_includes(const struct task *task, struct move move);

/* Returns false if no task is left. */
bool graph_take(struct graph *graph, struct task *task);
void graph_done(struct graph *graph, const struct task *task);

struct graph_coverage {
    u64 states; /* between moves */
    u64 cuts;   /* states within a move */
    u64 waiting;
    u32 deepest;
    u32 complete_depth; /* every path of so many moves has been played, or merged */
    bool full;          /* states were dropped for lack of space */
};

struct graph_coverage graph_coverage(const struct graph *graph, u32 start);

#endif
