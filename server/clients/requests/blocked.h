/* blocked.h - a blocking command in progress, and the ways in which it ends. blocking.c runs its
 * steps.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_BLOCKED_H
#define MAILRAFT_CLIENTS_BLOCKED_H

#include "server/clients/push/blocking_steps.h"
#include "server/clients/requests/state.h"

#define BLOCKED_STOPPING_ERROR "UNBLOCKED this server is stopping; this command was not executed"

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
void blocked_finish_idle(struct clients *clients, struct blocked *blocked,
                         struct command_outcome outcome);

/* Whether the client has found nothing and waits. */
bool blocked_is_waiting(const struct connection *connection);
/* Whether a step of its blocking command is in flight. */
bool blocked_is_attempting(const struct connection *connection);
/* CLIENT UNBLOCK. Returns whether the client was in a blocking command. */
bool blocked_unblock(struct waiters *waiters, struct connection *connection, bool with_error);
/* These need a blocked client with no step in flight. The first replies -CLUSTERDOWN. */
void blocked_fail_stale(struct clients *clients, struct connection *connection);
void blocked_fail_stopping(struct clients *clients, struct connection *connection);
/* Drops the connection's blocking command, if any, without a reply. */
void blocked_forget(struct waiters *waiters, struct connection *connection);

#endif
