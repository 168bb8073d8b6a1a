/* scene.h - what there is to draw of a cluster at this instant. Looking changes nothing. */
#ifndef MAILRAFT_TEST_SIM_SCENE_H
#define MAILRAFT_TEST_SIM_SCENE_H

#include "common/trace.h"
#include "tools/raftsim/world/cluster.h"

/* Adds fields to the JSON object that `to` has begun; times are nanoseconds of virtual time:
 *   servers   those that were ever started: state, term, vote, election deadline, terms of the log;
 *             for a leader also the nextIndex and matchIndex of its peers
 *   first     the index at which all those logs begin; only the newest entries are listed
 *   links     those with a fault
 *   messages  those in flight, up to a bound, with their times of departure and arrival */
void scene_write(const struct cluster *cluster, struct trace_line *to);

#endif
