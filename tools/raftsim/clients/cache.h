/* cache.h - a client that uses the cluster as a small cache, and changes its eviction settings.
 *
 * The oracle checks every reply and every eviction against the model, also for the other clients,
 * whose keys compete with the cache. */
#ifndef MAILRAFT_SIM_CACHE_H
#define MAILRAFT_SIM_CACHE_H

#include "common/types.h"

struct cluster;

void sim_cache_start(struct cluster *cluster, u64 per_second, u64 duration_ns);

/* On a healthy cluster at rest: checks that eviction has done its work, and turns it off. */
void sim_cache_finish(struct cluster *cluster);

#endif
