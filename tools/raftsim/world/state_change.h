/* state_change.h - runs a cluster up to the next change of a server's Raft state.
 *
 * These are the instants at which `run TIME changes N` stops, and at which `raftsim explore` cuts a
 * move short. A change is seen at the end of the step that makes it, so what the server has written
 * for it may not be synced yet. */
#ifndef MAILRAFT_SIM_STATE_CHANGE_H
#define MAILRAFT_SIM_STATE_CHANGE_H

#include "tools/raftsim/world/cluster.h"

/* If a step changes several of these, the first is reported. */
enum state_part {
    STATE_IDENTITY, /* the server has started, joined, lost its vote or been readmitted */
    STATE_ROLE,
    STATE_CONFIGURATION,
    STATE_SNAPSHOT,
    STATE_VERDICT, /* on its state digest */
    STATE_VOTE,    /* or the term */
    STATE_COMMIT,
    STATE_LOG,
    STATE_PARTS
};

struct state_change {
    server_id server;
    enum state_part part;
};

/* Returns false if nothing has changed by the deadline, or the run has failed. */
bool state_change_await(struct cluster *cluster, u64 deadline_ns, struct state_change *change);

#endif
