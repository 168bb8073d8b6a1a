/* publishing.c - see publishing.h. */
#include "server/clients/requests/publishing.h"

#include "common/memory.h"

enum {
    CONGESTION_CHECK_MS = 1,
    PEER_CHECK_MS = 10,
    WAITERS_LINGER_MS = 1000 /* a worker blocks again soon after each job */
};

/* For this long, a direct message may be overtaken by a later one from the log. */
constexpr u64 OVERTAKING_NS = 100 * NS_PER_MS;

/* ---- lists of connections, each with a reference ---- */

static void list_append(struct buffer *list, struct connection *connection)
{
    connection_hold(connection, 1);
    buffer_append(list, &connection, sizeof(struct connection *));
}

static void list_deinit(struct buffer *list)
{
    struct connection **connections = (void *)list->data;
    for (size_t i = 0; i < list->size / sizeof(struct connection *); i++)
        connection_release(connections[i], 1);
    buffer_deinit(list);
}

/* ---- receipts ---- */

static void follow_peers(struct clients *clients)
{
    const struct peer_hooks *hooks = &clients->options.peers;
    const struct configuration *members = &clients->configuration;
    server_id connected[SERVERS_MAX];
    u32 count = 0;
    dispatch_take_members(clients);
    bool has_receipts = members->feature >= FEATURE_DUE_KEYS && hooks->publish != NULL &&
                        !service_is_stopped(&clients->service);
    for (u32 i = 0; has_receipts && i < members->count; i++) {
        server_id id = members->members[i].id;
        if (id == clients->options.self || hooks->is_connected == NULL ||
            hooks->is_connected(hooks->judge_context, id))
            connected[count++] = id;
    }
    receipts_follow(&clients->feeds.pubsub.receipts, connected, count);
    clients->feeds.pubsub.lanes.lacks_link = has_receipts && count < members->count;
    clients->publishing.peers_ns = clients->now_ns;
}

void publishing_follow_peers(struct clients *clients)
{
    if (clients->publishing.peers_ns != clients->now_ns)
        follow_peers(clients);
}

/* Returns the servers to wait for. This one is among them if it holds the message back. */
static u32 ask_for_receipts(struct clients *clients, struct census_match match, bool is_held)
{
    struct receipts *receipts = &clients->feeds.pubsub.receipts;
    u32 listeners = 0;
    for (u32 left = receipts->connected, i = 0; left != 0; left >>= 1, i++) {
        server_id id = receipts->peers[i].id;
        if ((left & 1) != 0 &&
            (id == clients->options.self ? is_held
                                         : census_may_listen(&clients->feeds.census, match, id)))
            listeners |= 1U << i;
    }
    return receipts_ask(receipts, listeners, clients->now_ns);
}

static void note_unconfirmed(struct clients *clients, struct connection *connection)
{
    struct publishing *publishing = &clients->publishing;
    if (publishing->unconfirmed.size == 0)
        publishing->check_ns = clients->now_ns + PEER_CHECK_MS * NS_PER_MS;
    if (!connection->delivery.is_unconfirmed)
        list_append(&publishing->unconfirmed, connection);
    connection->delivery.is_unconfirmed = true;
}

static bool is_confirmed(const void *context, u64 batch, u32 peers)
{
    return receipts_are_complete(context, batch, peers);
}

static void confirm_publishers(struct clients *clients)
{
    struct buffer *list = &clients->publishing.unconfirmed;
    struct connection **connections = (void *)list->data;
    size_t kept = 0;
    for (size_t i = 0; i < list->size / sizeof(struct connection *); i++) {
        struct connection *connection = connections[i];
        bool waits = false;
        if (!connection_is_closed(connection) &&
            replies_confirm_publishes(&connection->replies, is_confirmed,
                                      &clients->feeds.pubsub.receipts, &waits))
            push_schedule(&clients->feeds.push, connection);
        connection->delivery.is_unconfirmed = waits;
        if (waits)
            connections[kept++] = connection;
        else
            connection_release(connection, 1);
    }
    list->size = kept * sizeof(struct connection *);
}

/* No event announces that a peer has fallen silent, or that its link has closed. */
static void take_receipts(struct clients *clients)
{
    struct publishing *publishing = &clients->publishing;
    struct pubsub *pubsub = &clients->feeds.pubsub;
    bool checks_peers =
        publishing->unconfirmed.size > 0 &&
        (clients->now_ns >= publishing->check_ns || service_is_stopped(&clients->service));
    if (checks_peers) {
        publishing->check_ns = clients->now_ns + PEER_CHECK_MS * NS_PER_MS;
        follow_peers(clients);
        receipts_expire(&pubsub->receipts, clients->now_ns, clients->tunables.election_ns);
    }
    if (checks_peers || pubsub->has_new_receipts)
        confirm_publishers(clients);
    pubsub->has_new_receipts = false;
}

