/* causes.h - checks of the preconditions for fresh reads and exactly-once writes.
 *
 * A stale read or a duplicate write needs a protocol error and several coincidences. These checks
 * fail on the protocol error alone:
 *   - A read is served only after a quorum answered requests sent after the read arrived, or
 *     promised a lease that lasted until then. The evidence is the messages on the network, not the
 *     leader's round counters. A follower needs a reply from a leader that had this evidence.
 *     A request for a read index counts as its sender's answer, as of the time when it was sent.
 *   - Each registration of a server names a later start than its previous registration. */
#ifndef MAILRAFT_SIM_CAUSES_H
#define MAILRAFT_SIM_CAUSES_H

#include "tools/raftsim/world/cluster.h"

struct sim_server;

struct leader_request {
    u64 sent_ns; /* 0: this call number was not an AppendEntries or InstallSnapshot */
    u64 lease_ns;
};

struct index_request {
    u64 call;
    u64 sent_ns;
};

/* What is known about one server. Times are world times. */
struct causes {
    u64 term; /* of its latest leadership */
    u64 first_call;
    struct leader_request *requests; /* of that leadership, by call - first_call */
    u64 request_capacity;
    u64 transfer_ns; /* its latest TimeoutNow, which ends earlier leases */
    u64 supported_ns[CLUSTER_SERVERS_MAX + 1]; /* until when each peer backed no newer leader */
    u64 confirmed_ns;                          /* the same for a quorum */
    u64 vouched_ns; /* the latest confirmed_ns of a leader that replied to this server's FORWARD */
    u64 configuration_index;
    cluster_set voters[2]; /* new and old, in that configuration */

    struct index_request *asked; /* all that it has sent from its own directory */
    u64 asked_count;
    u64 asked_capacity;

    u64 substitute_ns; /* since when it runs on a directory that is not its own; 0: it does not */

    u64 *starts; /* start IDs by incarnation */
    u64 start_capacity;
    u64 session;    /* its latest registration */
    u64 registered; /* the incarnation that it named */
};

void causes_deinit(struct causes *causes);

void causes_sent(struct sim_server *server, const struct message *message);
void causes_received(struct sim_server *server, const struct message *message);
/* The server executes a read that reached the cluster at `arrived_ns`. */
void causes_read(struct sim_server *server, u64 arrived_ns);
/* The server has opened a directory, its own or a substitute. */
void causes_started(struct sim_server *server);
/* The server has run a step. Call before its `struct judged` is updated. */
void causes_ran(struct sim_server *server);

#endif
