/* pushes.c - checks messages, keyspace events and invalidations. */
#include "tools/raftsim/port/gateway_host.h"
#include "tools/raftsim/port/write_order.h"

enum { MESSAGE_OVERHEAD = 96 /* bytes around a message's text, at most */ };

static const char in_order[] = "port: messages arrive once, in order";
static const char invalidated[] = "port: no missed invalidation";

static bool has_received(const struct actor *actor, u32 id)
{
    return id < actor->received_capacity && actor->received[id] != 0;
}

/* The request whose reply tells whether the message was published. */
static const struct request *deciding(const struct request *request)
{
    return request->exec != NULL ? request->exec : request;
}

/* ---- messages ---- */

/* A direct message must not arrive after one that was sent after its reply. That holds once the
 * publisher's server can know of the subscription. */
static void check_order_across_publishers(struct actor *actor, const struct request *request)
{
    const struct request *newest = actor->newest_direct;
    if (newest == NULL || request->created_ns > newest->created_ns)
        actor->newest_direct = request;
    if (newest == NULL || !request->has_succeeded || request->is_muted ||
        request->settled_ns >= newest->created_ns)
        return;
    if (actor_is_covered(actor) && request->actor->has_all_features &&
        actor_is_covered(request->actor) &&
        request->created_ns > actor->subscribed_ns + actor_patience_ns(actor) / 2)
        actor_fail(actor, request, in_order,
                   "a message arrived after one that was published after its reply");
}

static void check_message_order(struct actor *actor, struct request *request)
{
    if (request->index != 0) {
        if (request->index < actor->last_event_index)
            actor_fail(actor, request, in_order, "a message arrived after one of a later entry");
        actor->last_event_index = request->index;
        write_order_take_logged(actor, request);
        return;
    }
    u32 publisher = request->actor->client.socket.number;
    actor->last_message =
        sim_grow(actor->last_message, &actor->last_message_capacity, publisher, sizeof(u32));
    if (request->id < actor->last_message[publisher])
        actor_fail(actor, request, in_order, "a message arrived after its publisher's next one");
    actor->last_message[publisher] = request->id;
    check_order_across_publishers(actor, request);
    write_order_take_direct(actor, request);
    if (request->guard != NULL && request->guard->index == 0)
        request->guard->is_overtaken = true;
}

static void take_message(struct actor *actor, const struct resp_value *channel,
                         const struct resp_value *text)
{
    bool is_event = resp_begins(channel, "__keyspace@0__:");
    const struct resp_value *marked = is_event ? channel : text;
    struct request *request = request_find(actor->workload, marked->text, marked->size);
    u8 topic = is_event                      ? TOPIC_EVENTS
               : resp_is(channel, "c-large") ? TOPIC_LARGE
               : resp_is(channel, "rare")    ? TOPIC_RARE
                                             : TOPIC_SMALL;
    bool is_right =
        request != NULL && request->topic == topic && (actor->topics & topic) != 0 &&
        (is_event ? resp_is(text, "set") && request->index != 0 : request_has_value(request, text));
    if (!is_right || !actor->is_subscribed) {
        actor_fail(actor, request, "port: only published messages arrive",
                   "a message on %.*s was not published, or not subscribed to", (int)channel->size,
                   (const char *)channel->text);
        return;
    }
    bool is_repeated = has_received(actor, request->id);
    if (is_repeated && !actor_has_gateway(request->actor))
        actor_fail(actor, request, in_order, "a message arrived twice");
    actor->received = sim_grow(actor->received, &actor->received_capacity, request->id, 1);
    actor->received[request->id] = 1;
    request->is_delivered = true;
    request_check_ban(request);
    if (actor->workload->gateway != NULL)
        gateway_checks_message(actor, request, is_repeated);
    if (!is_repeated)
        check_message_order(actor, request);
}

bool pushes_is_missing(const struct actor *actor, const struct request *request)
{
    return (request->topic & actor->topics) != 0 && !has_received(actor, request->id);
}

u64 pushes_backlog(const struct actor *actor)
{
    const struct workload *workload = actor->workload;
    u64 bytes = 0;
    for (u32 id = 1; actor->topics != 0 && id <= workload->request_count; id++) {
        const struct request *request = workload->requests[id];
        u64 settled_ns = deciding(request)->settled_ns;
        if (pushes_is_missing(actor, request) &&
            (settled_ns == 0 || settled_ns + actor_patience_ns(actor) >= actor->opened_ns))
            bytes += (request->topic == TOPIC_EVENTS ? 0 : request->size) + (u64)MESSAGE_OVERHEAD;
    }
    return bytes;
}

static void check_messages(struct actor *actor, u64 due_ns)
{
    const struct workload *workload = actor->workload;
    for (; actor->checked_id < workload->request_count; actor->checked_id++) {
        const struct request *request = workload->requests[actor->checked_id + 1];
        const struct request *sender = deciding(request);
        if (!pushes_is_missing(actor, request))
            continue;
        if (sender->settled_ns == 0 || sender->settled_ns > due_ns)
            return;
        if (sender->has_succeeded && !sender->is_aborted)
            actor_fail(actor, request, "port: no missed message",
                       "a subscriber lacks a message that was acknowledged %" PRIu64 " ms ago",
                       (actor_now_ns(actor) - sender->settled_ns) / NS_PER_MS);
    }
}

