/* gateway_feed.h - a lane's end of its subscriptions and messages. Each group of fields belongs to
 * the module that it names. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_FEED_H
#define MAILRAFT_CLIENTS_GATEWAY_FEED_H

#include "common/bytes.h"

struct connection;

/* The copy of a message that is on its way into the log. */
struct gateway_message {
    struct gateway_message *next;
    u32 serial;
    u32 channel_size;
    u32 text_size;
    bool sharded;
    u8 data[]; /* the channel, then the text */
};

/* All zeros is the initial state. */
struct gateway_feed {
    /* push/lane_subscribers.c */
    struct connection *next; /* in the list of subscribed lanes */
    struct connection *previous;
    u64 count;             /* it has been served through this message, at least */
    u64 reported;          /* the count of the last position that it was sent */
    u64 hidden;            /* messages through this one are older than its user's rights */
    u64 since_ns;          /* it must get the direct messages that were published after this time */
    struct buffer matches; /* the patterns that the current message matches; no data: a channel */
    bool is_listed;
    bool has_direct; /* it has been sent a direct message, here or by an earlier server */

    /* push/lane_cookies.c and push/tracking.c */
    u32 keyspace_topics; /* subscriptions that can match keyspace notifications */
    u32 redirects;       /* clients that redirect their invalidations to it */

    /* requests/gateway_feeds.c */
    u32 next_serial;
    u64 message_bytes;                     /* of those copies */
    struct gateway_message *first_message; /* owned, oldest first */
    struct gateway_message *last_message;
};

#endif
