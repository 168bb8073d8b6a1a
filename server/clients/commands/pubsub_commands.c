/* pubsub_commands.c - SUBSCRIBE and its kin, PUBLISH, PUBSUB, as Redis has them.
 *
 * A message goes to whoever listens at this moment, here and at the other servers, and to nobody
 * later: at most once. Counts cover this server, and in some modes the others (census.h).
 * What a client publishes leaves when all its commands before it are answered: who hears that
 * a key has changed finds it changed, at any server. */
#include "common/memory.h"
#include "common/value.h"
#include "server/clients/commands/commands.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/push/audience.h"
#include "server/clients/push/lane_cookies.h"
#include "server/clients/requests/gateway_feeds.h"
#include "server/clients/requests/publishing.h"
#include "server/clients/requests/suspension.h"

static struct subscribers *own_subscribers(const struct call *call)
{
    return &feeds_pubsub(&call->clients->feeds, call->connection)->subscribers;
}

static u32 topics_of(const struct connection *connection, enum topic_kind kind)
{
    if (kind == TOPIC_SHARD)
        return connection->listens.count[TOPIC_SHARD];
    return connection->listens.count[TOPIC_CHANNEL] + connection->listens.count[TOPIC_PATTERN];
}

/* What a client hears of each topic that it has named: it is told, not answered, since it wants to
 * hear that after CLIENT REPLY OFF, too. `name` NULL: it listened to none. */
static void confirm(struct call *call, enum topic_kind kind, const char *what,
                    const struct kv_argument *name)
{
    struct reply reply = push_begin(&call->clients->feeds.push, call->reply.protocol, 3, what);
    if (name != NULL)
        reply_bulk(&reply, name->data, name->size);
    else
        reply_null(&reply);
    reply_integer(&reply, topics_of(call->connection, kind));
    push_send(&call->clients->feeds.push, call->connection);
}

/* Delivers the logged messages that precede the command. Returns whether it may continue. */
static bool catch_up(struct call *call)
{
    if (connection_is_resuming(call->connection)) /* a barrier ends the preamble */
        return true;
    if (!prerequisite_barrier(call))
        return false;
    publishing_receive(call->clients, true);
    return true;
}

static bool prepare_lane(struct call *call)
{
    return !connection_is_lane(call->connection) ||
           lane_subscribers_prepare(&call->clients->feeds.pubsub.lanes, call->connection);
}

static void set_subscription(struct call *call, enum topic_kind kind,
                             const struct kv_argument *name, bool is_wanted)
{
    struct connection *connection = call->connection;
    bool has_changed =
        is_wanted ? subscribers_add(own_subscribers(call), &connection->listens, kind, name)
                  : subscribers_remove(own_subscribers(call), &connection->listens, kind, name);
    if (has_changed && connection_is_lane(connection))
        lane_cookies_note_topic(connection, kind, name, is_wanted);
}

static void subscribe(struct call *call, enum topic_kind kind, const char *what)
{
    struct connection *connection = call->connection;
    if (publishing_is_logged(call->clients, connection) && !connection->is_sentinel &&
        !catch_up(call))
        return;
    feeds_pubsub(&call->clients->feeds, call->connection)->has_subscribers = true;
    if (!prepare_lane(call)) /* second, so that no message falls between the ring and the queue */
        return;
    keyspace_work(&call->clients->feeds.keyspace);
    for (u32 i = 1; i < call->count; i++) {
        set_subscription(call, kind, &call->arguments[i], true);
        confirm(call, kind, what, &call->arguments[i]);
    }
    if (connection_is_lane(connection))
        lane_cookies_note_subscriptions(&call->clients->feeds, connection);
    if (!connection_is_resuming(connection)) /* before the client can act on the reply */
        census_send_changes(&call->clients->feeds.census);
}

void command_run_subscribe(struct call *call)
{
    subscribe(call, TOPIC_CHANNEL, "subscribe");
}

void command_run_psubscribe(struct call *call)
{
    subscribe(call, TOPIC_PATTERN, "psubscribe");
}