/* ---- publishing ---- */

/* The log index that a message published now must follow (push/message_order.h). */
static u64 index_to_follow(const struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    if (clients->configuration.feature < FEATURE_EVICTION || liveness == NULL)
        return 0;
    return u64_max(liveness->acknowledged, clients->feeds.pubsub.applied_index);
}

/* The port sleeps through entries that concern no client. That alone must not hold a message. */
static void note_settled(struct feeds *feeds)
{
    u64 applied_index = feeds->pubsub.applied_index; /* its messages are in the queue by now */
    if (!pubsub_has_incoming(&feeds->pubsub))
        feeds->pubsub.order.settled_index = u64_min(applied_index, feeds_notified_through(feeds));
}

static struct published send_message(struct clients *clients, const struct pubsub_message *message)
{
    struct pubsub *pubsub = &clients->feeds.pubsub;
    publishing_follow_peers(clients);
    pubsub->sends_batches |= clients->configuration.feature >= FEATURE_VOLUME;
    const struct census_match match =
        census_match(&clients->feeds.census, &message->channel, message->sharded);
    pubsub->batch_index = u64_max(pubsub->batch_index, index_to_follow(clients));
    if (pubsub->order.settled_index < pubsub->batch_index)
        note_settled(&clients->feeds);
    u32 waiting = pubsub_count_waiting(pubsub, message);
    struct published published = {.batch = pubsub->receipts.batch};
    published.peers = ask_for_receipts(clients, match, waiting > 0);
    published.receivers = pubsub_publish(pubsub, message, waiting > 0) + waiting + match.count;
    return published;
}

u32 publishing_send_now(struct clients *clients, const struct pubsub_message *message)
{
    return send_message(clients, message).receivers;
}

/* Returns true if the reply must wait for `published`. Otherwise writes it to clients->reply. */
static bool publish(struct clients *clients, const struct connection *connection,
                    const struct pubsub_message *message, struct published *published,
                    struct command_outcome *outcome)
{
    enum command_failure why = COMMAND_STOPPING;
    *outcome = (struct command_outcome){0};
    if (replies_refuse_pipeline(&connection->replies, &why) ||
        service_is_stopped(&clients->service)) {
        *outcome = slot_reply_of_failure(&clients->reply, why).outcome;
        return false;
    }
    *published = send_message(clients, message);
    buffer_clear(&clients->reply);
    if (published->peers == 0)
        reply_integer(&(struct reply){&clients->reply, connection->replies.protocol},
                      published->receivers);
    return published->peers != 0;
}

bool publishing_begin(struct call *call, const struct pubsub_message *message)
{
    struct clients *clients = call->clients;
    struct connection *connection = call->connection;
    dispatch_row_ends(clients);
    if (replies_may_publish(&connection->replies) && pubsub_may_publish(&clients->feeds.pubsub)) {
        struct published published;
        if (!publish(clients, connection, message, &published, &call->outcome))
            return true;
        replies_put_published(&connection->replies, published, connection_is_muted(connection));
        note_unconfirmed(clients, connection);
        return false;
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
    list_append(&publishing->throttled, connection);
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
        struct published published;
        struct command_outcome outcome;
        if (publish(clients, connection, &message, &published, &outcome)) {
            replies_await_receipts(&connection->replies, number, published);
            note_unconfirmed(clients, connection);
        } else {
            const struct slot_reply reply = slot_reply_of(&clients->reply, outcome);
            replies_settle(&connection->replies, number, &reply);
        }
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
        if (!connection_is_closed(connection) && publishing_release(clients, connection))
            push_schedule(&clients->feeds.push, connection);
        connection_release(connection, 1);
    }
    if (at > 0)
        buffer_drop_front(list, at);
}

/* ---- receiving ---- */

void publishing_note_applied(struct clients *clients, const struct kv_message *message)
{
    const struct liveness *liveness = clients->options.liveness;
    u64 fresh_ns = liveness != NULL ? liveness->fresh_ns : 0;
    pubsub_queue(&clients->feeds.pubsub, message, message->index <= clients->options.keyspace_from,
                 fresh_ns - u64_min(fresh_ns, OVERTAKING_NS));
}

bool publishing_note_event(struct clients *clients, const struct mailraft_event *event)
{
    if (event->kind != MAILRAFT_EVENT_DISK_FULL)
        return false;
    clients->publishing.disk_is_full = event->now != 0;
    return true;
}

