/* flow.h - flow control: connections take turns when the cluster or memory cannot keep up.
 *
 * A connection that must wait joins a queue, and the port stops parsing and reading it. TCP then
 * slows the client down. Nothing is refused for load.
 *
 * Windows. Commands that go through the log share one window (flow_window.h), and other reads
 * another, so that a slow disk does not delay reads. A turn is an equal part of the window.
 *
 * Memory. While client memory is short (account.h), a connection needs a *grant* to receive a
 * command or a reply that is larger than its share. It has the grant until that command is complete
 * or its client stops moving bytes. So many large commands complete one after another, and do not
 * fill the memory with parts of each. Each size class has one grant, so a command waits only for
 * others of about its size. A long argument gets all its memory early, and then needs no grant, so
 * slow uploads still overlap.
 *
 * Reading ahead. Many clients send a whole pipeline before they read. If unread replies hold up a
 * connection, its input is therefore still buffered, up to a ceiling below the eviction limit.
 *
 * Failure. The server decides when commands in flight have waited too long. When it fails one,
 * connections that have waited for leader-wait without any success get -CLUSTERDOWN.
 *
 * Thread: the port's, except for flow_wants_wake. */
#ifndef MAILRAFT_CLIENTS_FLOW_H
#define MAILRAFT_CLIENTS_FLOW_H

#include "server/clients/connection/connection.h"
#include "server/clients/flow/flow_window.h"

/* Oldest first. A connection is in at most one queue. */
struct flow_queue {
    struct connection *first;
    struct connection *last;
    u32 count;
};

struct flow_lane {
    struct flow_window window;
    struct flow_queue queue;
    struct connection *turn;     /* may pass the queue; NULL: none */
    struct window_load turn_end; /* until window.sent reaches this */
    u64 failed;                  /* of window.done.commands */
    u64 succeeded_ns;            /* when a command last did */
};

struct flow_grant {
    struct flow_queue queue;
    struct connection *holder; /* NULL: none */
    u64 commands;              /* the holder's count when it got the grant */
    u64 end;                   /* 1 + the slot of the command that used it; 0: not known yet */
    bool is_used;              /* for a deferred read, which is no new command */
    u64 moved_bytes;           /* received and sent, as of `moved_ns` */
    u64 moved_ns;
};

struct flow {
    struct account *account;
    u64 now_ns;
    struct flow_lane lanes[LANE_COUNT];
    struct flow_queue for_read_ahead;
    struct flow_grant grants[SIZE_CLASSES];
    u32 released; /* from the queues for memory in this round */
    _Atomic bool wants_wake;
    _Atomic u64 period_ns; /* of the windows; any thread may set it */
};

void flow_init(struct flow *flow, struct account *account, u64 window_bytes_max);
/* The connection is being closed. */
void flow_forget(struct flow *flow, struct connection *connection);

/* Begins a round of the event loop. */
void flow_update(struct flow *flow, u64 leader_wait_ns, u64 now_ns);

/* Whether the connection may submit a command that expects a reply of this size. If not, it is
 * queued. */
bool flow_admits(struct flow *flow, struct connection *connection, enum lane lane, u64 reply_bytes);
/* Counts a submitted read or write as in flight. */
void flow_note_sent(struct flow *flow, const struct command *command);
/* The connection has resubmitted a deferred read. */
void flow_note_retry(struct flow *flow, const struct connection *connection);

/* The capacity that the connection's input should have now, for a long argument; 0: none. */
size_t flow_input_reservation(const struct connection *connection);
/* Whether the connection's socket may be read now. If only memory forbids it, it is queued. */
bool flow_may_read(struct flow *flow, struct connection *connection);

/* The next connection to serve, whose wait is over; NULL: none in this round. `refuses_all`: the
 * port fails new commands anyway, so none needs to wait for a window. */
struct connection *flow_next_turn(struct flow *flow, bool refuses_all);

/* For how long the port may sleep; -1: until it is woken. Call it last before the sleep. */
int flow_timeout_ms(struct flow *flow);
/* Whether the caller, which has delivered replies, must wake the port. Thread: any. */
bool flow_wants_wake(struct flow *flow);

#endif
