/* publishing.c - see publishing.h. */
#include "server/clients/requests/publishing.h"

#include "common/memory.h"

enum {
    CONGESTION_CHECK_MS = 1,
    WAITERS_LINGER_MS = 1000 /* a worker blocks again soon after each job */
};

/* Writes clients->reply. */
static struct command_outcome publish(struct clients *clients, const struct connection *connection,
                                      const struct pubsub_message *message)
{
    enum command_failure why = COMMAND_STOPPING;
    if (replies_refuse_pipeline(&connection->replies, &why) || clients->stopping)
        return slot_reply_of_failure(&clients->reply, why).outcome;
    buffer_clear(&clients->reply);
    clients->feeds.pubsub.sends_batches |= clients->configuration.feature >= FEATURE_VOLUME;
    reply_integer(
        &(struct reply){&clients->reply, connection->replies.protocol},
        (i64)pubsub_publish(&clients->feeds.pubsub, message) +
            census_receivers(&clients->feeds.census, &message->channel, message->sharded));
    return (struct command_outcome){0};
}

bool publishing_begin(struct call *call, const struct pubsub_message *message)
{
    struct clients *clients = call->clients;
    struct connection *connection = call->connection;
    dispatch_row_ends(clients);
    if (replies_measure(&connection->replies).slots == 0 &&
        pubsub_may_publish(&clients->feeds.pubsub)) {
        call->outcome = publish(clients, connection, message);
        return true;
    }
    buffer_clear(&clients->reply);
    pubsub_encode(message, &clients->reply);
    replies_put_publish(&connection->replies, &clients->reply, connection_is_muted(connection));
    if (clients->reply.capacity > PUSH_CAPACITY_KEPT)
        buffer_deinit(&clients->reply);
    buffer_clear(&clients->reply);
    return false;
}

static void throttle(struct publishing *publishing, struct connection *connection)
{
    connection->delivery.is_throttled = true;
    connection_hold(connection, 1);
    buffer_append(&publishing->throttled, &connection, sizeof(struct connection *));
}

bool publishing_release(struct clients *clients, struct connection *connection)
{
    u32 before = connection->replies.publishes;
    while (connection->replies.publishes > 0 && !connection->delivery.is_throttled) {
        u64 number = 0;
        struct slot slot;
        struct pubsub_message message;
        if (!pubsub_may_publish(&clients->feeds.pubsub))
            throttle(&clients->publishing, connection);
        if (connection->delivery.is_throttled ||
            !replies_take_publish(&connection->replies, &number, &slot))
            break;
        size_t size = pubsub_decode(slot.bytes, slot.size, &message);
        ASSERT(size != 0);
        struct command_outcome outcome = publish(clients, connection, &message);
        const struct slot_reply reply = slot_reply_of(&clients->reply, outcome);
        replies_settle(&connection->replies, number, &reply);
        memory_free(slot.bytes);
    }
    return connection->replies.publishes != before;
}

/* A publisher that congests the peers again goes to the end of the list, so all get a turn. */
void publishing_resume(struct clients *clients)
{
    struct buffer *list = &clients->publishing.throttled;
    size_t end = list->size;
    size_t at = 0;
    for (; at < end && pubsub_may_publish(&clients->feeds.pubsub);
         at += sizeof(struct connection *)) {
        struct connection *connection = NULL;
        /* cppcheck-suppress pointerSize ; the buffer holds pointers */
        memcpy(&connection, list->data + at, sizeof(struct connection *));
        connection->delivery.is_throttled = false;
        if (!connection->replies.closed && publishing_release(clients, connection))
            push_schedule(&clients->feeds.push, connection);
        connection_release(connection, 1);
    }
    if (at > 0)
        buffer_drop_front(list, at);
}

void publishing_receive(struct clients *clients, bool takes_all)
{
    struct pubsub *pubsub = &clients->feeds.pubsub;
    if (!pubsub_has_incoming(pubsub))
        return;
    if (!pubsub->sends_batches)
        dispatch_take_members(clients);
    pubsub->sends_batches |= clients->configuration.feature >= FEATURE_VOLUME;
    if (pubsub_receive(pubsub, SENTINEL_HELLO, takes_all))
        clients->sentinel.in_use = true;
}

void publishing_end_round(struct clients *clients)
{
    struct pubsub *pubsub = &clients->feeds.pubsub;
    struct publishing *publishing = &clients->publishing;
    pubsub_flush(pubsub);
    push_trim(&clients->feeds.push);
    if (pubsub->has_subscribers && pubsub->subscribers.subscriptions.count == 0)
        pubsub->has_subscribers = false;
    bool has_waiters = pubsub->has_subscribers || clients->feeds.tracking.table.count > 0 ||
                       clients->feeds.watches.count > 0 || clients->feeds.waiters.count > 0;
    if (has_waiters)
        publishing->waiters_until_ns = UINT64_MAX;
    else if (publishing->waiters_until_ns == UINT64_MAX)
        publishing->waiters_until_ns = clients->now_ns + WAITERS_LINGER_MS * NS_PER_MS;
    else if (clients->now_ns >= publishing->waiters_until_ns)
        publishing->waiters_until_ns = 0;
    struct liveness *liveness = clients->stopping ? NULL : clients->options.liveness;
    if (liveness != NULL && liveness->has_waiters != (publishing->waiters_until_ns != 0))
        liveness->has_waiters = publishing->waiters_until_ns != 0;
}

int publishing_timeout_ms(struct clients *clients)
{
    u64 until_ns = clients->publishing.waiters_until_ns;
    if (pubsub_has_incoming(&clients->feeds.pubsub))
        return 0;
    if (clients->publishing.throttled.size > 0)
        return CONGESTION_CHECK_MS;
    return until_ns != 0 && until_ns != UINT64_MAX ? WAITERS_LINGER_MS : -1;
}

void publishing_deinit(struct clients *clients)
{
    struct buffer *list = &clients->publishing.throttled;
    struct connection **throttled = (void *)list->data;
    for (size_t i = 0; i < list->size / sizeof(struct connection *); i++)
        connection_release(throttled[i], 1);
    buffer_deinit(list);
}
