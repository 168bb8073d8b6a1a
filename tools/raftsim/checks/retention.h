/* retention.h - checks the limits of the log that servers keep for an archiver.
 *
 * The log before the newest snapshot stays within four snapshot intervals, and a follower that is
 * short of disk space keeps none. Refused writes and stuck servers are left to healthy.h and to the
 * progress checks, which make no allowance for an archiver. */
#ifndef MAILRAFT_SIM_RETENTION_H
#define MAILRAFT_SIM_RETENTION_H

#include "tools/raftsim/world/cluster.h"

/* Checks all servers periodically until cluster_finish. */
void retention_check_start(struct cluster *cluster);

#endif
