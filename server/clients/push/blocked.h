/* blocked.h - a blocking command in progress, and the ways in which it ends. blocking.c runs its
 * steps; port.h declares what the rest of the port uses.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_BLOCKED_H
#define MAILRAFT_CLIENTS_BLOCKED_H

#include "server/clients/port.h"
#include "server/clients/push/blocking_steps.h"

struct blocked {
    struct blocking_steps steps;
    struct connection *connection;
    u64 received_ns; /* when the command was read from the socket */
    u64 active_ns;   /* when the latest attempt began */
    bool muted;      /* by CLIENT REPLY */
    bool unblock_with_error;
};

/* Frees the command. `reply` holds the client's reply, which the caller delivers; it is cleared if
 * the client does not want it. */
void blocked_finish(struct clients *clients, struct blocked *blocked, struct buffer *reply,
                    bool served);
/* Ends a command that has nothing in flight, and sends clients->reply. */
void blocked_finish_idle(struct clients *clients, struct blocked *blocked);

#endif
