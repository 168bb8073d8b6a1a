/* port.h - the state of the client port, private to this folder.
 *
 * Calls go down these layers (test/lint/cycles):
 *   clients.c                        creates and destroys the port
 *   event_loop.c, drain.c, stall.c   the event loop
 *   run_command.c, commands/         dispatch, the command table and the handlers
 *   push/blocking.c                  submits the steps of blocking commands
 *   close.c, bounds.c, admission.c   closing connections, and enforcing their limits
 *   submit.c, sink.c                 commands to the server thread, and replies back
 *   flow.c                           flow control
 *   push/                            pub/sub, watches, events and waiters
 *   connection.c                     one client's reply slots and buffers */
#ifndef MAILRAFT_CLIENTS_PORT_H
#define MAILRAFT_CLIENTS_PORT_H

#include "common/sockets.h"
#include "common/sync.h"
#include "server/clients/access/acl_log.h"
#include "server/clients/connection/connection.h"
#include "server/clients/flow/flow.h"
#include "server/clients/options.h"
#include "server/clients/port/crowd.h"
#include "server/clients/port/hosts.h"
#include "server/clients/push/census.h"
#include "server/clients/push/keyspace.h"
#include "server/clients/push/monitors.h"
#include "server/clients/push/raft_events.h"
#include "server/clients/push/tracking.h"
#include "server/clients/push/waiters.h"
#include "server/clients/push/watch.h"
#include "server/clients/statistics/command_times.h"
#include "server/mail/mail.h"

enum {
    SECURE_RECORD_MAX = 17 * 1024 /* a TLS record with all that is around it */
};

struct clients_counters {
#define COUNTED(member, key, metric, help) u64 member;
#define MEASURED(kind, key, part, metric, value, help)
#include "server/clients/statistics/statistics.def"
#undef MEASURED
#undef COUNTED
    u64 hits_before; /* the store's counts at the last CONFIG RESETSTAT */
    u64 misses_before;
    u64 expired_before;
    u64 rate;         /* commands a second, over the last full second that had any event */
    u64 rate_from_ns; /* where the measured second began, and how many commands there were then */
    u64 rate_commands;
};

/* Commands of one connection and kind that were read one behind the other. They get their places
 * together, so that a whole pipeline takes the connection's lock twice. */
struct row {
    struct connection *connection; /* NULL: there is none */
    enum connection_take take;
    u32 left;              /* how many more may be taken without asking the connection */
    u32 logged_data_left;  /* how many of those may return data, in a row of writes */
    struct command *first; /* that has no place yet, in the list of this round's commands; NULL: all
                              have theirs */
};

/* submit.c: the commands of this round. */
struct batch {
    struct command_list commands;
    struct command_list held;    /* of earlier rounds, while the server is stalled */
    struct row row;              /* the newest of them */
    struct command_block *block; /* being filled */
    struct chunk writes;         /* their bodies */
    struct chunk reads;          /* separate, so that the log does not keep them alive */
};

/* What other threads hand to the port or ask of it. `lock` guards all but the atomics. */
struct clients_shared {
    struct mutex lock;              /* never held together with a connection's lock */
    struct condition changed;       /* of `drained`, `input_stopped` or `figures` */
    struct connection *dirty_first; /* connections with output to send */
    struct connection *port_first;  /* connections that need the port's thread */
    struct configuration newest;    /* its writer, the server thread, reads it without the lock */
    bool members_changed;           /* since the port last copied `newest` */
    bool drain_asked;
    u64 grace_ns; /* of that drain */
    bool drained; /* all connections have closed */
    bool stop_asked;
    bool input_stopped;              /* nothing is posted any more */
    bool end_asked;                  /* close everything and exit */
    struct clients_figures *figures; /* where a caller wants them; NULL: there is no caller */
    _Atomic bool figures_asked;
    struct budget_settings budgets;
    _Atomic bool budgets_changed; /* since the port last copied them */
};