/* With publish-path log, a server that cannot store entries delivers nothing. Its subscribers are
 * disconnected once its state is stale, and SUBSCRIBE then fails until it has caught up. A server
 * that only lags keeps them, because they lose nothing. Lanes move, with either path.
 * UINT64_MAX: this is not to be expected. */
static u64 deaf_from_ns(const struct clients *clients)
{
    if (!clients->publishing.disk_is_full ||
        (clients->options.publish_path != PUBLISH_LOG && clients->feeds.pubsub.lanes.count == 0))
        return UINT64_MAX;
    u64 stale_ns = clients->service.stale_from_ns;
    return stale_ns != clients->publishing.deaf_since_ns ? stale_ns : UINT64_MAX;
}

static void disconnect_deaf_subscribers(struct clients *clients)
{
    u64 deaf_ns = deaf_from_ns(clients);
    if (clients->now_ns < deaf_ns)
        return;
    clients->publishing.deaf_since_ns = deaf_ns;
    lane_subscribers_move_all(&clients->feeds.pubsub.lanes);
    if (clients->options.publish_path == PUBLISH_LOG)
        pubsub_note_gap(&clients->feeds.pubsub, &(struct kv_argument){0}, UINT64_MAX);
}

/* Time until a held message is delivered without its entry; -1: none is held. */
static int held_timeout_ms(const struct clients *clients)
{
    const struct publication *first = message_order_first(&clients->feeds.pubsub.order);
    if (first == NULL)
        return -1;
    return service_is_stopped(&clients->service)
               ? 0
               : poller_timeout_ms(first->held_ns + clients->tunables.election_ns, clients->now_ns);
}

static void receive(struct clients *clients, bool takes_all)
{
    struct pubsub *pubsub = &clients->feeds.pubsub;
    if (!pubsub_has_incoming(pubsub) && held_timeout_ms(clients) != 0)
        return;
    if (!pubsub->sends_batches)
        dispatch_take_members(clients);
    pubsub->sends_batches |= clients->configuration.feature >= FEATURE_VOLUME;
    if (pubsub->lanes.count > 0)
        publishing_follow_peers(clients);
    const struct pubsub_progress progress = {
        .notified_index = feeds_notified_through(&clients->feeds),
        .timeout_ns =
            takes_all || service_is_stopped(&clients->service) ? 0 : clients->tunables.election_ns};
    if (pubsub_receive(pubsub, SENTINEL_HELLO, takes_all, progress))
        clients->sentinel.in_use = true;
}

void publishing_receive(struct clients *clients, bool takes_all)
{
    receive(clients, takes_all);
    if (takes_all)
        return;
    take_receipts(clients);
    disconnect_deaf_subscribers(clients);
    lane_subscribers_report(&clients->feeds.pubsub.lanes, clients->now_ns);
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
    struct liveness *liveness =
        service_is_stopped(&clients->service) ? NULL : clients->options.liveness;
    if (liveness != NULL && liveness->has_waiters != (publishing->waiters_until_ns != 0))
        liveness->has_waiters = publishing->waiters_until_ns != 0;
}

static int own_timeout_ms(struct clients *clients)
{
    u64 until_ns = clients->publishing.waiters_until_ns;
    if (pubsub_has_incoming(&clients->feeds.pubsub))
        return 0;
    if (clients->publishing.throttled.size > 0)
        return CONGESTION_CHECK_MS;
    if (clients->publishing.unconfirmed.size > 0)
        return poller_timeout_ms(clients->publishing.check_ns, clients->now_ns);
    if (held_timeout_ms(clients) >= 0)
        return held_timeout_ms(clients);
    u64 deaf_ns = deaf_from_ns(clients);
    if (deaf_ns != UINT64_MAX)
        return (int)u64_min(WAITERS_LINGER_MS, (u64)poller_timeout_ms(deaf_ns, clients->now_ns));
    return until_ns != 0 && until_ns != UINT64_MAX ? WAITERS_LINGER_MS : -1;
}

int publishing_timeout_ms(struct clients *clients)
{
    int own_ms = own_timeout_ms(clients);
    int lanes_ms = lane_subscribers_timeout_ms(&clients->feeds.pubsub.lanes, clients->now_ns);
    return (unsigned)own_ms < (unsigned)lanes_ms ? own_ms : lanes_ms; /* -1 is the latest */
}

void publishing_deinit(struct clients *clients)
{
    list_deinit(&clients->publishing.throttled);
    list_deinit(&clients->publishing.unconfirmed);
}
