/* tracking.c - see tracking.h. */
#include "server/clients/push/tracking.h"

#include "common/memory.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/types/kv_sort_arguments.h"

static struct tracked_client *client_of(struct tracker *tracker)
{
    return CONTAINER_OF(tracker, struct tracked_client, tracker);
}

/* ---- the table's operations ---- */

static void report_lost_target(struct tracked_client *client)
{
    struct push *push = client->tracking->push;
    client->is_target_lost = true;
    if (client->connection->replies.protocol < 3)
        return;
    struct reply reply = push_begin(push, 3, 2, "tracking-redir-broken");
    reply_integer(&reply, (i64)client->target->id);
    push_send(push, client->connection);
}

/* RESP2 can carry an invalidation only as a pub/sub message. */
static void invalidate(struct tracker *tracker, const struct buffer *keys, u32 count)
{
    struct tracked_client *client = client_of(tracker);
    struct push *push = client->tracking->push;
    struct connection *to = client->target != NULL ? client->target : client->connection;
    if (client->target != NULL && connection_is_closed(to)) {
        report_lost_target(client);
        return;
    }
    bool is_message = to->replies.protocol < 3;
    if (is_message && (client->target == NULL || !connection_listens(to)))
        return;
    struct reply reply =
        is_message ? push_begin(push, 2, 3, "message") : push_begin(push, 3, 2, "invalidate");
    if (is_message)
        reply_string(&reply, "__redis__:invalidate");
    if (count == 0) {
        reply_null(&reply);
    } else {
        reply_array(&reply, count);
        buffer_append(reply.to, keys->data, keys->size);
    }
    push_send(push, to);
}

static bool wrote(struct tracker *tracker, u64 revision, u64 *slot)
{
    return replies_find_write(&client_of(tracker)->connection->replies, revision, slot);
}

static bool may_read(struct tracker *tracker, const struct kv_argument *key)
{
    const struct kv_user *user = client_of(tracker)->connection->user;
    return user != NULL && kv_user_may_touch(user, KV_SCOPE_READ, key);
}

/* ---- life cycle ---- */

void tracking_init(struct tracking *tracking, struct kv_history *history, struct push *push)
{
    static const struct tracker_ops ops = {invalidate, wrote, may_read};
    *tracking = (struct tracking){.push = push};
    tracking_table_init(&tracking->table, history, &ops);
}

static void schedule_waiting(struct tracking *tracking)
{
    struct connection **waiting = (void *)tracking->waiting.data;
    for (size_t i = 0; i < tracking->waiting.size / sizeof(struct connection *); i++) {
        if (waiting[i]->tracked != NULL) {
            waiting[i]->tracked->is_waiting = false;
            push_schedule(tracking->push, waiting[i]);
        }
        connection_release(waiting[i], 1);
    }
    buffer_clear(&tracking->waiting);
}

void tracking_deinit(struct tracking *tracking)
{
    schedule_waiting(tracking); /* all are closed, so this only releases them */
    buffer_deinit(&tracking->waiting);
    tracking_table_deinit(&tracking->table);
}

/* The table's own memory has a separate limit. */
static void note_memory(const struct tracked_client *client)
{
    const struct tracker *tracker = &client->tracker;
    client->connection->holdings.tracking = sizeof(*client) + client->keys.capacity +
                                            tracker->reads.capacity + tracker->prefixes.memory;
}

void tracking_pin_lane(const struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    const struct tracked_client *client = connection->tracked;
    gateway_lane_set_pin(lane, PIN_REDIRECT,
                         lane->feed.redirects > 0 || (client != NULL && client->target != NULL));
}

static void count_redirect(struct push *push, struct connection *target, bool begins)
{
    if (target == NULL || !connection_is_lane(target))
        return;
    struct gateway_lane *lane = target->replies.gateway;
    u8 pins = lane->pins;
    lane->feed.redirects += begins ? 1 : -1U;
    tracking_pin_lane(target);
    if (lane->pins == pins || lane->step != GATEWAY_BETWEEN || connection_has_ended(target))
        return; /* a command in progress brings its own mark */
    connection_repeat_mark(target);
    push_schedule(push, target);
}

static void set_target(struct tracked_client *client, struct connection *target)
{
    count_redirect(client->tracking->push, target, true);
    count_redirect(client->tracking->push, client->target, false);
    if (target != NULL)
        connection_hold(target, 1);
    if (client->target != NULL)
        connection_release(client->target, 1);
    client->target = target;
    client->is_target_lost = false;
    if (connection_is_lane(client->connection))
        tracking_pin_lane(client->connection);
}

void tracking_enable(struct tracking *tracking, struct connection *connection,
                     enum tracking_mode mode, bool skips_own, struct connection *target)
{
    struct tracked_client *client = connection->tracked;
    if (client == NULL) {
        client = memory_alloc_zero(1, sizeof(*client));
        client->tracking = tracking;
        client->connection = connection;
        client->tracker.is_broadcast = mode == TRACKING_BROADCAST;
        tracking_table_add(&tracking->table, &client->tracker);
        connection->tracked = client;
        replies_set_tracked(&connection->replies, true);
    }
    client->mode = mode;
    client->tracker.skips_own = skips_own;
    set_target(client, target);
    note_memory(client);
}

void tracking_add_prefix(struct connection *connection, const struct kv_argument *prefix)
{
    struct tracked_client *client = connection->tracked;
    tracking_table_add_prefix(&client->tracking->table, &client->tracker, prefix);
    client->prefix_bytes += prefix->size;
    note_memory(client);
}

