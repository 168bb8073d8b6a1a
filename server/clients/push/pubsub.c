/* pubsub.c - see pubsub.h. */
#include "server/clients/push/pubsub.h"

struct delivery {
    struct push *push;
    const struct kv_argument *channel;
    const struct kv_argument *message;
    const char *kind;      /* "message" or "smessage" */
    bool encoded;          /* push->message can be reused */
    const u8 *encoded_for; /* for this pattern; NULL: for the channel */
};

static void deliver_to(void *context, struct subscriber *subscriber,
                       const struct kv_argument *pattern)
{
    struct delivery *delivery = context;
    const u8 *name = pattern != NULL ? pattern->data : NULL;
    if (!delivery->encoded || delivery->encoded_for != name) {
        struct reply reply = pattern != NULL ? push_begin(delivery->push, 3, 4, "pmessage")
                                             : push_begin(delivery->push, 3, 3, delivery->kind);
        if (pattern != NULL)
            reply_bulk(&reply, pattern->data, pattern->size);
        reply_bulk(&reply, delivery->channel->data, delivery->channel->size);
        reply_bulk(&reply, delivery->message->data, delivery->message->size);
        delivery->encoded = true;
        delivery->encoded_for = name;
    }
    push_send(delivery->push, CONTAINER_OF(subscriber, struct connection, listens));
}

u32 pubsub_deliver(struct pubsub *pubsub, const struct kv_argument *channel,
                   const struct kv_argument *message, bool sharded)
{
    if (!pubsub->may_deliver(pubsub->clients))
        return 0;
    struct delivery delivery = {.push = pubsub->push,
                                .channel = channel,
                                .message = message,
                                .kind = sharded ? "smessage" : "message"};
    const struct subscribers *all = &pubsub->subscribers;
    bool missed = false;
    u32 count = sharded ? subscribers_visit(all, TOPIC_SHARD, channel, deliver_to, &delivery)
                        : subscribers_publish(all, channel, deliver_to, &delivery, &missed);
    pubsub->lost += missed;
    if (pubsub->push->message.capacity > PUSH_CAPACITY_KEPT)
        buffer_deinit(&pubsub->push->message);
    return count;
}

static void ignore(void *context, struct subscriber *subscriber, const struct kv_argument *pattern)
{
    (void)context;
    (void)subscriber;
    (void)pattern;
}

u32 pubsub_count(const struct pubsub *pubsub, const struct kv_argument *channel, bool sharded)
{
    bool missed = false;
    return sharded ? subscribers_count(&pubsub->subscribers, TOPIC_SHARD, channel)
                   : subscribers_publish(&pubsub->subscribers, channel, ignore, NULL, &missed);
}

static struct publication *copy_message(const struct kv_argument *channel,
                                        const struct kv_argument *message, bool sharded)
{
    struct block *block = block_create(channel->size + message->size);
    memcpy(block->data, channel->data, channel->size);
    memcpy(block->data + channel->size, message->data, message->size);
    struct publication *publication =
        publication_create((struct span){block, block->data, block->size}, channel->size);
    publication->sharded = sharded;
    return publication;
}

void pubsub_send_to_peers(struct pubsub *pubsub, const struct kv_argument *channel,
                          const struct kv_argument *message, bool sharded)
{
    if (pubsub->send == NULL)
        return;
    struct publication *publication = copy_message(channel, message, sharded);
    pubsub->lost += pubsub->send(pubsub->send_context, publication);
    publication_destroy(publication);
}

/* An older server ignores the mark, and finds no subscriber: no pattern matches a shard channel. */
void pubsub_send_counts(struct pubsub *pubsub, const struct kv_argument *message)
{
    static const char channel[] = "__mailraft__:counts";
    if (pubsub->send == NULL)
        return;
    struct publication *publication = copy_message(
        &(struct kv_argument){(const u8 *)channel, sizeof(channel) - 1}, message, true);
    publication->counts = true;
    (void)pubsub->send(pubsub->send_context, publication);
    publication_destroy(publication);
}

void pubsub_queue(struct pubsub *pubsub, const struct kv_argument *channel,
                  const struct kv_argument *message, bool sharded)
{
    publications_put(pubsub->incoming, copy_message(channel, message, sharded));
}

bool pubsub_receive(struct pubsub *pubsub, const char *signal_channel)
{
    atomic_store_explicit(&pubsub->has_incoming, false, memory_order_release);
    bool signalled = false;
    struct publication *first = publications_take(pubsub->incoming);
    while (first != NULL) {
        struct publication *publication = first;
        first = publication->next;
        const u8 *bytes = publication->bytes.data;
        const struct kv_argument channel = {bytes, publication->channel_size};
        const struct kv_argument message = {bytes + channel.size,
                                            publication->bytes.size - channel.size};
        if (publication->counts && pubsub->take_counts != NULL)
            pubsub->take_counts(pubsub->counts_context, &message);
        else if (message.size == 0 && kv_word_is(&channel, signal_channel))
            signalled = true;
        else
            (void)pubsub_deliver(pubsub, &channel, &message, publication->sharded);
        publication_destroy(publication);
    }
    return signalled;
}