/* publishing.c */
struct publishing {
    struct buffer throttled; /* connections that wait for the peers, each with a reference */
    u64 waiters_until_ns;    /* liveness.has_waiters stays set until then */
};

/* drain.c */
struct drain_state {
    bool active;
    u64 grace_ends_ns; /* new commands are refused from then on */
    u64 idle_ns;       /* a connection that is silent for this long is closed */
};

enum { ADMISSION_RESERVE_MAX = 16 };

/* admission.c */
struct admission {
    u32 configured;    /* the max-clients from which `limit` was derived */
    _Atomic u32 limit; /* what the open file limit allows of that; any thread may read it */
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

/* login.c and user_commands.c */
struct users_state {
    _Atomic bool is_protected;     /* clients_protect */
    bool were_current;             /* at some time since the start (login.h) */
    _Atomic bool password_differs; /* requirepass is not the password in the log */
    u32 differing;                 /* `user` lines that the log contradicts */
    u64 seed_ns;                   /* when requirepass may next be submitted */
};

/* Rate limits for log lines. */
struct clients_lines {
    struct report_limit lacks;     /* out of descriptors or memory */
    struct report_limit strangers; /* protocol errors */
    struct report_limit unsafe;    /* TLS failures */
    struct report_limit denials;   /* refused clients and wrong passwords */
    struct report_limit script;    /* redis.log; used only by the server thread */
};

#define SENTINEL_HELLO "__sentinel__:hello"

struct sentinel {
    /* Written by the server thread. */
    _Atomic server_id leader;
    _Atomic u64 term;
    _Atomic bool diverged;

    bool in_use;
    server_id master;           /* the last leader; SERVER_NONE: none since the start */
    char address[ADDRESS_SIZE]; /* its client address; it may have left the configuration */
    u64 down_since_ns;          /* 0: `master` is reachable through this server */
    u64 next_check_ns;
};

/* See shedding.h. */
struct shedding {
    u64 failing_since_ns;     /* 0: the server can serve */
    enum command_failure why; /* it cannot */
    u64 next_link_check_ns;
    server_id unreachable; /* the leader, if nothing can be sent to it */
    bool is_cut_off;
    bool is_active; /* it is cut off, and shed-clients is on */
    u64 next_check_ns;
};

struct call;

/* See fan_out.h. */
struct fan_out {
    struct fan_out_request *requests; /* that await peers, newest first */
    u64 last_number;
    server_id silent[SERVERS_MAX]; /* peers that have missed a deadline and not replied since */
    u32 silent_count;
    u64 next_probe_ns;
    void (*run)(struct call *call);
    struct fan_out_result *peer_result; /* where `run` leaves its result */
    void (*take_counts)(void *census, const struct kv_argument *message);
    struct report_limit lines;
};

/* The options that CONFIG SET can change; their values in `options` are those of the start. */
struct clients_tunables {
    _Atomic u32 connections_max;
    _Atomic u32 idle_timeout_s;
    _Atomic u32 tracked_keys_max;
    _Atomic u64 leader_wait_ns;
    _Atomic u64 election_ns;
    _Atomic bool sheds_clients;
};

struct clients {
    /* ---- set at creation ---- */
    struct clients_options options;
    struct command_sink sink;
    struct mail_slot *slot;
    struct report *report;
    struct thread thread;
    u64 started_ns;
    u16 port;          /* the rest of the address is in listeners.names */
    u16 sentinel_port; /* 0: none */
    struct poller poller;

    /* ---- for any thread ---- */
    struct connection_bounds bounds;
    struct clients_shared shared;
    _Atomic enum tls_mode tls_mode;
    struct clients_tunables tunables;
    struct command_times times;
    struct slow_log slow_log;
    struct acl_log acl_log;

