/* port.h - the event loop's own state, and the calls between the files of this folder.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PORT_H
#define MAILRAFT_CLIENTS_PORT_H

#include "common/gateway_protocol.h"
#include "server/clients/policy/verdict.h"
#include "server/clients/port/crowd.h"
#include "server/clients/port/hosts.h"
#include "server/clients/requests/state.h"

enum {
    EVENTS_MAX = 256,             /* of one round */
    SECURE_RECORD_MAX = 17 * 1024 /* a TLS record with its overhead */
};

enum { ADMISSION_RESERVE_MAX = 16 };

static constexpr u64 IDLE_MIN_NS = 100 * NS_PER_MS; /* of a connection that a drain finds idle */

/* admission.c */
struct admission {
    u32 configured; /* the max-clients from which clients->connection_limit was derived */
    u32 reserve_max;
    u32 reserve_count;
    struct connection *reserve[ADMISSION_RESERVE_MAX]; /* oldest first */
    u64 next_check_ns;                                 /* for idle connections */
};

/* bounds.c */
struct eviction {
    struct connection *patient_first; /* connections with a stall timeout, by deadline */
    struct connection *patient_last;
    bool continues;  /* one round has not freed enough memory */
    u64 memory_peak; /* bytes, since memory was last returned to the system */
    u64 heard_ns;    /* when any client last sent bytes */
    struct report_limit memory_lines;
    struct report_limit stall_lines;
};

/* balancer.c. Any thread reads and writes it. */
struct balancer {
    _Atomic u64 drains_from_ns; /* service.unready_ns */
    _Atomic u64 impatient_ns;   /* the latest check by a balancer that cannot drain; 0: none */
    _Atomic u64 patient_ns;     /* the same for one that can */
    _Atomic u64 unhealthy_ns;   /* as in struct conditions */
    _Atomic bool is_open;       /* by the latest advice to the latter */
    _Atomic bool has_failed; /* that advice was to close, which counts only when it is repeated */
};

/* drain.c */
struct drain_state {
    u64 asked_ns;     /* when the port noticed the request; 0: it has not */
    u32 forced_cuts;  /* inside waiting input */
    u32 late_senders; /* that were cut after a write, and then sent more */
    bool has_others;  /* than the connections that leave last */
    struct lingering *lingering;
};

/* gateway.h */
struct gateways {
    struct connection *links;
    struct connection *due;       /* see gateway_link_schedule */
    u8 *scratch;                  /* for their input; NULL: there has been no link */
    struct gateway_status status; /* the latest one */
    u64 checked_ns;               /* of the health checks */
    u64 drain_swept_ns;
    bool is_healthy;
    bool has_drains; /* a link may have sent DRAIN */
};

struct port {
    struct thread thread;
    _Atomic enum tls_mode tls_mode; /* any thread may set it */
    struct listeners listeners;
    struct listeners sentinel_listeners; /* closed if there is no Sentinel port */
    bool listening;                      /* the poller watches the listeners */
    int spare_fd; /* released to accept and refuse a client when descriptors run out */
    u64 last_id;
    struct admission admission;
    struct hosts hosts;
    struct crowd crowd;
    struct eviction eviction;
    struct balancer balancer;
    struct drain_state drain;
    struct gateways gateways;
    u64 swept_ns;               /* of the latest sweep that looked for patient writes */
    struct connection *buried;  /* closed in this round; events may still refer to them */
    u8 *scratch;                /* SCRATCH_SIZE bytes of input */
    struct resp_parser *parser; /* for connections without a partial command */
    struct epoll_event events[EVENTS_MAX];
    int event_count;
    bool has_ended; /* this round is the last */
};

/* ---- event_loop.c ---- */

/* The thread. */
void port_run(void *context);

/* ---- accept.c ---- */

/* Accepts some of the waiting connections. Returns whether there may be more. */
bool port_accept(struct clients *clients);
/* Creates and counts a client that has been admitted. `fd` is -1 for a lane. */
struct connection *port_add_connection(struct clients *clients, int fd, struct host *host);
void port_close_listeners(struct clients *clients);
/* Watches the listeners again, after descriptors or memory have run out. */
void accept_work(struct clients *clients);
int accept_timeout_ms(struct clients *clients);

/* ---- serve.c ---- */

/* Sends to the connection, parses more of its input as long as that makes room, and closes it when
 * it is done. A closed one is ignored. */
void port_serve(struct clients *clients, struct connection *connection);
/* The same after reading, for the poller's flags. */
void port_serve_event(struct clients *clients, struct connection *connection, u32 events);

/* ---- input.c ---- */

/* Reads once from the socket, and dispatches the commands that may be taken. */
void input_read(struct clients *clients, struct connection *connection);
/* Dispatches the commands that the connection holds. */
void input_parse_held(struct clients *clients, struct connection *connection);
/* Whether commands are still dispatched after a reset (serve.c). A late one could undo what the
 * client has since done on another connection. */
bool input_may_finish(const struct clients *clients, const struct connection *connection);

/* ---- run_command.c ---- */

enum dispatched {
    DISPATCH_DONE,
    DISPATCH_WAIT /* the command stays in the input; `replies.wait` says why */
};

