/* publishing.c - see publishing.h. */
#include "server/clients/requests/publishing.h"

#include "common/memory.h"

enum {
    CONGESTION_CHECK_MS = 1,
    WAITERS_LINGER_MS = 1000 /* a worker blocks again soon after each job */
};

static void publish(struct clients *clients, const struct connection *connection,
                    const struct pubsub_message *message)
{
    if (dispatch_refuses_pipeline(clients, connection))
        return;
    buffer_clear(&clients->reply);
    if (clients->stopping) {
        failure_value(&(struct failure){.why = COMMAND_STOPPING}, &clients->reply);
        return;
    }
    clients->pubsub.sends_batches |= clients->configuration.feature >= FEATURE_VOLUME;
    reply_integer(&(struct reply){&clients->reply, connection->protocol},
                  (i64)pubsub_publish(&clients->pubsub, message) +
                      census_receivers(&clients->census, &message->channel, message->sharded));
}

bool publishing_begin(struct clients *clients, struct connection *connection,
                      const struct pubsub_message *message)
{
    dispatch_row_ends(clients);
    if (!connection_has_places(connection) && pubsub_may_publish(&clients->pubsub)) {
        publish(clients, connection, message);
        return true;
    }
    buffer_clear(&clients->reply);
    pubsub_encode(message, &clients->reply);
    connection_put_publish(connection, &clients->reply);
    if (clients->reply.capacity > PUSH_CAPACITY_KEPT)
        buffer_deinit(&clients->reply);
    buffer_clear(&clients->reply);
    return false;
}

static void throttle(struct publishing *publishing, struct connection *connection)
{
    connection->is_throttled = true;
    connection_hold(connection, 1);
    buffer_append(&publishing->throttled, &connection, sizeof(struct connection *));
}

bool publishing_release(struct clients *clients, struct connection *connection)
{
    u32 before = connection->publishes;
    while (connection->publishes > 0 && !connection->is_throttled) {
        u64 number = 0;
        struct place place;
        struct pubsub_message message;
        if (!pubsub_may_publish(&clients->pubsub))
            throttle(&clients->publishing, connection);
        if (connection->is_throttled || !connection_take_publish(connection, &number, &place))
            break;
        size_t size = pubsub_decode(place.bytes, place.size, &message);
        ASSERT(size != 0);
        publish(clients, connection, &message);
        connection_settle(connection, number, clients->reply.data, clients->reply.size);
        memory_free(place.bytes);
    }
    return connection->publishes != before;
}

/* A publisher that congests the peers again goes to the end of the list, so all get a turn. */
void publishing_resume(struct clients *clients)
{
    struct buffer *list = &clients->publishing.throttled;
    size_t end = list->size;
    size_t at = 0;
    for (; at < end && pubsub_may_publish(&clients->pubsub); at += sizeof(struct connection *)) {
        struct connection *connection = NULL;
        /* cppcheck-suppress pointerSize ; the buffer holds pointers */
        memcpy(&connection, list->data + at, sizeof(struct connection *));
        connection->is_throttled = false;
        if (!connection->closed && publishing_release(clients, connection))
            push_schedule(&clients->push, connection);
        connection_release(connection, 1);
    }
    if (at > 0)
        buffer_drop_front(list, at);
}

void publishing_receive(struct clients *clients, bool takes_all)
{
    struct pubsub *pubsub = &clients->pubsub;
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
    struct pubsub *pubsub = &clients->pubsub;
    struct publishing *publishing = &clients->publishing;
    pubsub_flush(pubsub);
    if (pubsub->has_subscribers && pubsub->subscribers.subscriptions.count == 0)
        pubsub->has_subscribers = false;
    bool has_waiters = pubsub->has_subscribers || clients->tracking.table.count > 0 ||
                       clients->watches.count > 0 || clients->waiters.count > 0;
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

int publishing_timeout_ms(const struct clients *clients)
{
    u64 until_ns = clients->publishing.waiters_until_ns;
    if (pubsub_has_incoming(&clients->pubsub))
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