static void unsubscribe_all(struct call *call, enum topic_kind kind, const char *what)
{
    struct subscriber *subscriber = &call->connection->listens;
    struct kv_argument name;
    if (subscriber->count[kind] == 0)
        confirm(call, kind, what, NULL);
    while (subscriber_oldest(subscriber, kind, &name)) {
        u8 *copy = memory_alloc(name.size + 1U); /* the name goes with the last who listens */
        memcpy(copy, name.data, name.size);
        const struct kv_argument told = {copy, name.size};
        set_subscription(call, kind, &told, false);
        confirm(call, kind, what, &told);
        memory_free(copy);
    }
}

static void unsubscribe(struct call *call, enum topic_kind kind, const char *what)
{
    bool is_lane = connection_is_lane(call->connection);
    if (is_lane && connection_listens(call->connection) && !(catch_up(call) && prepare_lane(call)))
        return;
    if (call->count == 1)
        unsubscribe_all(call, kind, what);
    for (u32 i = 1; i < call->count; i++) {
        set_subscription(call, kind, &call->arguments[i], false);
        confirm(call, kind, what, &call->arguments[i]);
    }
    if (is_lane)
        lane_cookies_note_subscriptions(&call->clients->feeds, call->connection);
}

void command_run_unsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_CHANNEL, "unsubscribe");
}

void command_run_punsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_PATTERN, "punsubscribe");
}

void command_run_ssubscribe(struct call *call)
{
    subscribe(call, TOPIC_SHARD, "ssubscribe");
}

void command_run_sunsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_SHARD, "sunsubscribe");
}

/* ---- PUBLISH ---- */

/* Returns false, without a reply, if a lane's message is too large for the log. */
static bool publish_through_log(struct call *call, const struct pubsub_message *message)
{
    struct clients *clients = call->clients;
    bool is_lane = connection_is_lane(call->connection);
    bool sharded = message->sharded;
    const struct kv_command_info *info =
        kv_command_info(sharded ? KV_RAFT_SPUBLISH : KV_RAFT_PUBLISH);
    u8 digits[VALUE_NUMBER_SIZE];
    u32 receivers = audience_count(&clients->feeds.census, &call->arguments[1], sharded);
    const struct kv_argument arguments[] = {
        call->arguments[1], call->arguments[2], {digits, value_format_number(receivers, digits)}};
    if (!dispatch_check_level(clients, "publish-path log", info->level, call->reply.to))
        return true;
    if (!kv_command_check_sizes(&clients->options.limits, info, arguments, 3, call->reply.to)) {
        if (is_lane)
            buffer_clear(call->reply.to);
        return !is_lane;
    }
    if (call_is_refused(call))
        return true;
    struct prepared prepared;
    dispatch_prepare(clients, call->connection, 0, info, arguments, 3, &prepared);
    struct submission submission = {.class = COMMAND_WRITE,
                                    .body = dispatch_encode(clients, &prepared),
                                    .reply_kind = REPLY_SHORT};
    if (is_lane)
        gateway_keep_message(call->connection, message, &submission);
    call_submit(call, submission);
    return true;
}

static void publish(struct call *call, bool sharded)
{
    const struct pubsub_message message = {call->arguments[1], call->arguments[2], sharded};
    if (publishing_is_logged(call->clients, call->connection) &&
        publish_through_log(call, &message))
        return;
    if (!publishing_begin(call, &message)) {
        call_note(call, 0);
        call->submitted = true;
    }
}

void command_run_publish(struct call *call)
{
    publish(call, false);
}

/* An older server would deliver the message to the plain channel of the same name. */
void command_run_spublish(struct call *call)
{
    if (dispatch_check_level(call->clients, "spublish", FEATURE_QUOTAS, call->reply.to))
        publish(call, true);
}

/* ---- CONFIG SET notify-keyspace-events ---- */

const struct kv_argument *config_find_notify(const struct kv_argument *arguments, u32 count)
{
    for (u32 i = 2; i + 1 < count && kv_word_is(&arguments[1], "set"); i += 2)
        if (kv_word_is(&arguments[i], "notify-keyspace-events"))
            return &arguments[i + 1];
    return NULL;
}

