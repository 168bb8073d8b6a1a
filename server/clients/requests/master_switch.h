/* master_switch.h - delays Sentinel's switch until the old master has replied to its clients.
 *
 * A client that learns of a new master closes its connections to the old one, and resends the
 * commands that have no reply. They would run twice, or without their WATCH. So:
 *
 *   1. The old master holds new data commands. A partial command or a transaction may finish, and
 *      so may a pipeline that has had an effect, for half a second. As in a drain, its last
 *      reply is held back, and the client's silence then shows that it has ended.
 *   2. Once it has replied to the others, it announces the switch, and *releases* it to its peers.
 *   3. It holds commands a little longer, while its clients leave. Then it drops those of the
 *      closed connections, and executes the rest. node-redis leaves only after it has connected
 *      to a sentinel and queried it, so its commands are held for longer.
 *
 * Until the release, peers announce nothing, and queries for the master wait. Every wait is
 * bounded. There is none if the old master's link has closed, below feature level 12, or with
 * `redirect`, where the old master serves nothing.
 *
 * Rejected: a fixed delay, which only moves the race; and a master that does not follow the leader.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_MASTER_SWITCH_H
#define MAILRAFT_CLIENTS_MASTER_SWITCH_H

#include "server/clients/requests/state.h"

enum master_switch_state {
    MASTER_SWITCH_PENDING,  /* it must not be announced yet */
    MASTER_SWITCH_RELEASED, /* the old master holds commands now, so clients should leave at once */
    MASTER_SWITCH_FORCED    /* it is announced without a release */
};

/* Handles a peer's release. */
void master_switch_take(struct clients *clients, const struct kv_argument *message);
/* Call it in each round while another server than sentinel.master leads. */
enum master_switch_state master_switch_advance(struct clients *clients);
/* The switch has been announced, or is no longer due. */
void master_switch_end(struct clients *clients);
/* Whether the reply to a query for the master must wait. */
bool master_switch_defers_queries(const struct clients *clients);
/* The hold that is due now, as a condition of service. */
enum service_hold master_switch_hold(const struct clients *clients);
bool master_switch_is_slow_mover(const struct connection *connection);
/* Time until the next step is due without an event; -1: never. */
int master_switch_timeout_ms(struct clients *clients);

#endif
