/* peer_health.h - which servers are unhealthy or silent, so that clients are not sent to them.
 *
 * Only a server itself knows its health. One that is not ready tells its peers in a control
 * message (push/control.h), repeatedly, since such a message can be lost, and once more
 * when it has recovered. The message is u8 type, u32 server ID and u8 whether it is ready. A peer
 * forgets it after two seconds.
 *
 * A frozen server reports nothing, and its links stay open. Only the leader notices that it is
 * silent, and tells the others in the same way: u8 type, its own u32 ID, and the u32 ID of each
 * silent follower.
 *
 * Rejected: asking the peers for each query, which would then wait for the slowest.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PEER_HEALTH_H
#define MAILRAFT_CLIENTS_PEER_HEALTH_H

#include "server/clients/requests/state.h"

/* Handles a peer's report. */
void peer_health_take(struct clients *clients, const struct kv_argument *message);
/* Whether that server, which may be this one, has recently failed its health check. */
bool peer_health_is_bad(const struct clients *clients, server_id id);

/* Handles the leader's report. */
void peer_health_take_silent(struct clients *clients, const struct kv_argument *message);
/* Whether the leader gets no replies from that server. `status` is this server's. */
bool peer_health_is_silent(const struct clients *clients, const struct server_status *status,
                           server_id id);

void peer_health_work(struct clients *clients);
/* Time until peer_health_work is due without an event; -1: never. */
int peer_health_timeout_ms(struct clients *clients);

#endif