    /* ---- for the port's thread, except where a type says otherwise ---- */
    u64 now_ns;                         /* when this round began */
    bool stalled;                       /* the server thread, at that time */
    bool stall_is_long;                 /* it has been stalled for longer than leader-wait */
    bool stopping;                      /* no more input is read */
    struct configuration configuration; /* options.configuration points here */
    struct resp_limits limits;
    struct budget_settings budgets; /* in effect */
    struct listeners listeners;
    struct listeners sentinel_listeners; /* closed if there is no Sentinel port */
    struct admission admission;
    int spare_fd;   /* released to accept and refuse a client when descriptors run out */
    bool listening; /* epoll watches the listeners */
    struct hosts hosts;
    struct crowd crowd;
    struct connection *connections;
    u32 connection_count;
    struct connection *buried; /* closed in this round; events may still refer to them */
    u64 last_id;
    u8 *scratch;                /* SCRATCH_SIZE bytes of input */
    struct resp_parser *parser; /* for connections without a partial command */
    struct buffer reply;        /* scratch */
    struct batch batch;
    struct flow flow;
    struct drain_state drain;
    struct eviction eviction;
    struct access access;
    struct users_state users;
    struct clients_counters counters;
    struct clients_lines lines;

    struct push push;
    struct pubsub pubsub;
    struct pubsub sentinel_pubsub; /* the Sentinel port's separate channels */
    struct publishing publishing;
    struct census census;
    struct keyspace keyspace;
    struct watches watches;
    struct tracking tracking;
    struct raft_events events;
    struct monitors monitors;
    struct waiters waiters; /* blocked clients */
    struct sentinel sentinel;
    struct shedding shedding;
    struct fan_out fan_out;
};

static inline struct pubsub *port_pubsub(struct clients *clients,
                                         const struct connection *connection)
{
    return connection->is_sentinel ? &clients->sentinel_pubsub : &clients->pubsub;
}

static inline void port_close_listeners(struct clients *clients)
{
    sockets_stop_listening(&clients->listeners);
    sockets_stop_listening(&clients->sentinel_listeners);
}

/* The thread. */
void port_run(void *clients);

/* Closes at the end of the round's work on it, without another answer. Thread: port. */
void port_close(struct clients *clients, struct connection *connection);

/* Cancels the connection's subscriptions, watch, events, tracking and MONITOR. Thread: port. */
void port_end_streams(struct clients *clients, struct connection *connection);

/* Takes in the connections that wait to be accepted, some at a time. Returns whether there may be
 * more. Thread: port. */
bool port_accept(struct clients *clients);

/* bounds.c: notes what the connection holds, and what is waited for, after it was served. */
void bounds_note(struct clients *clients, struct connection *connection);
/* Takes a connection that ends out of the list of those with patience. */
void bounds_forget(struct clients *clients, struct connection *connection);
/* Each round: ends those whose patience is over, and the largest and slowest when all together hold
 * too much. */
void bounds_work(struct clients *clients);
/* When bounds_work has something to do without an event, in milliseconds; -1: never. */
int bounds_timeout_ms(const struct clients *clients);
/* Hangs up on a client whose address has too many connections, and says why. */
void bounds_refuse_host(struct clients *clients, int fd);
/* Options of an accepted socket: so that a host that is gone is noticed. */
void bounds_tune(const struct clients *clients, int fd);
/* Its socket has failed: counted when the host is gone. */
void bounds_note_failure(struct clients *clients, struct connection *connection);
/* Sends to the connection, goes on parsing as long as that makes room for more, closes it when it
 * is done. Thread: port. */
void port_serve(struct clients *clients, struct connection *connection);

/* What has come of a read. */
enum got { GOT_BYTES, GOT_NOTHING, GOT_END };

/* secure.c, thread: port. How much may be read at a time into so much room, so that all that comes
 * out of it fits there. */
static inline size_t secure_room(const struct connection *connection, size_t room)
{
    return connection->guard == GUARD_NONE ? room : room - SECURE_RECORD_MAX;
}
/* Makes of `*size` bytes at `to`, as they came from the socket, what the client has written. */
enum got secure_take(struct clients *clients, struct connection *connection, u8 *to, size_t room,
                     size_t *size);

/* info.c, thread: port. Each round: how many commands a second there are. */
void info_note_rate(struct clients *clients);

/* sentinel.c. Returns whether the port must be woken. This runs on the server thread, the others on
 * the port's. */
bool sentinel_note_event(struct sentinel *sentinel, const struct mailraft_event *event);
/* Brings `master` and `down_since_ns` up to date, and publishes what has changed. */
void sentinel_refresh(struct clients *clients);
/* Whether this server has been without a leader for longer than an election takes. */
bool sentinel_is_cut_off(const struct clients *clients);
/* Called in each round of the event loop. */
void sentinel_work(struct clients *clients);
/* Time until sentinel_work is due without an event; -1: never. */
int sentinel_timeout_ms(const struct clients *clients);

/* stall.c, thread: port. Each round: whether the server's thread has stalled; and if so, answers
 * whoever has waited long enough. */
void stall_look(struct clients *clients);
void stall_work(struct clients *clients);
/* From when on this server's state counts as stale, unless it hears from a leader; UINT64_MAX:
 * never. A stopping port must not touch the server's liveness. Thread: port. */
static inline u64 stall_stale_from_ns(const struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    u64 stale_ns = clients->stopping || liveness == NULL ? 0 : atomic_load(&liveness->stale_ns);
    return stale_ns != 0 ? stale_ns : UINT64_MAX;
}

static inline struct watch_clock port_watch_clock(const struct clients *clients)
{
    return (struct watch_clock){clients->now_ns, stall_stale_from_ns(clients)};
}

/* user_commands.c, thread: port. If other users are in force than before, connections follow. */
void users_take(struct clients *clients);
/* Without a password whoever reaches the port is its master, so nobody of another machine is let in
 * unless that was said to be wanted: he is told so, and hung up on. Returns false for others. */
bool users_keep_out(struct clients *clients, int fd);
/* Each round: the password of the configuration becomes the cluster's, if that has no users yet. */
void users_seed(struct clients *clients);
/* When that has something to do without an event; -1: never. */
int users_timeout_ms(const struct clients *clients);

/* figures.c, thread: port. Each round: tells them, if somebody waits for them. */
void figures_work(struct clients *clients);

/* drain.c: begins to drain if that was asked for; ends the connections that have nothing under way.
 * Each round, Thread: port. */
void drain_work(struct clients *clients);
/* The server has answered this connection during a drain: ends it with that answer, if the client
 * is in the middle of nothing. Thread: port. */
void drain_note_answer(struct clients *clients, struct connection *connection);

static inline bool drain_refuses(const struct clients *clients)
{
    return clients->drain.active && clients->now_ns >= clients->drain.grace_ends_ns;
}

/* slow_commands.c: the answers to these commands are given now. Thread: any. */
void clients_note_answers(struct clients *clients, const struct command_list *commands,
                          const u8 *answers);
void clients_note_answer(struct clients *clients, const struct command *command, bool failed);

/* sink.c: where the server thread delivers replies. */
extern const struct command_sink_ops clients_sink_ops;

/* Sends what was answered since the last call. Thread: any. */
void clients_flush(struct clients *clients);

enum dispatched {
    DISPATCH_DONE,
    DISPATCH_WAIT, /* the command must stay in the input; its connection notes what it waits for */
    DISPATCH_END   /* nothing more is read of this connection */
};

/* Carries out one parsed command, or sends it on its way to the server. Thread: port. */
enum dispatched dispatch_command(struct clients *clients, struct connection *connection,
                                 const struct kv_argument *arguments, u32 count);

/* The same after RESP_SKIPPED: replies with the parser's error. */
enum dispatched dispatch_skipped(struct clients *clients, struct connection *connection,
                                 const struct resp_parser *parser);

#endif
