/* conditions.h - collects the raw conditions of service, and keeps clients->service up to date.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_CONDITIONS_H
#define MAILRAFT_CLIENTS_CONDITIONS_H

#include "server/clients/requests/state.h"

/* Call it at the start of each round, and after a change of clients->conditions. */
void conditions_refresh(struct clients *clients);
/* Time until that is due without an event; -1: never. */
int conditions_timeout_ms(struct clients *clients);

#endif