/* Carries out one parsed command, or sends it to the server. If `error` is not NULL, the command
 * was skipped, and that is its reply. */
enum dispatched dispatch_command(struct clients *clients, struct connection *connection,
                                 const struct kv_argument *arguments, u32 count, const char *error);

/* ---- close.c ---- */

/* Closes the connection without another reply, for this reason unless it is finishing already. It
 * is freed at the end of the round. */
void port_close(struct clients *clients, struct connection *connection, enum end_reason why);
/* Closes the connections that commands have killed. */
void port_close_killed(struct clients *clients);
void port_release_buried(struct clients *clients);
/* With `is_audited`, asserts what each connection's phase implies at the end of a round. */
void port_audit(struct clients *clients);

/* ---- bounds.c ---- */

/* Notes what the connection holds and what the port waits for, after it was served. */
void bounds_note(struct clients *clients, struct connection *connection);
/* Cancels the connection's stall timeout. */
void bounds_forget(struct clients *clients, struct connection *connection);
/* Closes stalled connections, and the largest and slowest while the memory limit is exceeded. */
void bounds_work(struct clients *clients);
int bounds_timeout_ms(struct clients *clients);
/* Logs that a client's address has too many connections, and returns the error for it. */
const char *bounds_refuse_host(struct clients *clients);
/* Sets the options of an accepted socket, so that a vanished host is noticed. */
void bounds_tune(const struct clients *clients, int fd);
/* Counts a failed socket if its host has vanished. */
void bounds_note_failure(struct clients *clients, struct connection *connection);

/* ---- secure.c ---- */

/* What has come of a read. */
enum got { GOT_BYTES, GOT_NOTHING, GOT_END };

/* How much may be read into this much room, so that all of its plaintext fits. */
static inline size_t secure_room(const struct connection *connection, size_t room)
{
    return connection->input.guard == GUARD_NONE ? room : room - SECURE_RECORD_MAX;
}
/* Replaces the `*size` bytes at `to`, as they came from the socket, by their plaintext. */
enum got secure_take(struct clients *clients, struct connection *connection, u8 *to, size_t room,
                     size_t *size);

/* ---- stall.c ---- */

/* While the server thread is stalled: replies to the commands that have waited long enough. */
void stall_work(struct clients *clients);
int stall_timeout_ms(struct clients *clients);

/* ---- users.c ---- */

/* Takes a new table of users, and applies it to the connections. */
void users_take(struct clients *clients);
/* Whether only local clients are accepted. */
bool users_are_protected(const struct clients *clients);
/* Logs that a client was refused for that, and returns the error for it. */
const char *users_refuse_remote(struct clients *clients);
/* In protected mode, closes the socket of a client on another host, and returns true. */
bool users_keep_out(struct clients *clients, int fd);
/* Makes requirepass the cluster's password, if the cluster has no users yet. */
void users_seed(struct clients *clients);
int users_timeout_ms(struct clients *clients);

/* ---- balancer.c ---- */

/* Whether a balancer is checking this server that closes its connections once it is unready. */
bool balancer_is_impatient(const struct clients *clients);
/* Whether one is checking it that leaves the closing to this server. */
bool balancer_is_patient(const struct clients *clients);

/* ---- control.c ---- */

/* Handles a peer's control message (push/control.h). */
void control_take(struct clients *clients, const struct kv_argument *message);

/* ---- thaw.c ---- */

/* Call it in each round, before any input is read. */
void thaw_work(struct clients *clients);
int thaw_timeout_ms(struct clients *clients);

/* ---- steering.c ---- */

#define INTERRUPTED_ERROR                                                                          \
    "LOADING this server cannot serve; nothing was executed, reconnect and start the transaction " \
    "again"

struct port_verdict steering_verdict(const struct clients *clients, struct connection *connection,
                                     enum occasion occasion);
/* The verdict under another service than the port's. */
struct port_verdict steering_judge(const struct clients *clients, const struct service *service,
                                   struct connection *connection, enum occasion occasion);
/* Lets the refusals leave that are due, or replaces them by a close. Call it before sending. */
void steering_release_refusals(struct clients *clients, struct connection *connection);
/* The server has replied: during a drain or a hold, holds the reply back if it may be the last. */
void steering_note_reply(struct clients *clients, struct connection *connection);
/* Notes since when the connection has had all its replies. Call it before a sweep's verdict. */
void steering_follow_replies(const struct clients *clients, struct connection *connection);
/* Sweeps over all connections, as often as the service requires. */
void steering_work(struct clients *clients);

/* ---- drain.c ---- */

/* Begins to drain if that was requested. Call it before steering_work. */
void drain_prepare(struct clients *clients);
/* Whether the connection must outlast the others. */
bool drain_spares(const struct clients *clients, const struct connection *connection);
/* The connection has entered PHASE_LINGERING. */
void drain_note_cut(struct clients *clients, struct connection *connection);
/* Closes the connections and sockets that have lingered enough. */
void drain_work(struct clients *clients);
int drain_timeout_ms(struct clients *clients);
/* When the thread ends: closes the sockets that still linger, and logs the forced cuts. */
void drain_end(struct clients *clients);

#endif
