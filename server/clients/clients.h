/* clients.h - the port that clients talk to: RESP2, RESP3 and inline commands over TCP.
 *
 * One thread waits in epoll for all connections: it accepts, reads, parses, answers at once what
 * concerns the connection alone (PING, HELLO, CLIENT, COMMAND ...), and posts all commands of one
 * round of epoll as one mail. Answers come from the server thread through the command sink: each
 * goes to its place among the connection's answers, and at the end of a pile the server thread
 * sends what is in order, without blocking; what does not fit in the socket the port sends later.
 *
 * Order: a connection's answers have the order of its commands, and so have their effects: a write
 * that follows a read not yet answered waits in the port. What keeps it between servers stands in
 * docs/internals.md, "Command order".
 *
 * Bounds: connections, bytes of unparsed input and of unsent answers a connection, bytes of all
 * together. A client whose answers pile up is not read until it reads. One that for too long
 * neither sends the rest of a command, nor reads while more of its commands wait, is hung up on;
 * idle ones stay for ever. */
#ifndef MAILRAFT_CLIENTS_CLIENTS_H
#define MAILRAFT_CLIENTS_CLIENTS_H

#include "common/liveness.h"
#include "common/report.h"
#include "common/tls.h"
#include "server/clients/access.h"
#include "server/clients/slow_log.h"
#include "server/kv/kv_history.h"
#include "server/mail/limits.h"
#include "server/mail/mail.h"
#include "server/mail/publications.h"
#include "server/rules/configuration.h"

struct clients;
struct clients_figures; /* figures.h */

struct health;
struct mailraft_event; /* mailraft.h */
struct server_status;

struct clients_options {
    server_id self;
    const struct configuration *configuration; /* client addresses, for redirects; copied */
    const char *listen_address;                /* "host:port" */
    char sentinel_name[CLUSTER_ID_SIZE];
    struct kv_limits limits;
    u32 script_steps_max;
    u32 script_memory_max;       /* bytes */
    const struct limits *agreed; /* with the other members; borrowed; NULL: the own ones hold */
    u32 connections_max;
    u32 host_connections_max; /* of one address; 0: no bound but that */
    u64 input_bytes_max;      /* a connection: unparsed input; above the largest command */
    u64 output_bytes_max;     /* a connection: unsent answers before it is not read any more */
    u64 memory_bytes_max;     /* all connections: input, commands under way and answers */
    u64 stall_ns_max;         /* a connection: without progress, while something is waited for */
    bool redirect;            /* answer -MOVED instead of forwarding, for all clients */
    bool admin_only;          /* the state machine is not the key-value store */
    bool is_protected;        /* without a password, clients of this machine alone are let in */
    const struct kv_users *written_users; /* written_users.h; borrowed; NULL: none */
    struct password password;
    struct password rescue; /* of user "rescue", who may do all; of this start (credentials.h) */
    struct kv_users_board *users; /* who may do what; borrowed; NULL: `password` alone says that */
    u32 arguments_max;            /* of one command, with its name */
    /* CONFIG GET: appends name and value of each key that matches the glob pattern to `to` as RESP
     * bulk strings and returns the number of pairs. CONFIG SET goes to the server thread. */
    u32 (*config_get)(void *context, const char *pattern, struct buffer *to);
    /* Whether a change of settings, the body of a COMMAND_SETTING, can be done; `*key` is the one
     * that is to blame. */
    enum error_code (*config_check)(void *context, const char *change, size_t size,
                                    const char **key, struct error *error);
    void *config_context;
    /* CONFIG REWRITE: answers the command some time, and flushes its sink, from another thread. Its
     * body is the text of who wants it. NULL: there is no file. Consumes it. */
    void (*config_rewrite)(void *context, struct command *command);
    void *rewrite_context;
    /* Sends a message to the other servers, as far as they have room; returns how many had none.
     * The message stays the caller's. Never blocks. NULL: there are no others. */
    u32 (*publish)(void *context, const struct publication *publication);
    void *publish_context;
    /* health_judge with what is known around the server; must not block. NULL: nothing is. */
    void (*judge)(void *context, const struct server_status *status, struct health *health);
    /* Whether the connections to and from that peer are established. NULL: assume so. */
    bool (*is_connected)(void *context, server_id peer);
    void *judge_context;               /* for both */
    struct publications *publications; /* what comes from them; borrowed; NULL: nothing does */
    struct kv_history *history;        /* of the machine's changes; borrowed; NULL: none is kept */
    u32 keyspace_classes;              /* of notifications (keyspace.h), of changes of */
    u64 keyspace_from;                 /* later revisions than this */
    struct kv_quota_view *quota;       /* borrowed; NULL: none */
    struct kv_view *store;             /* borrowed; NULL: none */
    struct slow_log_bounds slow_log;
    struct tls *tls;           /* borrowed; NULL: there are no certificates, */
    enum tls_mode tls_mode;    /* and this is TLS_OFF */
    bool tls_clients_show;     /* certificates of their own */
    struct liveness *liveness; /* of the server's thread; borrowed until clients_stop. NULL: it
                                * never stalls */
};

/* Binds, listens and starts the port's thread. Errors: as peers_create. */
WARN_UNUSED enum error_code clients_create(const struct clients_options *options,
                                           struct mail_slot *slot, struct report *report,
                                           struct clients **clients, struct error *error);

/* Who the members are now, and where they serve clients. Thread: the server's. */
void clients_follow_members(struct clients *clients, const struct configuration *configuration);

/* From now on there are keyspace notifications of these classes (keyspace.h). Thread: the server's.
 */
void clients_tell_keyspace(struct clients *clients, u32 classes);

/* All connections together may hold so many bytes from now on. Thread: any. */
void clients_bound_memory(struct clients *clients, u64 bytes_max);

/* From now on SLOWLOG has these bounds. Thread: any. */
void clients_bound_slow_log(struct clients *clients, const struct slow_log_bounds *bounds);
/* From now on who connects is served so. Whoever is connected stays so. Thread: any. */
void clients_set_tls(struct clients *clients, enum tls_mode mode);

/* Something has happened to the server: whoever wants to know hears it (raft_events.h). Thread:
 * any.
 */
void clients_tell_event(struct clients *clients, const struct mailraft_event *event);

/* From now on clients of other machines are let in without a password, or not. Thread: any. */
void clients_protect(struct clients *clients, bool is_protected);

/* The TCP port that it listens on: of use when port 0 was asked for. */
u16 clients_port(const struct clients *clients);

/* Empties the port in an orderly way: whoever waits to be accepted still is, and then nobody. For
 * `grace_ns` commands are still taken, and a connection ends with its next answer; later ones are
 * refused with COMMAND_STOPPING. What is under way is answered, and silent connections are closed.
 * Returns when all have ended, or at the deadline. Thread: any but the server's and the port's.
 * Blocks. */
void clients_drain(struct clients *clients, u64 grace_ns, u64 deadline_ns);

/* The server's thread has stalled, or does not any more: the port looks at the liveness. Thread:
 * any.
 */
void clients_look(struct clients *clients);

/* Stops accepting and reading; answers still go out. When it returns, nothing is posted to the slot
 * any more, so that the server may go. Thread: any but the server's and the port's. Blocks until
 * the port has ended its round. */
void clients_stop(struct clients *clients);

/* Sends what answers there are as far as the sockets take them, closes, joins the thread. No
 * command of its may be alive any more. Blocks. */
void clients_destroy(struct clients *clients);

#endif
