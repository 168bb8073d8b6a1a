/* call.h - a command that the port handles itself, and one call of it. */
#ifndef MAILRAFT_CLIENTS_CALL_H
#define MAILRAFT_CLIENTS_CALL_H

#include "server/clients/requests/submit.h"

struct call {
    struct clients *clients;
    struct connection *connection;
    const struct kv_argument *arguments; /* the command's name first */
    u32 count;
    struct reply reply;
    struct command_outcome outcome; /* of that reply */
    u16 number;                     /* of the command or subcommand, in command_times.h */
    bool rejected;                  /* the command was refused for its form */
    bool submitted;                 /* the reply comes from the server */
};

static inline void call_fail(struct call *call, enum command_failure why)
{
    call->outcome = slot_reply_of_failure(call->reply.to, why).outcome;
}

/* The port closes the connection as soon as the current command or message is done. */
static inline void call_kill(const struct call *call, struct connection *connection)
{
    connection_end(connection, END_KILLED);
    call->clients->has_killed = true;
}

/* If the port refuses commands now (dispatch_refuses), makes that the call's reply. */
static inline bool call_is_refused(struct call *call)
{
    enum command_failure why = COMMAND_STOPPING;
    if (!dispatch_refuses(call->clients, call->connection, &why))
        return false;
    call_fail(call, why);
    return true;
}

enum local_flag {
    LOCAL_NO_AUTH = 1,    /* allowed before authentication */
    LOCAL_SUBSCRIBED = 2, /* allowed on a subscribed RESP2 connection */
    LOCAL_INSTANT = 4,    /* not timed; inside MULTI it runs at once and its reply is queued */
    LOCAL_UNQUEUED = 8,   /* inside MULTI it runs as usual */
    /* A command with an ACL category needs a confirmed login (login.h), and so a quorum. Except: */
    LOCAL_NO_DATA = 16, /* it exposes no data */
    LOCAL_APPLIED_DATA =
        32,              /* it exposes only applied state, and that state has no access control */
    LOCAL_OWN_DATA = 64, /* it asks no other server (login_is_waived) */

    LOCAL_IN_MULTI = 128, /* as LOCAL_INSTANT inside MULTI, but timed outside */
    LOCAL_ADMIN = 256,    /* an admin port has it; it must not reach the state machine */
    LOCAL_SENTINEL = 512  /* the Sentinel port has it */
};

/* A command that the port handles itself: a row of kv/table/port.def. */
struct local_command {
    const char *name; /* lower case */
    int arity;        /* as in Redis: with the name; negative: at least that many */
    enum connection_take take;
    struct port_access access;
    u32 flags; /* a set of enum local_flag */
    void (*run)(struct call *call);
    const char *group; /* for COMMAND DOCS */
    const char *syntax;
    const char *summary; /* NULL: hidden from COMMAND */
};

/* `command` may be NULL. */
static inline bool command_has(const struct local_command *command, enum local_flag flag)
{
    return command != NULL && (command->flags & flag) != 0;
}

#endif
