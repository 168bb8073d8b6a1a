/* peer_health.h - which servers fail their health check, so that Sentinel does not offer them.
 *
 * Only a server itself knows its health. One that is not ready tells its peers in a control
 * message (push/control.h), repeatedly, since such a message can be lost, and once more
 * when it has recovered. The message is u8 type, u32 server ID and u8 whether it is ready. A peer
 * forgets it after two seconds.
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

void peer_health_work(struct clients *clients);
/* Time until peer_health_work is due without an event; -1: never. */
int peer_health_timeout_ms(struct clients *clients);

#endif
