/* diverge.h - makes a simulated server's state differ from its log, and repairs it. */
#ifndef MAILRAFT_SIM_DIVERGE_H
#define MAILRAFT_SIM_DIVERGE_H

#include "server/rules/digest.h"
#include "tools/raftsim/world/cluster.h"

/* Sets the key "corrupt" to the server's ID, bypassing the log. */
void cluster_diverge(struct cluster *cluster, server_id id);
/* As RAFT.REPAIR. A refusal fails the run. */
void cluster_repair(struct cluster *cluster, server_id id);
enum digest_verdict cluster_verdict(const struct cluster *cluster, server_id id);

/* Fails the run on a false alarm. `id` is a server that was never corrupted. */
void diverge_check(struct cluster *cluster, server_id id);

#endif
