/* watch.h - RAFT.WATCH: sends every change under a key prefix, in order.
 *
 * A watch has no queue, only a position in the store's history, and advances as its socket accepts
 * data. Writers therefore never wait for watches, and a busy port gives them only a share of its
 * time. A watch whose position is compacted is cancelled with the oldest available revision.
 *
 * Watches that are up to date share one position. One scan of the history looks each change up by
 * its key, and wakes only those that want it.
 *
 * A message is a push, or an array for RESP2, that begins with "raft.watch" and a word:
 *   state    then key, value and revision of each key: one chunk of the initial state.
 *            The value of a collection is [type].
 *   now      then a revision: from here on the client knows the state as it was then
 *   changes  then a revision, and all that it has changed: [set, key, value], [del, key],
 *            [expired, key], [flushall], and [modified, key, type] for a collection or a
 *            paged string
 *   progress then a revision: all changes through it were sent (only with PROGRESS)
 * Between the first chunk and `now` a key may come more than once, also in changes: the last
 * counts. The end is an error, COMPACTED or another, as such for RESP2, and in a push for RESP3.
 *
 * Each chunk is an ordinary linearizable read, RAFT.SCAN. No changes are sent while one is in
 * flight, so that a chunk is never older than the messages before it.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_WATCH_H
#define MAILRAFT_CLIENTS_WATCH_H

#include "server/clients/push/prefix_index.h"
#include "server/clients/push/push.h"
#include "server/kv/kv_history.h"

enum watch_list {
    WATCH_READY,   /* may have changes to receive */
    WATCH_WAITING, /* for a chunk of the initial state, or for its revision */
    WATCH_IDLE,    /* is up to date, and advances with the scan */
    WATCH_BLOCKED, /* has too much unread output */
    WATCH_LISTS
};

/* The search for changes that idle watches want. */
struct watch_scan {
    struct prefix_index prefixes; /* of the idle watches */
    struct kv_mark mark;
    u64 through;   /* no idle watch wants a change after its own revision and through this one */
    bool has_more; /* it has stopped before the history's end */
};

struct watches {
    struct kv_history *history; /* NULL: none is kept, and no watch may begin */
    struct push *push;
    /* Submits a KV_STATE read with these two arguments. Its reply goes to watch_take_state. */
    void (*read_state)(struct clients *clients, struct connection *connection, u8 database,
                       const struct kv_argument *arguments);
    struct clients *clients; /* its first argument */
    u64 compacted;           /* watches that were cancelled for falling behind the history */
    struct watch *first[WATCH_LISTS];
    struct watch *last[WATCH_LISTS];
    struct watch_scan scan;
    u32 count;
    u64 through;           /* the history's end at the last check */
    bool awaits;           /* this round has requested a wake-up from the history */
    u64 look_ns;           /* when blocked watches are checked again */
    u64 slice_ns;          /* when the current slice began */
    u64 progress_ns;       /* when progress notifications are due; 0: none are wanted */
    u64 rest_ns;           /* other clients have priority until then */
    struct buffer changes; /* scratch: the changes of one revision */
};

/* The start of a round, and when this server's state becomes stale (service.h). */
struct watch_clock {
    u64 now_ns;
    u64 stale_from_ns;
};

struct watch_request {
    const struct kv_argument *prefix;
    u64 revision; /* changes after it are sent */
    bool with_state;
    bool with_progress;
};

/* Begins a watch on a connection that has none. Otherwise returns false, with an error in `reply`.
 */
bool watch_begin(struct watches *watches, struct connection *connection,
                 const struct watch_request *request, struct watch_clock clock,
                 struct reply *reply);
/* Cancels the connection's watch, if any, without a message. */
void watch_forget(struct watches *watches, struct connection *connection);
/* Takes the reply to `read_state`: one whole value. */
void watch_take_state(struct watches *watches, struct connection *connection, const u8 *bytes,
                      size_t size);
/* The client may have read some of its output. */
void watch_note_room(struct watches *watches, struct connection *connection);

/* Serves some watches; `idle`: the round had no events. If it returns true, the caller sends their
 * output and then calls watch_end_slice, so that the time for sending counts too. */
bool watch_work(struct watches *watches, struct watch_clock clock, bool idle);
void watch_end_slice(struct watches *watches);
/* The revision through which all watches have come that keep up; UINT64_MAX: none does. */
u64 watch_read_through(const struct watches *watches, u64 now_ns);
/* Time until watch_work is due without an event; -1: never. */
int watch_timeout_ms(const struct watches *watches, struct watch_clock clock);
/* Sends a progress notification to the watches that want them. */
void watch_send_progress(struct watches *watches, u64 now_ns);

#endif
