/* admission.h - how many clients may be connected, and for how long they may be idle.
 *
 * At max-clients, a few more connections are accepted into a reserve, so that an operator can still
 * inspect the server and raise the limit. They may send only administrative commands. Any other
 * command, or a short silence, gets the error that the connection would have got at once.
 *
 * Rejected: a reserve for loopback addresses. An application on the same host would fill it, and
 * raftctl usually runs on another.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_ADMISSION_H
#define MAILRAFT_CLIENTS_ADMISSION_H

#include "server/clients/port/port.h"

#define ADMISSION_ERROR "-ERR max number of clients reached\r\n"

/* Applies a changed max-clients, and raises the open file limit for it. Closes no connection. */
void admission_follow_limit(struct clients *clients);

/* Whether max-clients is reached. A gateway's clients get no place in the reserve. */
bool admission_is_full(const struct clients *clients);
/* Whether one more connection fits. It may displace a reserved one that has sent no command. */
bool admission_make_room(struct clients *clients);
/* Call after admission_make_room, and before the connection is counted. */
void admission_enter(struct clients *clients, struct connection *connection);
void admission_forget(struct admission *admission, struct connection *connection);

/* Makes a reserved connection an ordinary one if there is room now; returns whether there was. */
bool admission_promote(struct clients *clients, struct connection *connection);
/* Replies with ADMISSION_ERROR, after which the connection closes. */
void admission_refuse(struct clients *clients, struct connection *connection);

/* Called in each round: closes idle connections. */
void admission_work(struct clients *clients);
/* Time until admission_work is due without an event; -1: never. */
int admission_timeout_ms(struct clients *clients);

#endif
