/* placement.h - checks of where leader-priority moves leadership (server/rules/placement). */
#ifndef MAILRAFT_SIM_PLACEMENT_H
#define MAILRAFT_SIM_PLACEMENT_H

#include "tools/raftsim/world/cluster.h"

struct sim_server;

struct placement {
    bool has_priorities;                       /* chaos has given servers different ones */
    u64 transfers[CLUSTER_SERVERS_MAX + 1];    /* each process' counter at the last look */
    u32 transfers_to[CLUSTER_SERVERS_MAX + 1]; /* for its priority, in the whole run */
    u64 transfer_ns;                           /* when the latest one began; 0: there was none */
    u64 cut_ns[CLUSTER_SERVERS_MAX + 1][CLUSTER_SERVERS_MAX + 1]; /* since when; 0: it is not */
};

void placement_set_priority(struct cluster *cluster, server_id id, u32 priority);

/* Links may have been cut or joined. */
void placement_note_links(struct cluster *cluster);
/* Where a round trip takes an election timeout, a transfer is like a crash. */
bool placement_transfer_is_quick(const struct cluster *cluster);
/* The server has run. Judges a transfer that it has begun because of a priority. */
void placement_ran(struct cluster *cluster, const struct sim_server *server);

/* In a cluster without faults: demands that a voter of the highest priority comes to lead, and then
 * stays. Lets time pass. */
void placement_settle(struct cluster *cluster);

#endif
