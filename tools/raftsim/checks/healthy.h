/* healthy.h - while a quorum has no fault, its clients must see neither errors nor long waits.
 *
 * A member is *serving* once it has no fault, follows the leader and has caught up. A healthy
 * period begins when the serving members are a quorum with the leader in it, their links have no
 * fault, and the last change of faults or admin request is a grace period ago. The other members
 * may have any fault. The next change or request ends the period; an election does not.
 *
 * An error counts if the command arrived at a serving member within the period. A wait counts for
 * every command at such a member, also one that arrived during a fault. Both start afresh while a
 * server that is configured to sync inline cannot keep up with the load, and while the drawn sizes
 * of segments and messages keep a slow network from carrying it. */
#ifndef MAILRAFT_SIM_HEALTHY_H
#define MAILRAFT_SIM_HEALTHY_H

#include "tools/raftsim/checks/ledger.h"
#include "tools/raftsim/world/cluster.h"

struct healthy {
    bool enabled;     /* by chaos; scenarios state their own expectations */
    bool pinned;      /* nothing ends the period */
    u64 disturbed_ns; /* the latest fault or admin request */
    u64 since_ns;     /* start of the current period; 0: none */
    struct healthy_member {
        u64 serving_ns;   /* since when; 0: it is not */
        u64 target_index; /* it has caught up if it applies this in time; 0: not chosen yet */
        u64 target_ns;    /* when that was chosen */
    } members[CLUSTER_SERVERS_MAX + 1];
    struct healthy_history { /* outlasts periods */
        u64 shortage_ns;     /* when it last may have refused writes for lack of space */
        u64 start;           /* in which it last forwarded writes */
        u64 next_write;      /* the first sequence number that it has not forwarded in that start */
        u64 resent_ns;       /* when it last forwarded a write again */
    } history[CLUSTER_SERVERS_MAX + 1];
};

/* A fault begins or ends, or an admin request arrives. */
void healthy_disturb(struct cluster *cluster);
/* An entry that may stop the server is injected. */
void healthy_note_malformed_entry(struct cluster *cluster, server_id id);
/* The server forwards commands to its leader. */
void healthy_forwarded(struct cluster *cluster, server_id id,
                       const struct forward_request *request);
/* Called periodically: begins a period, or checks waiting times within one. */
void healthy_tick(struct cluster *cluster);
/* Whether a period has begun, and every member is serving. */
bool healthy_is_complete(const struct cluster *cluster);
/* The longest acceptable wait: forwarding, queueing, replication and a new log segment. */
u64 healthy_wait_limit_ns(const struct cluster *cluster);
/* A leader that is configured to keep less than a segment of log compacts without waiting for
 * followers. They then install snapshots, which do not contain replies. */
bool healthy_may_lose_replies(const struct cluster *cluster);
/* The operation failed with an error that the model does not predict. */
void healthy_error(struct cluster *cluster, const struct ledger_operation *operation,
                   const char *text);

/* Once all faults are healed: demands a healthy period, and completes membership changes or a
 * transfer under load within it. Lets time pass. In healthy_probe.c. */
void healthy_probe(struct cluster *cluster, u64 load_per_second);

#endif
