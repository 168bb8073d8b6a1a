/* gateway.h - the port's side of the links to gateways (common/gateway_protocol.h).
 *
 * A link begins as a client. Its greeting takes it out of the list of connections, so that no sweep
 * over that list meets one, and it keeps its place in the limits on clients and memory. Each ATTACH
 * adds a lane to the list. The lanes have no sockets: gateway_lane_poll does for them what the
 * poller does for the others, and serve.c treats both alike.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_H
#define MAILRAFT_CLIENTS_GATEWAY_H

#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/gateway_link.h"
#include "server/clients/port/port.h"

/* ---- gateway_links.c ---- */

/* Handles RAFT.GATEWAY, the first command of a client: it becomes a link, or gets an error. */
void gateway_greet(struct clients *clients, struct connection *connection,
                   const struct kv_argument *arguments, u32 count);
/* As port_serve_event, which may be for no event. */
void gateway_link_serve(struct clients *clients, struct connection *link, u32 events);
/* Serves the lanes that have input left, and the starved ones. */
void gateway_serve_queues(struct clients *clients);
/* Sends each link that has something to send. It follows all chores that close a connection. */
void gateway_send_links(struct clients *clients);
int gateway_send_timeout_ms(struct clients *clients);
/* When the thread ends: sends what the links have, and closes them. */
void gateway_close_all(struct clients *clients);

/* ---- gateway_lanes.c ---- */

/* Handles a frame for an attachment. Returns how it violates the protocol; NULL: it does not. */
const char *gateway_lane_take(struct clients *clients, struct connection *link,
                              const struct gateway_frame *frame);
/* Queues the lane if there is an event that it has an interest in. */
void gateway_lane_poll(struct connection *lane);
/* Serves the first lane of the link's queue, which must not be empty. */
void gateway_lane_serve_next(struct clients *clients, struct gateway_link *link,
                             enum gateway_queue_kind kind);
/* Closes the lane so that it continues elsewhere. */
void gateway_lane_move(struct clients *clients, struct connection *lane);

/* ---- gateway_close.c ---- */

/* Closes the link and its lanes. */
void gateway_link_close(struct clients *clients, struct connection *link, enum end_reason why);
/* The lane has been closed: sends its DETACH, and frees its number. */
void gateway_lane_forget(struct clients *clients, struct connection *lane);

/* ---- gateway_status.c ---- */

/* Whether lanes must go to another server. */
bool gateway_turns_away(const struct clients *clients);
void gateway_send_status(struct clients *clients, struct connection *link);
/* Reports a change to all links, moves the lanes away if they must go, and closes silent links. */
void gateway_status_work(struct clients *clients);
int gateway_status_timeout_ms(struct clients *clients);

/* ---- gateway_drain.c ---- */

/* Call it before a lane sends: while its gateway stops, a reply may have to wait for the close. */
void gateway_drain_hold(const struct clients *clients, struct connection *lane);
/* Closes the lanes of stopping gateways where that does no harm. */
void gateway_drain_work(struct clients *clients);
int gateway_drain_timeout_ms(struct clients *clients);

#endif
