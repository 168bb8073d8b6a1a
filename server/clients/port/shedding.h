/* shedding.h - disconnects the clients of a server that cannot serve them.
 *
 * A load balancer steers only new connections, so clients stay with an isolated server until it
 * closes theirs. A server is *cut off* once it has been leaderless, stalled or quarantined for an
 * election timeout plus leader-wait. It then stops reporting the role master and, with
 * shed-clients, closes its data and pub/sub connections. Monitoring connections stay open.
 *
 * Many workers exit on an error reply, but all reconnect. So with shed-clients, a server that
 * cannot serve closes the connection in place of a -CLUSTERDOWN. The error stays if the pipeline
 * has had an effect, which a resend would repeat. It also stays on a connection that was opened
 * after shedding began, and at a server that has not served yet: a balancer sends none there, and a
 * person at redis-cli needs the cause.
 *
 * A connection is not shed while a step of its blocking command is in flight. A pop can wait for
 * its outcome through a whole outage, so its connection is closed after a minute in any case.
 *
 * While a balancer leaves the closing to this server, every write is as patient as a pop: -TIMEOUT
 * would stop a worker, and a close would make it write twice. Such a connection is shed only if
 * another of its commands is refused, and then after the replies.
 *
 * Rejected: shedding whenever the applied state is stale (freshness.h). That includes a server that
 * applies a backlog, so a bulk load would disconnect the clients of all servers.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_SHEDDING_H
#define MAILRAFT_CLIENTS_SHEDDING_H

#include "server/clients/port/port.h"

/* Updates clients->shedding. Call it at the start of each round, after stall_look. */
void shedding_refresh(struct clients *clients);
/* Closes connections if that is due. Call it in each round. */
void shedding_work(struct clients *clients);
/* Time until those two are due without an event; -1: never. */
int shedding_timeout_ms(struct clients *clients);

/* Decides whether a close replaces the connection's refusals. Call it before sending. */
void shedding_choose_refusal(const struct clients *clients, struct connection *connection);
/* Closes all data and pub/sub connections, after the replies to their commands in flight. */
void shedding_close_connections(struct clients *clients);

#endif
