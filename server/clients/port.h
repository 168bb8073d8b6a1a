/* port.h - the port's insides, shared by the files of this room and by nobody else.
 *
 * Calls go down these layers (test/lint-cycles):
 *   clients.c                            opens and ends the port
 *   port.c, deliver.c, drain.c, stall.c  the event loop
 *   run_command.c, commands/             dispatch, the command table and the handlers
 *   blocking.c                           submits the steps of blocking commands
 *   close.c, bounds.c                    closing connections, and enforcing their limits
 *   blocked.c, waiters.c                 blocked clients, and their queues
 *   blocking_steps.c                     their decisions, which the simulator shares
 *   watch.c, keyspace.c, raft_events.c   sources of push messages
 *   submit.c, push.c, sink.c             commands to the server thread, messages and replies back
 *   connection.c                         one client's reply slots and buffers */
#ifndef MAILRAFT_CLIENTS_PORT_H
#define MAILRAFT_CLIENTS_PORT_H

#include "common/listeners.h"
#include "common/sync.h"
#include "server/clients/clients.h"
#include "server/clients/command_times.h"
#include "server/clients/connection.h"
#include "server/clients/crowd.h"
#include "server/clients/hosts.h"
#include "server/clients/push/keyspace.h"
#include "server/clients/push/raft_events.h"
#include "server/clients/push/waiters.h"
#include "server/clients/push/watch.h"

enum {
    SCRATCH_SIZE = 64 * 1024,     /* a read of a connection that holds no input */
    DRAIN_LOOK_MS = 10,           /* between two looks at connections that are being drained, */
    STALL_LOOK_MS = 50,           /* and at those that wait for a server that has stalled */
    TOLD_KEPT = 64 * 1024,        /* capacity of `told` that is kept */
    SECURE_RECORD_MAX = 17 * 1024 /* a TLS record with all that is around it */
};

struct clients_counters {
    u64 accepted;
    u64 rejected;
    u64 commands;
    u64 protocol_errors;
    u64 evicted;          /* ended because all together held too much */
    u64 half_commands;    /* ended because the rest of a command did not come */
    u64 stalled;          /* ended because its answers were not read while more commands waited */
    u64 vanished;         /* its host does not answer any more */
    u64 slow_subscribers; /* ended because they read what they listen to too slowly */
    u64 slow_watchers;    /* whose place the history has forgotten */
    u64 published_lost;   /* messages that a peer, or somebody's pattern, had no room or time for */
    u64 input_bytes;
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
    struct command *first; /* that has no place yet, in the list of this round's commands; NULL: all
                              have theirs */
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

struct clients {
    struct command_sink sink;
    struct clients_options options;
    struct configuration newest; /* written by the server's thread, which reads it as it likes;
                                    others under `lock` */
    struct resp_limits limits;
    struct connection_bounds bounds;
    struct mail_slot *slot;
    struct report *report;
    struct thread thread;
    u64 started_ns;
    u16 port; /* that it listens on; the rest of the address is in listeners.names */
    int epoll_fd;
    int wake_fd;
    _Atomic u64 output_bytes;
    _Atomic bool figures_asked; /* somebody waits for `figures` */
    _Atomic bool is_protected;  /* clients_protect */
    _Atomic enum tls_mode tls_mode;
    _Atomic bool published;           /* something may wait in options.publications */
    _Atomic u64 keyspace_from;        /* notifications are wanted of later revisions than this, */
    _Atomic u64 keyspace_until;       /* through this one */
    struct command_times times;       /* has its own lock, */
    struct slow_log slow_log;         /* and so has this */
    struct report_limit script_lines; /* of redis.log; used by the server thread alone */

    struct waiters waiters; /* blocked clients; see there for the threads */

    bool members_changed;   /* guarded by lock: `newest`, since the port last took it */
    struct mutex lock;      /* never taken with a connection's lock held, nor the other way round */
    struct condition quiet; /* input_stopped or drained has become true */
    struct connection *dirty_first;  /* Guarded by lock, as all in this group. To be sent to. */
    struct connection *port_first;   /* that want the port */
    u64 grace_ns;                    /* of clients_drain */
    bool drain_asked;                /* nobody is admitted any more */
    bool drained;                    /* and all connections have ended */
    bool stop_asked;                 /* no more input */
    bool end_asked;                  /* close everything, end the thread */
    bool input_stopped;              /* nothing is posted any more */
    struct clients_figures *figures; /* somebody waits for them here; NULL: nobody does */

