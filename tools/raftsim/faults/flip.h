/* flip.h - flips a bit in a simulated server's memory. Its cached digests do not change. */
#ifndef MAILRAFT_SIM_FLIP_H
#define MAILRAFT_SIM_FLIP_H

#include "tools/raftsim/world/cluster.h"

#define FLIP_KEY "corrupt"

/* Flips this bit, modulo the size, of the string in FLIP_KEY. Returns false if there is none. */
WARN_UNUSED bool cluster_flip(struct cluster *cluster, server_id id, u64 bit);

/* In some seeds, demands that a server discards the snapshot of a flipped bit, and recovers. Call
 * after cluster_finish, with all clients idle. Lets time pass. */
void chaos_flip(struct cluster *cluster);

#endif
