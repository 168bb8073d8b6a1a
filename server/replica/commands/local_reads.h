/* local_reads.h - reads from the applied state without a round trip, with bounded staleness.
 *
 * When this server executes a linearizable read, its state includes every write that completed
 * before that read arrived. The latest such arrival is the *confirmed time*. It precedes the
 * request for the read index, so a delayed reply, a backlog or a frozen process cannot make the
 * state seem newer than it is. A restarted server has no confirmed time.
 *
 * A local read is executed within LOCAL_READ_STALENESS_NS of that time, in any Raft state.
 * Otherwise it is declined, and the client port repeats it as a linearizable read. The port also
 * keeps each connection's order, and renews the confirmed time (clients/requests/readonly.h).
 *
 * Rejected: the time of the last heartbeat (freshness.h). It may have waited in a socket.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_LOCAL_READS_H
#define MAILRAFT_REPLICA_LOCAL_READS_H

#include "server/replica/replica.h"

/* This server is executing a linearizable read of its own clients. */
static inline void local_reads_confirm(struct server *server, const struct command *read)
{
    _Atomic u64 *confirmed_ns = &server->liveness.confirmed_ns;
    if (read->arrived_ns > atomic_load_explicit(confirmed_ns, memory_order_relaxed))
        atomic_store_explicit(confirmed_ns, read->arrived_ns, memory_order_relaxed);
}

/* Whether the waiting local reads may be executed now. If not, declines them all. */
bool local_reads_admit(struct server *server, bool leads);

/* Fails the waiting local reads, because the server stops. */
void local_reads_end(struct server *server);

#endif
