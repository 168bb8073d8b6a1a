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
 * Thread: the port's, except for sentinel_note_event. */
#ifndef MAILRAFT_CLIENTS_SENTINEL_H
#define MAILRAFT_CLIENTS_SENTINEL_H

#include <stdatomic.h>

#include "server/clients/clients.h"

#define SENTINEL_HELLO "__sentinel__:hello"

struct sentinel {
    /* Written by the server thread. */
    _Atomic server_id leader;
    _Atomic u64 term;
    _Atomic bool diverged;

    bool in_use;
    server_id master;           /* the last leader; SERVER_NONE: none since the start */
    char address[ADDRESS_SIZE]; /* its client address; it may have left the configuration */
    u64 down_since_ns;          /* 0: `master` is reachable through this server */
    u64 next_check_ns;
};

/* Thread: the server's. */
void sentinel_note_event(struct clients *clients, const struct mailraft_event *event);

/* Brings `master` and `down_since_ns` up to date, and publishes what has changed. */
void sentinel_refresh(struct clients *clients);

/* Whether this server has been without a leader for longer than an election takes. */
bool sentinel_is_cut_off(const struct clients *clients);

/* Called in each round of the event loop. */
void sentinel_work(struct clients *clients);
/* Time until sentinel_work is due without an event; -1: never. */
int sentinel_timeout_ms(const struct clients *clients);

#endif
