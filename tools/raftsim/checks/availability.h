/* availability.h - an intact, connected majority must serve, whatever happens to the others.
 *
 * A server is *intact* if it runs on its own directory, on a host without a fault, and is not being
 * repaired. It is not intact while its disk is full or too small, its state is corrupt, or its data
 * was lost and it has not been readmitted. The simulator decides this from the faults that it
 * injected and from the log, never from what servers believe about themselves or each other. */
#ifndef MAILRAFT_SIM_AVAILABILITY_H
#define MAILRAFT_SIM_AVAILABILITY_H

#include "tools/raftsim/world/cluster.h"

/* Chaos and the search fill disks with the keys "bulk0" and up, which the probe may delete. */
enum { BULK_KEYS = 48 };

enum availability {
    AVAILABILITY_SERVED,
    AVAILABILITY_NO_MAJORITY, /* nothing is required, and nothing was shown */
    AVAILABILITY_FAILED       /* this check or another has failed the run */
};

/* Whether an injected divergence remains. A state that cannot be compared with an intact server's
 * counts as corrupt. */
bool availability_is_corrupt(const struct cluster *cluster, server_id id);

cluster_set availability_intact(const struct cluster *cluster);

/* Intact servers without a faulty link between them that are a majority of every voter set that may
 * be in force; 0 if there are none. */
cluster_set availability_majority(const struct cluster *cluster);

/* Requires a write and a read to succeed on each voter of that majority, or on one of them if the
 * leader is not among them. Retries until the time to settle is over, and then fails the run with
 * "an intact majority serves". Lets time pass and adds log entries, unless there is no majority. */
enum availability availability_check(struct cluster *cluster);

/* The result as a phrase for users. */
const char *availability_text(enum availability result);

#endif
