/* joint.h - looks for one order of operations on several keys that transactions join.
 *
 * Where nothing is one thing on several keys, each key can be judged by itself (search.h), and that
 * is done first here, too: what no order of one key explains, no order of all does. But each key
 * may have an order while all together have none: a transaction that one client sees on one key,
 * and misses on another. So the keys that transactions join are judged together as well.
 *
 * This search is plainer than search.h and costs more; it has a bound of steps of its own.
 *
 * Private to the checker. Thread: any, one search at a time per call. */
#ifndef MAILRAFT_TEST_HISTORY_JOINT_H
#define MAILRAFT_TEST_HISTORY_JOINT_H

#include "tools/lib/history/search.h"

/* Judges operations on any keys. Those of a transaction stand one behind the other, in order. */
struct search_outcome joint_run(const struct operation *operations, size_t count,
                                const struct linearizability_limits *limits);

/* Appends the shortest beginning that has no order, without what is not needed for that, in lines
 * for people. `operations` are changed. Stops shrinking, and shows what it has, at the limits. */
void joint_describe(struct operation *operations, size_t count,
                    const struct linearizability_limits *limits, struct buffer *text);

#endif
