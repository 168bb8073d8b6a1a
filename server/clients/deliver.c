/* deliver.c - the event loop's part of push messages: sends what push.c queued during a round, and
 * disconnects subscribers that read too slowly. */
#include "common/quantity.h"
#include "server/clients/commands.h"

static void take_publications(struct clients *clients)
{
    if (!atomic_load_explicit(&clients->published, memory_order_acquire))
        return;
    atomic_store_explicit(&clients->published, false, memory_order_release);
    struct publication *first = publications_take(clients->options.publications);
    while (first != NULL) {
        struct publication *publication = first;
        first = publication->next;
        const u8 *bytes = publication->bytes.data;
        const struct kv_argument channel = {bytes, publication->channel_size};
        const struct kv_argument message = {bytes + channel.size,
                                            publication->bytes.size - channel.size};
        if (message.size == 0 && argument_is(&channel, SENTINEL_HELLO))
            clients->sentinel.in_use = true;
        else
            (void)push_publish(clients, &channel, &message, publication->sharded);
        publication_destroy(publication);
    }
}

static void hang_up(struct clients *clients, struct connection *connection)
{
    char address[SOCKET_NAME_SIZE];
    char most[QUANTITY_TEXT_SIZE];
    clients->counters.slow_subscribers++;
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->slow, REPORT_WARN, "clients",
                   "client %llu at %s disconnected: slow subscriber with %llu bytes pending "
                   "(client-output-bytes: %s)",
                   (unsigned long long)connection->id, address,
                   (unsigned long long)connection_memory(connection),
                   quantity_format_bytes(clients->bounds.output_max, most));
    port_close(clients, connection);
}

static struct connection *take_pushed(struct clients *clients)
{
    struct connection *connection = clients->pushed_first;
    clients->pushed_first = connection->pushed_next;
    connection->pushed = false;
    return connection;
}

void push_work(struct clients *clients)
{
    take_publications(clients);
    /* Serving one may make it publish, and others hear of it. */
    while (clients->pushed_first != NULL) {
        struct connection *connection = take_pushed(clients);
        if (!connection->closed && connection->too_slow)
            hang_up(clients, connection);
        if (!connection->closed)
            port_serve(clients, connection);
        bounds_note(clients, connection);
        connection_release(connection, 1);
    }
}

void push_drop(struct clients *clients)
{
    while (clients->pushed_first != NULL)
        connection_release(take_pushed(clients), 1);
}
