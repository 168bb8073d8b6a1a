/* pubsub.h - delivers published messages to this server's subscribers, and exchanges them with
 * peers.
 *
 * Thread: the port's, except where noted. */
#ifndef MAILRAFT_CLIENTS_PUBSUB_H
#define MAILRAFT_CLIENTS_PUBSUB_H

#include "server/clients/push/control.h"
#include "server/clients/push/push.h"
#include "server/clients/push/receipts.h"
#include "server/clients/push/subscribers.h"
#include "server/mail/publications.h"

struct pubsub {
    struct subscribers subscribers;
    struct push *push;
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
    bool has_credit; /* the peers were not congested after the last send */
    u64 paused_ns;   /* when the peers were last asked to pause; 0: they need not */
    struct receipts receipts;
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
/* Delivers a message here, and to the peers by the next flush. Returns the local deliveries. */
u32 pubsub_publish(struct pubsub *pubsub, const struct pubsub_message *message);
void pubsub_flush(struct pubsub *pubsub);

/* Messages on channels with this prefix were lost, up to `lost_ns`. Subscribers that may have
 * missed one receive nothing more, and are scheduled to be disconnected. */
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

/* Queues a message for pubsub_receive. Thread: the server's. Blocks as publications_put does. */
void pubsub_queue(struct pubsub *pubsub, const struct kv_argument *channel,
                  const struct kv_argument *message, bool sharded);
/* Whether pubsub_receive has work. */
static inline bool pubsub_has_incoming(const struct pubsub *pubsub)
{
    return atomic_load_explicit(&pubsub->has_incoming, memory_order_acquire);
}

/* Delivers the queued messages and those from peers. An empty message on `signal_channel` is not
 * delivered; returns whether there was one. Stops after a time slice unless `takes_all`. That is
 * for a command's handler, and leaves the control messages, which can close its connection. */
bool pubsub_receive(struct pubsub *pubsub, const char *signal_channel, bool takes_all);

#endif
