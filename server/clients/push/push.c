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

void push_write_tail(struct push *push, const struct kv_argument *channel,
                     const struct kv_argument *text)
{
    struct reply reply = {&push->message, 3};
    reply_bulk(&reply, channel->data, channel->size);
    reply_bulk(&reply, text->data, text->size);
}

bool push_begin_shared_tail(struct push *push, const struct kv_argument *channel,
                            const struct kv_argument *text)
{
    if ((u64)channel->size + text->size < PUSH_SHARED_MIN)
        return false;
    buffer_clear(&push->message);
    push_write_tail(push, channel, text);
    return true;
}

void push_queue(struct push *push, struct connection *connection,
                const struct push_message *message)
{
    push_schedule(push, connection);
    if (end_is_abrupt(connection->replies.ending) ||
        replies_push(&connection->replies, message, false))
        return;
    /* This round's messages have had no chance to leave yet. */
    (void)connection_send(connection);
    if (!replies_push(&connection->replies, message, true))
        connection_end(connection, END_SLOW_SUBSCRIBER);
}

static void set_type(struct push *push, const struct connection *connection)
{
    push->message.data[0] = connection->replies.protocol >= 3 ? '>' : '*';
}

void push_send(struct push *push, struct connection *connection)
{
    set_type(push, connection);
    push_bytes(push, connection);
}

void push_send_with(struct push *push, struct connection *connection, struct shared_bytes *tail)
{
    set_type(push, connection);
    push_queue(push, connection,
               &(struct push_message){
                   .head = push->message.data, .head_size = push->message.size, .tail = tail});
}

static bool holds(const struct shared_bytes *shared, const u8 *data, size_t size)
{
    return shared != NULL && shared->size == size && memcmp(shared->data, data, size) == 0;
}

struct shared_bytes *push_share(struct push *push, const u8 *data, size_t size)
{
    struct shared_bytes **kept = &push->recent;
    if (size >= PUSH_LARGE_MIN) {
        for (u32 i = 0; i < PUSH_LARGE_KEPT; i++)
            if (holds(push->large[i], data, size))
                return push->large[i];
        kept = &push->large[push->large_next++ % PUSH_LARGE_KEPT];
    } else if (holds(*kept, data, size)) {
        return *kept;
    }
    shared_bytes_release(*kept);
    *kept = shared_bytes_create(push->account, data, size);
    return *kept;
}

void push_bytes(struct push *push, struct connection *connection)
{
    struct push_message message = {.head = push->message.data, .head_size = push->message.size};
    if (message.head_size >= PUSH_SHARED_MIN) { /* the first byte depends on the protocol */
        message.tail = push_share(push, message.head + 1, message.head_size - 1);
        message.head_size = 1;
    }
    push_queue(push, connection, &message);
}

void push_schedule(struct push *push, struct connection *connection)
{
    if (connection->delivery.is_scheduled)
        return;
    connection->delivery.is_scheduled = true;
    connection->delivery.next = NULL;
    *(push->scheduled != NULL ? &push->scheduled_last->delivery.next : &push->scheduled) =
        connection;
    push->scheduled_last = connection;
    connection_hold(connection, 1);
}

struct connection *push_take(struct push *push)
{
    struct connection *connection = push->scheduled;
    push->scheduled = connection->delivery.next;
    connection->delivery.is_scheduled = false;
    return connection;
}

static void release_if_unused(struct shared_bytes **kept)
{
    if (*kept == NULL || (*kept)->references > 1)
        return;
    shared_bytes_release(*kept);
    *kept = NULL;
}

void push_trim(struct push *push)
{
    if (push->message.capacity > PUSH_CAPACITY_KEPT)
        buffer_deinit(&push->message);
    release_if_unused(&push->recent);
    bool any = false;
    for (u32 i = 0; i < u64_min(push->large_next, PUSH_LARGE_KEPT); i++) {
        release_if_unused(&push->large[i]);
        any |= push->large[i] != NULL;
    }
    if (!any)
        push->large_next = 0;
}

void push_deinit(struct push *push)
{
    buffer_deinit(&push->message);
    shared_bytes_release(push->recent);
    for (u32 i = 0; i < PUSH_LARGE_KEPT; i++)
        shared_bytes_release(push->large[i]);
}
