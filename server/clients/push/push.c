/* push.c - telling clients what they have not asked for just now: messages that others publish.
 *
 * Whoever is told something in a round is sent to at its end, once, however much it was. A client
 * that reads too slowly for what it listens to has its output fill up, up to the bound on unread
 * answers; then it is hung up on, since nobody could tell it what it has missed.
 *
 * What comes from other servers waits in `publications`, whose `wake` is called by their threads.
 *
 * Thread: the port's, but for that. */
#include "server/clients/commands.h"
#include "server/clients/login.h"

void push_tell(struct clients *clients, struct connection *connection, struct buffer *told)
{
    told->data[0] = connection->protocol >= 3 ? '>' : '*';
    push_bytes(clients, connection, told);
}

void push_schedule(struct clients *clients, struct connection *connection)
{
    if (!connection->pushed) {
        connection->pushed = true;
        connection->pushed_next = clients->pushed_first;
        clients->pushed_first = connection;
        connection_hold(connection, 1);
    }
}

void push_bytes(struct clients *clients, struct connection *connection, const struct buffer *told)
{
    push_schedule(clients, connection);
    if (connection->too_slow || connection_push(connection, told->data, told->size))
        return;
    /* What was told in this round had no chance to leave so far. */
    u64 sent_bytes = 0;
    (void)connection_flush_port(connection, &sent_bytes);
    atomic_fetch_add_explicit(&clients->output_bytes, sent_bytes, memory_order_relaxed);
    connection->too_slow = !connection_push(connection, told->data, told->size);
}

/* ---- messages ---- */

/* A message that is being told to all who listen. */
struct telling {
    struct clients *clients;
    const struct kv_argument *channel;
    const struct kv_argument *message;
    const char *kind;   /* "message" or "smessage" */
    bool made;          /* clients->told has it for those who listen to */
    const u8 *made_for; /* this pattern, or NULL: to the channel */
};

static void make(struct telling *telling, const struct kv_argument *pattern)
{
    struct reply reply = {&telling->clients->told, 3};
    buffer_clear(reply.to);
    reply_array(&reply, pattern != NULL ? 4 : 3);
    reply_string(&reply, pattern != NULL ? "pmessage" : telling->kind);
    if (pattern != NULL)
        reply_bulk(&reply, pattern->data, pattern->size);
    reply_bulk(&reply, telling->channel->data, telling->channel->size);
    reply_bulk(&reply, telling->message->data, telling->message->size);
    telling->made = true;
    telling->made_for = pattern != NULL ? pattern->data : NULL;
}

static void hear(void *context, struct subscriber *subscriber, const struct kv_argument *pattern)
{
    struct telling *telling = context;
    if (!telling->made || telling->made_for != (pattern != NULL ? pattern->data : NULL))
        make(telling, pattern);
    push_tell(telling->clients, CONTAINER_OF(subscriber, struct connection, listens),
              &telling->clients->told);
}

u32 push_publish(struct clients *clients, const struct kv_argument *channel,
                 const struct kv_argument *message, bool sharded)
{
    if (!login_has_caught_up(clients))
        return 0;
    struct telling telling = {.clients = clients,
                              .channel = channel,
                              .message = message,
                              .kind = sharded ? "smessage" : "message"};
    bool missed = false;
    u32 heard = sharded
                    ? subscribers_visit(&clients->subscribers, TOPIC_SHARD, channel, hear, &telling)
                    : subscribers_publish(&clients->subscribers, channel, hear, &telling, &missed);
    clients->counters.published_lost += missed;
    if (clients->told.capacity > TOLD_KEPT) {
        buffer_deinit(&clients->told);
        buffer_init(&clients->told);
    }
    return heard;
}

static void ignore(void *context, struct subscriber *subscriber, const struct kv_argument *pattern)
{
    (void)context;
    (void)subscriber;
    (void)pattern;
}

u32 push_count(const struct clients *clients, const struct kv_argument *channel, bool sharded)
{
    bool missed = false;
    return sharded ? subscribers_count(&clients->subscribers, TOPIC_SHARD, channel)
                   : subscribers_publish(&clients->subscribers, channel, ignore, NULL, &missed);
}

struct publication *push_publication(const struct kv_argument *channel,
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

void push_wake(void *context)
{
    struct clients *clients = context;
    atomic_store_explicit(&clients->published, true, memory_order_release);
    clients_wake(clients);
}