void tracking_disable(struct connection *connection)
{
    struct tracked_client *client = connection->tracked;
    if (client == NULL)
        return;
    connection->tracked = NULL;
    replies_set_tracked(&connection->replies, false);
    connection->holdings.tracking = 0;
    tracking_table_remove(&client->tracking->table, &client->tracker);
    set_target(client, NULL);
    buffer_deinit(&client->keys);
    memory_free(client);
}

/* ---- commands ---- */

/* As in Redis, CLIENT CACHING skips other CLIENT commands and covers a whole transaction. */
void tracking_begin_command(struct connection *connection, const struct kv_argument *name)
{
    struct tracked_client *client = connection->tracked;
    if (client->command == connection->commands)
        return;
    client->command = connection->commands;
    if (connection->transaction == NULL) {
        client->caching &= client->keeps_caching;
        client->expects_report = false;
        buffer_deinit(&client->keys);
    }
    client->keeps_caching = kv_word_is(name, "client");
}

static bool is_cacheable(const struct tracked_client *client, const struct kv_command_info *info)
{
    if ((client->mode == TRACKING_OPT_IN && !client->caching) ||
        (client->mode == TRACKING_OPT_OUT && client->caching))
        return false;
    return info->writes ? (info->flags & KV_SCRIPTING) != 0 : info->command != KV_WATCH;
}

bool tracking_note_keys(const struct connection *connection, const struct kv_command_info *info,
                        const struct kv_argument *arguments, u32 count)
{
    struct tracked_client *client = connection->tracked;
    if (!is_cacheable(client, info))
        return false;
    for (u32 i = 0; i < count; i++) {
        if (!kv_command_is_key(info, arguments, count, i))
            continue;
        u8 size[sizeof(u32)];
        store_u32(size, arguments[i].size);
        buffer_append(&client->keys, size, sizeof(size));
        buffer_append(&client->keys, arguments[i].data, arguments[i].size);
    }
    note_memory(client);
    bool reads_more = ((info->flags & KV_SCRIPTING) != 0 && info->command != KV_SCRIPT) ||
                      kv_sort_first_pattern(info->command, arguments, count) != NULL;
    client->expects_report |= reads_more;
    return reads_more;
}

void tracking_note_unknown_keys(const struct connection *connection)
{
    connection->tracked->has_unknown_keys = true;
}

void tracking_invalidate_all(const struct connection *connection)
{
    invalidate(&connection->tracked->tracker, NULL, 0);
}

/* A reply with a continuation passes through the port, which calls tracking_take_report. */
const struct continuation *tracking_continuation(const struct connection *connection)
{
    static const struct continuation relay = {.resume = completion_relay, .relays = true};
    return connection->tracked != NULL && connection->tracked->expects_report ? &relay : NULL;
}

void tracking_take_report(const struct connection *connection, u64 slot, struct slot_reply *reply)
{
    struct tracked_client *client = connection->tracked;
    struct kv_read_report report;
    if (!kv_reads_parse(reply->value, reply->size, &report))
        return;
    reply->value = report.reply.data;
    reply->size = report.reply.size;
    if (client == NULL)
        return;
    tracking_table_read_reported(&client->tracking->table, &client->tracker, &report, slot);
    note_memory(client);
}

void tracking_submit(struct connection *connection, struct command *command)
{
    struct tracked_client *client = connection->tracked;
    struct tracking_table *table = &client->tracking->table;
    /* A stale server may not apply the write soon, and its clients have nothing cached. */
    if (command->class == COMMAND_WRITE && !command->logged_read && !table->is_stale)
        command->by_own_log = true;
    if (connection->transaction != NULL && command->class != COMMAND_WRITE &&
        !kv_transaction_is(command->body.data, command->body.size))
        return; /* the keys are for EXEC */
    for (size_t at = 0; at < client->keys.size;) {
        const u8 *entry = client->keys.data + at;
        const struct kv_argument key = {entry + sizeof(u32), load_u32(entry)};
        tracking_table_read(table, &client->tracker, &key, command->slot);
        at += sizeof(u32) + key.size;
    }
    if (client->has_unknown_keys)
        tracking_table_read_unknown(&client->tracker, command->slot);
    client->has_unknown_keys = false;
    buffer_deinit(&client->keys);
    note_memory(client);
}

/* Replies are released one by one, because the invalidations of earlier reads precede each. */
static void settle(struct connection *connection)
{
    struct tracked_client *client = connection->tracked;
    struct tracking *tracking = client->tracking;
    u64 revision = 0;
    for (;;) {
        tracking_table_settle(&tracking->table, &client->tracker,
                              replies_first_slot(&connection->replies, &revision));
        if (revision == 0 || (revision > tracking->table.through && !tracking->table.is_stale))
            break;
        replies_release_first(&connection->replies);
    }
    note_memory(client);
    if (revision == 0 || client->is_waiting)
        return;
    client->is_waiting = true;
    connection_hold(connection, 1);
    buffer_append(&tracking->waiting, &connection, sizeof(struct connection *));
}

/* A flush can release a -CLUSTERDOWN, and with it the replies that follow. */
enum connection_sent tracking_flush(struct connection *connection)
{
    for (;;) {
        settle(connection);
        u64 revision = 0;
        enum connection_sent sent = connection_send(connection);
        if (sent == SENT_LAST || replies_first_slot(&connection->replies, &revision) ==
                                     connection->tracked->tracker.settled)
            return sent;
    }
}

void tracking_work(struct tracking *tracking, u64 now_ns, u64 stale_from_ns)
{
    /* Connections are served in this order, so a redirected invalidation precedes the reply. */
    tracking_table_work(&tracking->table, now_ns, stale_from_ns);
    schedule_waiting(tracking);
}
