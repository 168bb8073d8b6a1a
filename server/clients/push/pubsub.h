/* pubsub.h - delivers published messages to this server's subscribers, and exchanges them with
 * peers.
 *
 * Thread: the port's, except where noted. */
#ifndef MAILRAFT_CLIENTS_PUBSUB_H
#define MAILRAFT_CLIENTS_PUBSUB_H

#include "server/clients/push/push.h"
#include "server/mail/publications.h"

struct pubsub {
    struct subscribers subscribers;
    struct push *push;
    /* Messages are dropped while this returns false. */
    bool (*may_deliver)(struct clients *clients);
    struct clients *clients; /* its argument */
    /* As `publish` and `publications` in struct clients_options. */
    u32 (*send)(void *context, const struct publication *publication);
    void *send_context;
    struct publications *incoming;
    /* Receives the publications that hold subscriber counts. May be NULL. */
    void (*take_counts)(void *context, const struct kv_argument *message);
    void *counts_context;
    _Atomic bool has_incoming; /* set by the thread that adds one */
    u64 lost;                  /* messages for which a peer had no space, or a pattern no time */
};

/* Delivers a message on this server. Returns the number of deliveries. */
u32 pubsub_deliver(struct pubsub *pubsub, const struct kv_argument *channel,
                   const struct kv_argument *message, bool sharded);
/* How many subscribers pubsub_deliver would reach. */
u32 pubsub_count(const struct pubsub *pubsub, const struct kv_argument *channel, bool sharded);
void pubsub_send_to_peers(struct pubsub *pubsub, const struct kv_argument *channel,
                          const struct kv_argument *message, bool sharded);

/* Sends a message to the peers' take_counts. */
void pubsub_send_counts(struct pubsub *pubsub, const struct kv_argument *message);

/* Queues a message for pubsub_receive. Thread: any. */
void pubsub_queue(struct pubsub *pubsub, const struct kv_argument *channel,
                  const struct kv_argument *message, bool sharded);
/* Whether pubsub_receive has work. */
static inline bool pubsub_has_incoming(const struct pubsub *pubsub)
{
    return atomic_load_explicit(&pubsub->has_incoming, memory_order_acquire);
}

/* Delivers the queued messages and those from peers. An empty message on `signal_channel` is not
 * delivered; returns whether there was one. */
bool pubsub_receive(struct pubsub *pubsub, const char *signal_channel);

#endif
