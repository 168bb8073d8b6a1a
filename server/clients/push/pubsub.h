/* pubsub.h - delivers published messages to this server's subscribers, and exchanges them with
 * peers.
 *
 * Thread: the port's, except where noted. */
#ifndef MAILRAFT_CLIENTS_PUBSUB_H
#define MAILRAFT_CLIENTS_PUBSUB_H

#include "server/clients/push/control.h"
#include "server/clients/push/lane_subscribers.h"
#include "server/clients/push/message_order.h"
#include "server/clients/push/push.h"
#include "server/clients/push/receipts.h"
#include "server/clients/push/subscribers.h"
#include "server/mail/publications.h"

struct pubsub {
    struct subscribers subscribers;
    struct lane_subscribers lanes; /* unused on the Sentinel port */
    struct push *push;
    server_id self;
    /* Messages are dropped while this returns false. */
    bool (*may_deliver)(struct clients *clients);
    /* The same for the peers' messages, whose subscribers are then disconnected. */
    bool (*may_receive)(struct clients *clients);
    /* Receives the peers' control messages. */
    void (*take_control)(struct clients *clients, const struct kv_argument *message);
    struct clients *clients; /* their argument */
    /* As `publish` and `publications` in struct clients_options. */
    u32 (*send)(void *context, const struct publication *publication);
    bool (*is_congested)(void *context);
    void *send_context;
    struct publications *incoming;
    _Atomic bool has_incoming;    /* set by the thread that adds one */
    u64 lost;                     /* messages for which a peer had no space, or a pattern no time */
    _Atomic bool has_subscribers; /* set before a subscription is confirmed, and cleared lazily */
    bool sends_batches;           /* the cluster has reached FEATURE_VOLUME */
    struct buffer batch;          /* messages that have yet to go to the peers */
    u32 batch_count;
    u64 batch_index;   /* the log index that they must follow; the caller raises it */
    size_t held_bytes; /* the end of `batch` that is not delivered on this server yet */
    struct message_order order;
    _Atomic u64 applied_index; /* the server thread has queued the messages through this entry */
    _Atomic u64 awaited_index; /* the port wants to be woken when that is reached; 0: it does not */
    bool has_credit;           /* the peers were not congested after the last send */
    u64 paused_ns;             /* when the peers were last asked to pause; 0: they need not */
    struct receipts receipts;
    server_id receipt_for; /* a receipt that is due, unless a later one will cover it */
    u64 receipt_due;       /* 0: none */
    bool has_new_receipts; /* the caller of pubsub_receive clears it */
};

struct pubsub_message {
    struct kv_argument channel;
    struct kv_argument text;
    bool sharded;
};

/* The form of a message in a PUBLICATION_BATCH. Decoding returns its size, or 0 if it is cut. */
void pubsub_encode(const struct pubsub_message *message, struct buffer *to);
size_t pubsub_decode(const u8 *data, size_t size, struct pubsub_message *message);

/* Whether the peers can take another message. */
bool pubsub_may_publish(struct pubsub *pubsub);
/* The subscribers on this server for whom the next message must be held (message_order.h). If there
 * are any, this server confirms the delivery with a receipt, as a peer does. */
u32 pubsub_count_waiting(const struct pubsub *pubsub, const struct pubsub_message *message);
/* Sends a message to the peers by the next flush. Delivers it here at once unless `is_held`, and
 * returns the number of those deliveries. */
u32 pubsub_publish(struct pubsub *pubsub, const struct pubsub_message *message, bool is_held);
void pubsub_flush(struct pubsub *pubsub);

/* Whether a subscription can match a channel with this prefix. It errs towards true. */
bool topic_may_begin(enum topic_kind kind, const struct kv_argument *name,
                     const struct kv_argument *prefix);
/* Messages on channels with this prefix were lost, up to `lost_ns`. Subscribers that may have
 * missed one receive nothing more, and are scheduled to be disconnected, or to move. */
void pubsub_note_gap(struct pubsub *pubsub, const struct kv_argument *prefix, u64 lost_ns);

/* Delivers a message on this server. Returns the number of deliveries. */
u32 pubsub_deliver(struct pubsub *pubsub, const struct kv_argument *channel,
                   const struct kv_argument *message, bool sharded);
/* How many subscribers pubsub_deliver would reach. */
u32 pubsub_count(const struct pubsub *pubsub, const struct kv_argument *channel, bool sharded);
void pubsub_send_to_peers(struct pubsub *pubsub, const struct kv_argument *channel,
                          const struct kv_argument *message, bool sharded);

/* Sends a message to the peers' take_control. */
void pubsub_send_control(struct pubsub *pubsub, const struct kv_argument *message);

/* Adds an entry's message to the ring, and queues it for pubsub_receive. One that `is_replayed`
 * goes only to lanes. `uncommitted_ns` is as in struct ring_message. Thread: the server's. Blocks
 * as publications_put does. */
void pubsub_queue(struct pubsub *pubsub, const struct kv_message *message, bool is_replayed,
                  u64 uncommitted_ns);
/* Notes a peer's direct messages, or their loss, in the ring. Thread: any. */
void pubsub_observe(struct pubsub *pubsub, const struct publication *publication);
/* Returns whether the port must be woken. Thread: the server's. */
bool pubsub_note_applied(struct pubsub *pubsub, u64 index);
/* Whether pubsub_receive has work. */
static inline bool pubsub_has_incoming(const struct pubsub *pubsub)
{
    return atomic_load_explicit(&pubsub->has_incoming, memory_order_acquire);
}

/* What decides whether held messages are due. */
struct pubsub_progress {
    u64 notified_index; /* see feeds_notified_through */
    u64 timeout_ns;     /* for which a message may be held */
};

/* Delivers the queued messages and those from peers. An empty message on `signal_channel` is not
 * delivered; returns whether there was one. Stops after a time slice unless `takes_all`. That is
 * for a command's handler, and leaves the control messages, which can close its connection. */
bool pubsub_receive(struct pubsub *pubsub, const char *signal_channel, bool takes_all,
                    struct pubsub_progress progress);

#endif
