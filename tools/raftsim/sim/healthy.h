/* healthy.h - without faults, clients must see neither errors nor long waits.
 *
 * A healthy period begins when no fault is active, the last fault or admin request is a grace
 * period ago, and every member follows one leader and has caught up. The next fault or admin
 * request ends it; an election does not. It begins again while a server that is configured to sync
 * inline cannot keep up with the load. Only commands that arrive within the period count. */
#ifndef MAILRAFT_SIM_HEALTHY_H
#define MAILRAFT_SIM_HEALTHY_H

#include "tools/raftsim/sim/ledger.h"

struct cluster;

struct healthy {
    bool enabled;     /* by chaos; scenarios state their own expectations */
    bool pinned;      /* nothing ends the period */
    u64 disturbed_ns; /* the latest fault or admin request */
    u64 target_index; /* members have caught up when they have applied this; 0: not chosen yet */
    u64 since_ns;     /* start of the current period; 0: none */
    u32 checked;      /* operations through this ID are answered or precede the period */
};

/* A fault begins or ends, or an admin request arrives. */
void healthy_disturb(struct cluster *cluster);
/* Called periodically: begins a period, or checks waiting times within one. */
void healthy_tick(struct cluster *cluster);
/* The operation failed with an error that the model does not predict. */
void healthy_error(struct cluster *cluster, const struct ledger_operation *operation,
                   const char *text);

/* Once all faults are healed: demands a healthy period, and completes membership changes under load
 * within it. Lets time pass. In healthy_probe.c. */
void healthy_probe(struct cluster *cluster, u64 load_per_second);

#endif