bool config_replicate_notify(struct call *call)
{
    const struct clients *clients = call->clients;
    const struct kv_argument *letters = config_find_notify(call->arguments, call->count);
    if (letters == NULL || clients->options.store == NULL || clients->options.admin_only ||
        clients->configuration.feature < FEATURE_VOLUME)
        return true;
    u32 classes = 0;
    for (u32 i = 0; i < letters->size; i++) {
        u32 class = 0;
        (void)keyspace_classes_parse((char[]){(char)letters->data[i], '\0'}, &class);
        classes |= class;
    }
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument number = {digits, value_format_number(classes, digits)};
    return prerequisite_write(call, KV_RAFT_NOTIFY, &number);
}

/* ---- PUBSUB ---- */

struct listing {
    struct reply names;
    const struct kv_argument *pattern; /* NULL: all */
    u64 steps_left;
    size_t count;
};

static void list_channel(void *context, const struct kv_argument *name)
{
    struct listing *listing = context;
    if (listing->pattern != NULL && !kv_glob_match(listing->pattern, name, &listing->steps_left))
        return;
    reply_bulk(&listing->names, name->data, name->size);
    listing->count++;
}

static void list_channels(struct call *call)
{
    if (call->count > 3) {
        char word[64];
        (void)argument_text(&call->arguments[1], word, sizeof(word));
        reply_error(
            &call->reply,
            "ERR unknown subcommand or wrong number of arguments for '%s'. Try PUBSUB HELP.", word);
        return;
    }
    struct buffer names;
    buffer_init(&names);
    struct listing listing = {.names = {&names, call->reply.protocol},
                              .pattern = call->count == 3 ? &call->arguments[2] : NULL,
                              .steps_left = TOPIC_STEPS_MAX};
    enum topic_kind kind =
        kv_word_is(&call->arguments[1], "channels") ? TOPIC_CHANNEL : TOPIC_SHARD;
    subscribers_each_channel(&call->clients->feeds.pubsub.subscribers, kind, list_channel,
                             &listing);
    census_each_remote_only(&call->clients->feeds.census, kind, list_channel, &listing);
    if (listing.steps_left == 0) {
        reply_error(&call->reply, "ERR the pattern is too complex to match");
    } else {
        reply_array(&call->reply, listing.count);
        buffer_append(call->reply.to, names.data, names.size);
    }
    buffer_deinit(&names);
}

static void count_subscribers(struct call *call)
{
    enum topic_kind kind = kv_word_is(&call->arguments[1], "numsub") ? TOPIC_CHANNEL : TOPIC_SHARD;
    reply_array(&call->reply, 2 * ((size_t)call->count - 2));
    for (u32 i = 2; i < call->count; i++) {
        const struct kv_argument *name = &call->arguments[i];
        reply_bulk(&call->reply, name->data, name->size);
        reply_integer(&call->reply, (i64)subscribers_count(own_subscribers(call), kind, name) +
                                        census_count(&call->clients->feeds.census, kind, name));
    }
}

static void count_name(void *context, const struct kv_argument *name)
{
    (void)name;
    ++*(i64 *)context;
}

static void count_patterns(struct call *call)
{
    i64 count = subscribers_topics(own_subscribers(call), TOPIC_PATTERN);
    census_each_remote_only(&call->clients->feeds.census, TOPIC_PATTERN, count_name, &count);
    reply_integer(&call->reply, count);
}

void command_run_pubsub(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"channels", -2, list_channels, "CHANNELS [<pattern>]",
         "Lists the channels with subscribers."},
        {"numpat", 2, count_patterns, "NUMPAT", "Returns the number of subscribed patterns."},
        {"numsub", -2, count_subscribers, "NUMSUB [<channel> ...]",
         "Returns each channel's number of subscribers."},
        {"shardchannels", -2, list_channels, "SHARDCHANNELS [<pattern>]",
         "Lists the shard channels with subscribers."},
        {"shardnumsub", -2, count_subscribers, "SHARDNUMSUB [<channel> ...]",
         "Returns each shard channel's number of subscribers."},
    };
    static const struct container container = {"PUBSUB", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}
