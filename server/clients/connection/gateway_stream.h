/* gateway_stream.h - the state of a link, and of a lane's end of it. See gateway_link.h. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_STREAM_H
#define MAILRAFT_CLIENTS_GATEWAY_STREAM_H

#include "common/bytes.h"

struct connection;

enum gateway_queue_kind : u8 { GATEWAY_READABLE, GATEWAY_STARVED, GATEWAY_QUEUE_COUNT };

/* Lanes, oldest first, each with a reference. Some may have been closed since. */
struct gateway_queue {
    struct connection *first;
    struct connection *last;
    u32 count;
};

struct gateway_link {
    struct connection **lanes; /* by number; NULL: the number is free */
    u32 capacity;              /* of `lanes` */
    struct gateway_queue queues[GATEWAY_QUEUE_COUNT];
    struct connection **due;     /* the port's list of the links that it sends in this round */
    struct connection *due_next; /* in that list, which has a reference */
    bool is_due;
    bool is_local; /* it comes from a loopback address */
    u64 echo;      /* of the latest PING */
    u64 drain_ns;  /* when DRAIN came; 0: it has not */
};

/* A lane's end of its link. */
struct gateway_stream {
    struct connection *link; /* any thread may read it */
    u32 number;

    struct buffer inbox;
    size_t inbox_start; /* bytes before it have been read */
    const u8 *arrived;  /* input after the inbox, while it is still in the link's read buffer */
    u32 arrived_size;
    u64 input_ns;  /* when the last input came, which the lane may read much later */
    u32 window;    /* bytes that the gateway may still send */
    u32 ungranted; /* bytes that were read since the last CREDIT */

    _Atomic u64 credit;    /* bytes that may be sent. The port adds; any sender subtracts */
    _Atomic bool has_left; /* LEAVE has come */
    _Atomic bool is_held;  /* its output waits for the end of a drain's pause */
    _Atomic bool has_turn; /* its next frame may use the backlog of the starved lanes */
    bool is_queued[GATEWAY_QUEUE_COUNT];
    struct connection *next[GATEWAY_QUEUE_COUNT];
};

static inline size_t gateway_stream_unread(const struct gateway_stream *stream)
{
    return stream->inbox.size - stream->inbox_start + stream->arrived_size;
}

#endif