void pushes_check_limit(const struct actor *actor)
{
    const struct workload *workload = actor->workload;
    u64 due_ns = actor_now_ns(actor) - actor_patience_ns(actor) / 2;
    u64 bytes = 0;
    u64 largest = 0;
    for (u32 id = actor->checked_id + 1; id <= workload->request_count; id++) {
        const struct request *request = workload->requests[id];
        if (request->kind == REQUEST_PUBLISH && request->exec == NULL && request->has_succeeded &&
            request->settled_ns < due_ns && pushes_is_missing(actor, request)) {
            bytes += request->size;
            largest = u64_max(largest, request->size);
        }
    }
    if (bytes > workload->ports->values.clients.output_bytes_max + 2 * largest +
                    actor->client.socket.out.capacity)
        actor_fail(actor, NULL, "port: stalled clients are closed",
                   "a subscriber has left %" PRIu64 " bytes of messages unread", bytes);
}

/* ---- invalidations ---- */

static void take_invalidation(struct actor *actor, struct resp_cursor keys)
{
    struct resp_value head = resp_next(&keys);
    if (!actor->tracks)
        actor_fail(actor, NULL, "port: only published messages arrive",
                   "a client without tracking got an invalidation");
    if (head.is_null)
        memset(actor->cache, 0, sizeof(actor->cache));
    for (struct resp_value key; (key = resp_next(&keys)).type != 0;) {
        if (key.size == 2 && key.text[0] == 'r' && (u32)(key.text[1] - '0') < REGISTERS)
            actor->cache[key.text[1] - '0'].is_valid = false;
    }
}

static void check_cache(const struct actor *actor, u8 key, u64 index, const char *when)
{
    for (u8 each = 0; each < (u8)REGISTERS; each++) {
        const struct cached *cached = &actor->cache[each];
        if (!cached->is_valid || (key != REGISTERS && key != each))
            continue;
        u64 replaced = witness_replaced_index(actor->workload, each, cached->write);
        if (replaced != 0 && replaced <= index)
            actor_fail(actor, NULL, invalidated,
                       "r%u changed at index %" PRIu64 ", and no invalidation came before %s", each,
                       replaced, when);
    }
}

void pushes_check_cache(const struct actor *actor, u8 key, u64 index, const char *when)
{
    if (actor_is_covered(actor) && actor->has_all_features)
        check_cache(actor, key, index, when);
}

void pushes_check_settled(const struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    const struct sim_port *port = socket->port;
    /* An invalidation may follow the replies that are still owed. */
    if (!actor->tracks || actor->pending != NULL || socket->out.read < socket->out.written ||
        socket->out.is_ended || actor->is_ending)
        return;
    for (u8 key = 0; key < (u8)REGISTERS; key++) {
        if (actor->cache[key].since_ns + NS_PER_MS * 20 < actor_now_ns(actor))
            check_cache(actor, key, port->settled_index, "its server had long applied that");
    }
}

static void check_invalidations(const struct actor *actor, u64 due_ns)
{
    for (u8 key = 0; key < (u8)REGISTERS; key++) {
        const struct request *write = actor->workload->registers[0][key].current;
        while (write != NULL && write->applied_ns > due_ns)
            write = write->result;
        if (write != NULL && actor->cache[key].since_ns <= due_ns && actor->has_all_features)
            check_cache(actor, key, write->index, "the deadline");
    }
}

/* ---- both ---- */

void pushes_take(struct actor *actor, struct resp_cursor push)
{
    struct resp_value head = resp_next(&push);
    struct resp_value kind = resp_next(&push);
    if (head.type != (actor->protocol == 3 ? '>' : '*'))
        actor_fail(actor, NULL, "port: one reply per command", "a push has the wrong protocol");
    if (resp_is(&kind, "invalidate")) {
        take_invalidation(actor, push);
        return;
    }
    if (resp_is(&kind, "pmessage"))
        (void)resp_next(&push);
    struct resp_value channel = resp_next(&push);
    struct resp_value text = resp_next(&push);
    take_message(actor, &channel, &text);
}

void pushes_check_due(struct actor *actor)
{
    u64 now_ns = actor_now_ns(actor);
    u64 healthy_ns = sim_port_healthy_since_ns(actor->client.socket.port);
    bool has_resumed = actor_has_gateway(actor) && healthy_ns != TIME_NEVER &&
                       now_ns > healthy_ns + DEADLINES_RECOVERY_NS / 2;
    if (now_ns < actor->lagged_ns + actor_patience_ns(actor) ||
        !(actor_is_covered(actor) || has_resumed))
        return;
    if (actor_has_gateway(actor)) {
        gateway_checks_messages_due(actor, now_ns - actor_patience_ns(actor));
        gateway_directs_check(actor, now_ns - actor_patience_ns(actor) / 2);
    }
    if (actor->is_subscribed && actor_is_covered(actor))
        check_messages(actor, now_ns - actor_patience_ns(actor));
    if (actor->tracks)
        check_invalidations(actor, now_ns - actor_patience_ns(actor) / 2);
}
