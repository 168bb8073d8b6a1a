/* archiver.h - a simulated `raftctl backup --follow`.
 *
 * It sends raftctl's requests: a status, a read of the entries that the status shows as committed
 * and durable, and a hold at every member. It keeps up or lags, stalls, and may disappear with its
 * holds in place. Every entry that it would archive must be the committed one. */
#ifndef MAILRAFT_SIM_ARCHIVER_H
#define MAILRAFT_SIM_ARCHIVER_H

#include "tools/raftsim/world/cluster.h"

/* In a third of the seeds, runs an archiver for at most that long, and starts the retention checks.
 * The other seeds are unaffected. */
void sim_archiver_start(struct cluster *cluster, u64 duration_ns);

#endif
