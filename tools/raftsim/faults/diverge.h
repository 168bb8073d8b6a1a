/* diverge.h - makes a simulated server's state differ from its log, and repairs it. */
#ifndef MAILRAFT_SIM_DIVERGE_H
#define MAILRAFT_SIM_DIVERGE_H

#include "server/rules/safeguards/digest.h"
#include "tools/raftsim/world/cluster.h"

/* Sets the key "corrupt" to the server's ID, bypassing the log. */
void cluster_diverge(struct cluster *cluster, server_id id);
/* As RAFT.REPAIR, with FORCE in a dispute. A refusal fails the run. */
void cluster_repair(struct cluster *cluster, server_id id);
enum digest_verdict cluster_verdict(const struct cluster *cluster, server_id id);

/* A snapshot passes its sender's corruption on. If it is not marked as disputed, the wrong state
 * may gain a majority: docs/guarantees.md makes that exception. */
void diverge_sent_snapshot(struct cluster *cluster, server_id from, const struct message *request);
/* The same exception applies once a repair that was forced under a corrupt leader has succeeded. */
void diverge_note_repair(struct cluster *cluster, server_id id);

/* Fails the run on a false alarm, and on an alarm that ends while the state is still wrong. */
void diverge_check(struct cluster *cluster, server_id id);

/* Whether no intact majority exists, and diverged voters excuse the lack of a leader that commits:
 * there are several, or another member needs a snapshot from one. */
bool diverge_blocks_progress(const struct cluster *cluster);

#endif
