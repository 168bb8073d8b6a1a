/* blocked.h - a blocking command in progress, and the ways in which it ends. blocking.c runs its
 * steps; port.h declares what the rest of the port uses.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_BLOCKED_H
#define MAILRAFT_CLIENTS_BLOCKED_H

#include "server/clients/blocking_form.h"
#include "server/clients/port.h"

enum blocked_step {
    STEP_RESOLVE, /* XREVRANGE, for the next `$` */
    STEP_PROBE,   /* EXISTS */
    STEP_EXECUTE  /* the client's command */
};

struct blocked {
    struct waiter waiter;
    struct connection *connection;
    const struct kv_command_info *info;
    struct blocking_form form;
    enum blocked_step step; /* in flight, or next */
    u32 resolved;           /* streams whose ID is known */
    u64 active_ns;          /* when the latest attempt began */
    bool muted;             /* by CLIENT REPLY */
    bool unblock_with_error;
    u32 count; /* of arguments */
    /* The name, then the arguments. Their bytes follow, with room for an ID in place of a `$`. */
    struct kv_argument words[];
};

/* Frees the command. `reply` holds the client's reply, which the caller delivers; it is cleared if
 * the client does not want it. */
void blocked_finish(struct clients *clients, struct blocked *blocked, struct buffer *reply,
                    bool served);
/* Ends a command that has nothing in flight, and sends clients->reply. */
void blocked_finish_idle(struct clients *clients, struct blocked *blocked);

#endif
