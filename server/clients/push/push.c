/* push.c - see push.h. */
#include "server/clients/push/push.h"

struct reply push_begin(struct push *push, u8 protocol, size_t count, const char *kind)
{
    struct reply reply = {&push->message, protocol};
    buffer_clear(reply.to);
    reply_array(&reply, count);
    reply_string(&reply, kind);
    return reply;
}

void push_send(struct push *push, struct connection *connection)
{
    push->message.data[0] = connection->protocol >= 3 ? '>' : '*';
    push_bytes(push, connection);
}

void push_bytes(struct push *push, struct connection *connection)
{
    const struct buffer *message = &push->message;
    push_schedule(push, connection);
    if (connection->has_gap)
        return;
    if (connection->too_slow || connection_push(connection, message->data, message->size))
        return;
    /* This round's messages have had no chance to leave yet. */
    (void)connection_flush_port(connection);
    connection->too_slow = !connection_push(connection, message->data, message->size);
}

void push_schedule(struct push *push, struct connection *connection)
{
    if (connection->pushed)
        return;
    connection->pushed = true;
    connection->pushed_next = push->scheduled;
    push->scheduled = connection;
    connection_hold(connection, 1);
}

struct connection *push_take(struct push *push)
{
    struct connection *connection = push->scheduled;
    push->scheduled = connection->pushed_next;
    connection->pushed = false;
    return connection;
}
