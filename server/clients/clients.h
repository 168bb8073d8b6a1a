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
 * server/replica/README.md, "Command order".
 *
 * Bounds: connections, bytes of unparsed input and of unsent answers a connection, bytes of all
 * together. A client whose answers pile up is not read until it reads. One that for too long
 * neither sends the rest of a command, nor reads while more of its commands wait, is hung up on;
 * idle ones stay, unless `timeout` is set. */
#ifndef MAILRAFT_CLIENTS_CLIENTS_H
#define MAILRAFT_CLIENTS_CLIENTS_H

#include "common/report.h"
#include "server/clients/options.h"
#include "server/mail/mail.h"

struct clients;
struct clients_figures; /* figures.h */
struct mailraft_event;  /* mailraft.h */

/* Binds, listens and starts the port's thread. Errors: as peers_create. */
WARN_UNUSED enum error_code clients_create(const struct clients_options *options,
                                           struct mail_slot *slot, struct report *report,
                                           struct clients **clients, struct error *error);

/* Who the members are now, and where they serve clients. Thread: the server's. */
void clients_follow_members(struct clients *clients, const struct configuration *configuration);

/* From now on there are keyspace notifications of these classes (keyspace.h). Thread: the server's.
 */
void clients_tell_keyspace(struct clients *clients, u32 classes);
/* Appends the cluster's classes, which override those; false if it has none. Thread: any. */
bool clients_format_replicated_keyspace(const struct clients *clients, struct buffer *to);

/* All connections together may hold so many bytes from now on. Thread: any. */
void clients_bound_memory(struct clients *clients, u64 bytes_max);

/* Sets the budgets of later commands. Thread: any. */
void clients_set_budgets(struct clients *clients, const struct budget_settings *settings);

/* Takes connections_max, idle_timeout_s and leader_wait_ns from `options`. Thread: any. */
void clients_tune(struct clients *clients, const struct clients_options *options);
/* The number of connections, and the limit in effect. Thread: any. */
void clients_count(const struct clients *clients, u32 *connections, u32 *connections_max);
/* The IP addresses that the port listens on, as in struct listeners. Thread: any. */
const char *clients_listening(const struct clients *clients);
/* The bytes that are charged to clients-memory-bytes. Thread: any. */
u64 clients_memory(const struct clients *clients);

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

enum balancer_advice {
    BALANCER_OPEN,  /* send new connections */
    BALANCER_DRAIN, /* send none, but keep the open ones */
    BALANCER_CLOSE  /* send none, and close the open ones */
};

struct balancer_check {
    bool is_ready;    /* as in struct health */
    bool is_stopping; /* or removed */
    bool can_drain;   /* the balancer knows BALANCER_DRAIN */
};

/* Answers a load balancer's health check. Thread: any. */
enum balancer_advice clients_advise_balancer(struct clients *clients, struct balancer_check check);

/* The TCP port that it listens on: of use when port 0 was asked for. */
u16 clients_port(const struct clients *clients);

/* Stops listening, and closes each connection once it has the replies to all commands that were
 * accepted. Returns true when all are closed, and false at the deadline. Thread: any but the
 * server's and the port's. Blocks. */
bool clients_drain(struct clients *clients, struct drain_plan plan);

/* Makes the port run a round, in which it also checks whether the server has stalled. The argument
 * is a struct clients; it is untyped so that this can be a callback. Thread: any. */
void clients_wake(void *context);

/* Stops accepting and reading; answers still go out. When it returns, nothing is posted to the slot
 * any more, so that the server may go. Thread: any but the server's and the port's. Blocks until
 * the port has ended its round. */
void clients_stop(struct clients *clients);

/* Sends what answers there are as far as the sockets take them, closes, joins the thread. No
 * command of its may be alive any more. Blocks. */
void clients_destroy(struct clients *clients);

#endif
