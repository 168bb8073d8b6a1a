/* continuation.h - what happens to the server's reply before the client gets it.
 *
 * Most replies go from the server thread straight to the client. A command that needs more leaves a
 * continuation in its reply slot. Continuations are constants, defined beside their commands. */
#ifndef MAILRAFT_CLIENTS_CONTINUATION_H
#define MAILRAFT_CLIENTS_CONTINUATION_H

#include "server/clients/resp/reply.h"
#include "server/mail/failure.h"

struct clients;
struct connection;
struct loans;
struct server_status;

/* A reply, and whether it is a failure. Its text never tells: a script can return any error. */
struct slot_reply {
    const u8 *value;
    size_t size;
    struct command_outcome outcome;
    /* These two save a copy of a large reply. Continuations get neither. */
    const struct loans *loans; /* of which `value` is the text; NULL: it is the whole reply */
    struct buffer *spare;      /* holds just `value`, and its memory may be taken; may be NULL */
};

static inline struct slot_reply slot_reply_of(const struct buffer *bytes,
                                              struct command_outcome outcome)
{
    return (struct slot_reply){.value = bytes->data, .size = bytes->size, .outcome = outcome};
}

/* Replaces the contents of `text` by the failure's error. */
static inline struct slot_reply slot_reply_of_failure(struct buffer *text, enum command_failure why)
{
    buffer_clear(text);
    failure_value(&(struct failure){.why = why}, text);
    return slot_reply_of(text, outcome_of_failure(why));
}

/* A command that the server has completed, or that was given up because the server has stalled. */
struct completion {
    struct clients *clients;
    struct connection *connection;
    u32 argument;                       /* as submitted */
    const struct server_status *status; /* of a COMMAND_STATUS */
    struct slot_reply result;           /* of any other command: one whole value */
    struct reply reply;                 /* for the client; may stay empty */
    struct command_outcome outcome;     /* of that reply */
};

/* Makes the server's result the client's reply. */
static inline void completion_relay(struct completion *completion)
{
    const struct slot_reply *result = &completion->result;
    reply_convert(completion->reply.to, completion->reply.protocol, result->value, result->size);
    completion->outcome = result->outcome;
}

/* A reply on its way to the client. */
struct filtered_reply {
    struct slot_reply reply;
    char storage[32]; /* for a replacement */
};

/* Each transaction carries its watched keys into the log. */
constexpr size_t WATCHED_BYTES_MAX = 1024 * 1024;

/* What a connection's WATCH commands have returned (kv/kv_transaction.h). */
struct watched {
    struct buffer keys;
    bool has_failed; /* one has not, so the next transaction aborts */
};

/* Exactly one of the two functions is set. */
struct continuation {
    /* Consumes the server's reply and writes the client's. Thread: the port's. */
    void (*resume)(struct completion *completion);
    /* May replace the reply or an error, and updates `watched` before the next command can
     * run. Thread: any, with the connection's lock held. */
    void (*filter)(struct watched *watched, u32 argument, struct filtered_reply *filtered);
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
