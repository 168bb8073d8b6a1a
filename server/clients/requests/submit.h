/* submit.h - encodes commands, posts them to the server thread, and resumes their continuations.
 *
 * The commands of one round share a block (command.h), and their bodies share chunks, so a round
 * costs few allocations and one mail.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_SUBMIT_H
#define MAILRAFT_CLIENTS_SUBMIT_H

#include "server/clients/requests/state.h"
#include "server/kv/kv_origin.h"

/* A store command that is ready to be encoded. It borrows its arguments, and must not be copied. */
struct prepared {
    struct kv_origin origin;
    struct kv_timed timed;
    struct kv_audience audience; /* storage for origin.audience */
    bool is_lane;                /* its connection is, so an entry needs room for an envelope */
    bool logged_read;            /* false, unless the caller sets it after dispatch_prepare */
};

/* Adds the database, user, clock and limits that a valid command needs. If the connection tracks,
 * the next `submit` registers the keys. */
void dispatch_prepare(struct clients *clients, const struct connection *connection, u8 database,
                      const struct kv_command_info *info, const struct kv_argument *arguments,
                      u32 count, struct prepared *prepared);
struct span dispatch_encode(struct clients *clients, const struct prepared *prepared);
/* The body of a write, to be filled in at `*to`. Room for a record header precedes it. */
struct span submit_write_body(struct clients *clients, u32 size, u8 **to);
/* The same, with room for the envelope that `submit` gives to the write of a lane. */
struct span submit_entry_body(struct clients *clients, bool is_lane, u32 size, u8 **to);
/* The same for an unlogged read, without that room. */
struct span submit_read_body(struct clients *clients, u32 size, u8 **to);
/* The body of a read that returns the version of the leader's user table. */
struct span submit_probe_body(struct clients *clients);

struct submission {
    enum command_class class;
    u32 argument;                    /* for the continuation */
    const struct continuation *then; /* NULL: the client gets the reply as it is */
    struct span body;                /* consumed */
    u16 number;                      /* in command_times.h; 0: not timed */
    enum reply_kind reply_kind;      /* of a write */
    bool logged_read;                /* a read with the class of a write (ordering.h) */
    bool is_probe;                   /* as in struct command */
    bool is_patient;                 /* likewise */
    bool is_local_read;              /* likewise */
    bool by_own_log;                 /* a write that completes when this server has applied it */
    bool to_config_writer;           /* goes to options.config.rewrite, not to the server thread */
};

/* Adds a command to the batch, and reserves the connection's next reply slot for it. A read or
 * write without a continuation must belong to the current row. */
void submit(struct clients *clients, struct connection *connection,
            const struct submission *submission);
/* Adds a command that belongs to no connection. Consumes the body. */
void submit_without_reply(struct clients *clients, enum command_class class, struct span body);
/* The same, if the caller wants the reply. */
void submit_to_sink(struct clients *clients, enum command_class class, struct span body,
                    struct command_sink *sink);
/* Encodes a store command of the port's own. It must be submitted next, with a continuation. */
struct submission submission_of(struct clients *clients, struct connection *connection, u8 database,
                                enum kv_command kind, const struct kv_argument *arguments,
                                u32 count);

/* Submits the connection's deferred reads again, as far as there is room (replies.h). */
void submit_deferred(struct clients *clients, struct connection *connection);

/* Whether commands with an effect are refused now; if so, stores why, unless `why` is NULL. That is
 * during a removed server's drain, a stall that is longer than leader-wait, or the rest of a
 * refused pipeline (replies.h). A command asks again after it has waited for its turn. */
static inline bool dispatch_refuses(const struct clients *clients,
                                    const struct connection *connection, enum command_failure *why)
{
    if (!clients->service.refusal.failed)
        return replies_refuse_pipeline(&connection->replies, why);
    if (why != NULL)
        *why = clients->service.refusal.why;
    return true;
}

/* Sends clients->reply to the connection, after the replies to all its earlier commands. */
void dispatch_reply(struct clients *clients, struct connection *connection,
                    struct command_outcome outcome);

/* Gives the newest commands their slots. Call it before anything else happens to their
 * connection. */
void dispatch_row_ends(struct clients *clients);
/* Posts the batch. If the server cannot take it, its commands fail, or wait for a stall to end. */
void dispatch_post(struct clients *clients);
/* Runs the connection's continuations whose commands have completed.
 * Returns whether the last one relayed a reply of the server. */
bool dispatch_resume(struct clients *clients, struct connection *connection);

/* sink.c: where the server thread delivers replies. */
extern const struct command_sink_ops clients_sink_ops;
/* Sends the replies that were delivered since the last call. Thread: any. */
void clients_flush(struct clients *clients);

/* Brings clients->configuration up to date. */
void dispatch_take_members(struct clients *clients);
/* Whether the cluster has reached this feature level, as far as this server knows. If not, appends
 * an error to `reply`. Apply checks again, and has the last word. */
bool dispatch_check_level(struct clients *clients, const char *name, u32 level,
                          struct buffer *reply);

#endif
