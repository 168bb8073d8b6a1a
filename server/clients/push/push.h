/* push.h - sends messages that clients have not requested: the output of pub/sub, watches and
 * events.
 *
 * A connection that receives messages during a round is scheduled, and flushed once at its end. If
 * too many of its messages are unsent, it is disconnected, because the protocol cannot tell it
 * which ones it has missed. A large message is held once, however many connections receive it.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PUSH_H
#define MAILRAFT_CLIENTS_PUSH_H

#include "common/report.h"
#include "server/clients/connection/connection.h"

enum {
    PUSH_CAPACITY_KEPT = 64 * 1024, /* a larger scratch buffer is freed after use */
    PUSH_LARGE_MIN = 64 * 1024,     /* a watcher has at most one such message unsent */
    PUSH_LARGE_KEPT = 16,           /* of these are remembered, for watchers that lag */
    PUSH_SHARED_MIN = 2048          /* smaller messages are copied */
};

/* All zeros but `account` and `report` is the initial state. */
struct push {
    struct connection *scheduled; /* the list holds a reference to each */
    /* Connections are flushed in the order of their first message, so that an invalidation leaves
     * before a later message on another connection. */
    struct connection *scheduled_last;
    struct buffer message;
    /* Shared messages that others may be sent too: the latest below PUSH_LARGE_MIN, and a ring of
     * the larger ones. NULL: none. */
    struct shared_bytes *recent;
    struct shared_bytes *large[PUSH_LARGE_KEPT];
    u32 large_next;
    struct account *account;
    struct report *report;
    struct report_limit slow_lines; /* about clients that fall behind */
};

/* Begins a new message: an array of `count` elements, the first of which is `kind`. */
struct reply push_begin(struct push *push, u8 protocol, size_t count, const char *kind);
/* Appends the last two elements of a published message. */
void push_write_tail(struct push *push, const struct kv_argument *channel,
                     const struct kv_argument *text);
/* Replaces `message` by those elements if they are large enough to share, and then returns true. */
bool push_begin_shared_tail(struct push *push, const struct kv_argument *channel,
                            const struct kv_argument *text);
/* Sends the message as a push, or as an array to a RESP2 client. May be repeated for others. */
void push_send(struct push *push, struct connection *connection);
/* The same for a message whose last elements are in `tail`, which is borrowed. */
void push_send_with(struct push *push, struct connection *connection, struct shared_bytes *tail);
/* Sends `message` unchanged. */
void push_bytes(struct push *push, struct connection *connection);

/* Sends any message, and ends a connection that has no space for it. */
void push_queue(struct push *push, struct connection *connection,
                const struct push_message *message);

/* Has the event loop serve the connection in this round. */
void push_schedule(struct push *push, struct connection *connection);
/* Removes the first scheduled connection, which must exist. Its reference passes to the caller. */
struct connection *push_take(struct push *push);

/* For messages that are encoded for each receiver, and are often the same. Returns a recent copy of
 * these bytes or a new one, which is borrowed until the next call or push_trim. */
struct shared_bytes *push_share(struct push *push, const u8 *data, size_t size);

/* Frees the scratch memory and the shared messages that no connection uses. */
void push_trim(struct push *push);
void push_deinit(struct push *push);

#endif
