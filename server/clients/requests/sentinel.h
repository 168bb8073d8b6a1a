/* sentinel.h - failover for clients that use the Redis Sentinel protocol.
 *
 * Every server acts as a sentinel whose master is the leader. This module tracks the leader and
 * publishes Sentinel's events; commands/sentinel_commands.c answers the queries.
 *
 * Such clients look for the master again only when their connection closes, so a server that is cut
 * off must disconnect them. Their data connections look like any other. Disconnecting therefore
 * starts only once Sentinel is in use: a client has queried this server, or a peer has reported a
 * query by publishing to SENTINEL_HELLO.
 *
 * node-redis ignores +switch-master. At +sdown or +slave, it drops its connection to the old master
 * and resends the commands in flight. So these events follow the old master's release
 * (master_switch.h). Without one, they wait until a stopping leader has closed its connections.
 *
 * Thread: the port's, except for sentinel_note_event. */
#ifndef MAILRAFT_CLIENTS_SENTINEL_H
#define MAILRAFT_CLIENTS_SENTINEL_H

#include "server/clients/requests/state.h"

/* Returns whether the port must be woken. Thread: the server's. */
bool sentinel_note_event(struct sentinel *sentinel, const struct mailraft_event *event);
/* Brings `master` and `down_since_ns` up to date, and publishes what has changed. */
void sentinel_refresh(struct clients *clients);
/* Tells the peers that Sentinel is in use. */
void sentinel_greet_peers(struct clients *clients);
/* Whether the reply to the connection's query must wait for a switch of the master. */
bool sentinel_defers_reply(struct clients *clients, const struct connection *connection);
/* Called in each round. Also answers the queries that have waited for a switch. */
void sentinel_work(struct clients *clients);
/* Time until sentinel_work is due without an event; -1: never. */
int sentinel_timeout_ms(const struct clients *clients);

#endif
