/* continuation.h - what happens to the server's reply before the client gets it.
 *
 * Most replies go from the server thread straight to the client. A command that needs more leaves a
 * continuation in its reply slot. Continuations are constants, defined beside their commands. */
#ifndef MAILRAFT_CLIENTS_CONTINUATION_H
#define MAILRAFT_CLIENTS_CONTINUATION_H

#include "server/clients/resp/reply.h"

struct clients;
struct connection;
struct server_status;

/* A command that the server has completed, or that was given up because the server has stalled. */
struct completion {
    struct clients *clients;
    struct connection *connection;
    u32 argument;                       /* as submitted */
    const struct server_status *status; /* of a COMMAND_STATUS */
    const u8 *value;                    /* of any other command; it may be an error */
    size_t size;                        /* 0: given up */
    struct reply reply;                 /* for the client; may stay empty */
};

/* A reply on its way to the client. */
struct filtered_reply {
    const u8 *value;
    size_t size;
    char storage[32]; /* for a replacement */
};

/* Exactly one of the two functions is set. */
struct continuation {
    /* Consumes the server's reply and writes the client's. Thread: the port's. */
    void (*resume)(struct completion *completion);
    /* May replace the reply or an error, and updates the connection before its next command can
     * run. Thread: any, with the connection's lock held. */
    void (*filter)(struct connection *connection, u32 argument, struct filtered_reply *reply);
    /* If a COMMAND_STATUS fails, resume with an empty status instead of sending the error. */
    bool status_is_optional;
    /* `resume` passes the reply on, errors included. */
    bool relays;
};

/* Whether the port sent the command for its own purposes. Such a command is never redirected, and
 * is given up early when the server stalls. `then` may be NULL. */
static inline bool continuation_is_internal(const struct continuation *then)
{
    return then != NULL && then->resume != NULL && !then->relays;
}

#endif