    /* ---- the port's thread alone ---- */
    struct configuration configuration; /* options.configuration points here */
    struct listeners listeners;
    int spare_fd;   /* given up to accept and refuse one more when descriptors are out */
    bool listening; /* epoll watches them */
    bool stalled;   /* the server's thread, when this round began */
    bool draining;
    u64 grace_ends_ns; /* while draining: new commands are refused from then on */
    u64 idle_ns;       /* while draining: a connection that is silent for so long is closed */
    bool stopping;
    struct hosts hosts;
    struct crowd crowd;
    struct connection *connections;
    u32 connection_count;
    struct connection *buried; /* closed in this round; events may still name them */
    u64 last_id;
    u64 heard_ns;                  /* when bytes last came from anybody */
    u64 now_ns;                    /* of this round */
    struct report_limit lacks;     /* lines about descriptors and clients that are too many */
    struct report_limit strangers; /* lines about clients that speak no RESP */
    struct report_limit unsafe;    /* lines about clients with which no TLS comes about */
    struct report_limit evictions; /* lines about clients that hold too much */
    struct report_limit stalls;    /* lines about clients that do not get on */
    struct report_limit slow;      /* lines about clients that hear too slowly */
    struct report_limit denials;   /* lines about clients that gave a wrong password, or none */
    struct access access;
    bool users_were_current;            /* at some time since the start (login.h) */
    u32 users_differing;                /* `user` lines that the log contradicts */
    bool password_differs;              /* the configuration's is not the log's */
    u64 seed_ns;                        /* when that may be tried again */
    struct resp_limits stranger_limits; /* of clients that have not said who they are */
    struct subscribers subscribers;
    struct connection *pushed_first; /* that were told something; each holds a reference */
    struct watches watches;
    struct keyspace keyspace;
    struct sentinel sentinel;
    struct raft_events events;        /* and of the threads that tell them */
    struct buffer told;               /* scratch: what they are told */
    struct connection *patient_first; /* whose patience ends, the first of all */
    struct connection *patient_last;
    bool evicts;     /* more have to go than went in one round */
    u64 memory_peak; /* most bytes that all held since memory was last given back */
    u8 *scratch;
    struct resp_parser *parser; /* for connections that have no command begun */
    struct buffer reply;
    struct chunk reads; /* bodies of reads; apart, so that the log does not keep them, too */
    struct chunk writes;
    struct command_block *block;  /* being filled with the commands of this round */
    struct command_list commands; /* of this round */
    struct row row;               /* the newest of them */
    struct clients_counters counters;
};

/* The thread. */
void port_run(void *clients);

/* Closes at the end of the round's work on it, without another answer. Thread: port. */
void port_close(struct clients *clients, struct connection *connection);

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

/* push.c, thread: port. Tells the client what `told` holds, whose first byte is made that of a
 * push, or of an array for RESP2. */
void push_tell(struct clients *clients, struct connection *connection, struct buffer *told);
/* The same of bytes as they are. */
void push_bytes(struct clients *clients, struct connection *connection, const struct buffer *told);
/* Makes push_work serve the connection in this round. */
void push_schedule(struct clients *clients, struct connection *connection);
/* Tells all who listen to the channel here; returns how many. */
u32 push_publish(struct clients *clients, const struct kv_argument *channel,
                 const struct kv_argument *message, bool sharded);
/* How many subscribers push_publish would reach. */
u32 push_count(const struct clients *clients, const struct kv_argument *channel, bool sharded);
/* A copy of a message, which the caller owns. Thread: any. */
struct publication *push_publication(const struct kv_argument *channel,
                                     const struct kv_argument *message, bool sharded);
/* Each round: takes in what other servers have published, and sends to those who were told
 * something. */
void push_work(struct clients *clients);
/* At the end, when all are closed. */
void push_drop(struct clients *clients);
/* Something was published elsewhere. `context`: the clients. Thread: any. */
void push_wake(void *context);

/* watch.c, thread: port. The client watches no more, if it did. */
void watch_forget(struct clients *clients, struct connection *connection);
/* It may have read what it was told. */
void watch_note_room(struct clients *clients, struct connection *connection);
/* Each round: tells some of those who watch; `idle`: nobody else has wanted anything. */
void watch_work(struct clients *clients, bool idle);
/* The slice that watch_work began has been sent: schedules the next one. */
void watch_end_slice(struct watches *watches);
/* When it has something to do without an event; -1: never. */
int watch_timeout_ms(const struct clients *clients);
/* There are changes. `context`: the clients. Thread: any. */
void watch_wake(void *context);
/* Before a shutdown: sends a last progress notification to the watchers that want them. */
void watch_send_positions(struct clients *clients);

/* keyspace.c, thread: port. The first and the last, when the port's thread does not run. */
void keyspace_begin(struct clients *clients);
void keyspace_end(struct clients *clients);
/* Each round, and before somebody begins to listen, who is to hear nothing of before: tells some of
 * the changes that have come. */
void keyspace_work(struct clients *clients);
/* When it has something to do without an event; -1: never. */
int keyspace_timeout_ms(const struct clients *clients);

/* raft_events.c, thread: port. The client wants to hear no events, if it did. */
void raft_events_forget(struct clients *clients, struct connection *connection);
/* Each round: tells those that have come. */
void raft_events_work(struct clients *clients);

/* sentinel.c. This runs on the server thread, the others on the port's. */
void sentinel_note_event(struct clients *clients, const struct mailraft_event *event);
/* Brings `master` and `down_since_ns` up to date, and publishes what has changed. */
void sentinel_refresh(struct clients *clients);
/* Whether this server has been without a leader for longer than an election takes. */
bool sentinel_is_cut_off(const struct clients *clients);
/* Called in each round of the event loop. */
void sentinel_work(struct clients *clients);
/* Time until sentinel_work is due without an event; -1: never. */
int sentinel_timeout_ms(const struct clients *clients);

/* blocking.c, thread: port. Called in each round of the event loop. */
void blocking_work(struct clients *clients);
/* Time until blocking_work is due without an event; -1: never. */
int blocking_timeout_ms(struct clients *clients);

/* blocked.c, thread: port. Whether the client has found nothing and waits. */
bool blocked_is_waiting(const struct connection *connection);
/* CLIENT UNBLOCK. Returns whether the client was in a blocking command. */
bool blocked_unblock(struct clients *clients, struct connection *connection, bool with_error);
/* Replies -CLUSTERDOWN if the client is blocked and has no command in flight. */
void blocked_fail_stale(struct clients *clients, struct connection *connection);
/* Drops the connection's blocking command, if any, without a reply. */
void blocked_forget(struct clients *clients, struct connection *connection);

/* kv_view.ready. `context`: the clients. Thread: the server's. */
void blocked_key_ready(void *context, u8 database, const struct kv_argument *key,
                       enum kv_type type);

/* stall.c, thread: port. Each round: whether the server's thread has stalled; and if so, answers
 * whoever has waited long enough. */
void stall_look(struct clients *clients);
void stall_work(struct clients *clients);
/* From when on this server's state counts as stale, unless it hears from a leader; UINT64_MAX:
 * never. Thread: port. */
u64 stall_stale_from_ns(const struct clients *clients);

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
    return clients->draining && clients->now_ns >= clients->grace_ends_ns;
}

/* slow_commands.c: the answers to these commands are given now. Thread: any. */
void clients_note_answers(struct clients *clients, const struct command_list *commands,
                          const u8 *answers);
void clients_note_answer(struct clients *clients, const struct command *command, bool failed);

/* sink.c: where the server thread delivers replies. */
extern const struct command_sink_ops clients_sink_ops;

/* Puts the connection into the list that the notice names. Thread: any. */
void clients_notice(struct clients *clients, struct connection *connection, u32 notice);

/* Makes the port begin a round. Thread: any. */
void clients_wake(struct clients *clients);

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

/* A descriptor that is open for no other purpose than to be given up; -1: none is left. */
int clients_spare(const struct clients *clients);

#endif
