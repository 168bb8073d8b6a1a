/* lane_cookies.c - see lane_cookies.h. */
#include "server/clients/push/lane_cookies.h"

#include "server/clients/connection/gateway_lane.h"

#define NULL_INVALIDATION ">2\r\n$10\r\ninvalidate\r\n_\r\n"

/* ---- subscriptions ---- */

static bool may_be_keyspace(enum topic_kind kind, const struct kv_argument *name)
{
    static const struct kv_argument prefixes[] = {{(const u8 *)"__keyspace@", 11},
                                                  {(const u8 *)"__keyevent@", 11}};
    return kind != TOPIC_SHARD &&
           (topic_may_begin(kind, name, &prefixes[0]) || topic_may_begin(kind, name, &prefixes[1]));
}

void lane_cookies_note_topic(struct connection *connection, enum topic_kind kind,
                             const struct kv_argument *name, bool is_subscribed)
{
    static const struct {
        enum gateway_cookie cookie;
        const char *command;
    } forms[TOPIC_KINDS] = {[TOPIC_CHANNEL] = {COOKIE_CHANNEL, "SUBSCRIBE"},
                            [TOPIC_PATTERN] = {COOKIE_PATTERN, "PSUBSCRIBE"},
                            [TOPIC_SHARD] = {COOKIE_SHARD, "SSUBSCRIBE"}};
    struct gateway_lane *lane = connection->replies.gateway;
    if (may_be_keyspace(kind, name))
        lane->feed.keyspace_topics += is_subscribed ? 1 : -1U;
    if (gateway_lane_is_resuming(lane))
        return;
    struct buffer command = {};
    if (is_subscribed) {
        struct reply words = {&command, 2};
        reply_array(&words, 2);
        reply_string(&words, forms[kind].command);
        reply_bulk(&words, name->data, name->size);
    }
    gateway_lane_set_cookie(lane, forms[kind].cookie, name->data, name->size, command.data,
                            command.size);
    buffer_deinit(&command);
}

bool lane_cookies_hears_keyspace(const struct feeds *feeds, const struct connection *connection)
{
    return connection->replies.gateway->feed.keyspace_topics > 0 &&
           feeds->keyspace.wanted_through == UINT64_MAX;
}

void lane_cookies_note_subscriptions(struct feeds *feeds, struct connection *connection)
{
    lane_subscribers_update(&feeds->pubsub.lanes, connection);
    gateway_lane_set_pin(connection->replies.gateway, PIN_KEYSPACE,
                         lane_cookies_hears_keyspace(feeds, connection));
}

/* ---- tracking ---- */

struct prefix_words {
    struct reply words;
    u32 count;
    bool has_empty;
};

static void put_prefix(void *context, const struct kv_argument *prefix)
{
    struct prefix_words *prefixes = context;
    prefixes->has_empty |= prefix->size == 0;
    if (prefix->size == 0)
        return;
    reply_string(&prefixes->words, "PREFIX");
    reply_bulk(&prefixes->words, prefix->data, prefix->size);
    prefixes->count += 2;
}

/* CLIENT TRACKING ON with the client's options, for `more` words to follow. */
static void begin_command(const struct tracked_client *client, u32 more, struct buffer *to)
{
    static const char *const modes[] = {
        [TRACKING_OPT_IN] = "OPTIN", [TRACKING_OPT_OUT] = "OPTOUT", [TRACKING_BROADCAST] = "BCAST"};
    struct reply words = {to, 2};
    reply_array(&words, 3U + (client->mode != TRACKING_DEFAULT) + client->tracker.skips_own + more);
    reply_string(&words, "CLIENT");
    reply_string(&words, "TRACKING");
    reply_string(&words, "ON");
    if (client->mode != TRACKING_DEFAULT)
        reply_string(&words, modes[client->mode]);
    if (client->tracker.skips_own)
        reply_string(&words, "NOLOOP");
}

/* The empty prefix overlaps all others, so only a command without PREFIX can add it to them. */
static void write_tracking(const struct tracked_client *client, struct buffer *to)
{
    struct buffer words = {};
    struct prefix_words prefixes = {.words = {&words, 2}};
    tracker_each_prefix(&client->tracker, put_prefix, &prefixes);
    begin_command(client, prefixes.count, to);
    if (prefixes.count > 0)
        buffer_append(to, words.data, words.size);
    if (prefixes.count > 0 && prefixes.has_empty)
        begin_command(client, 0, to);
    buffer_deinit(&words);
}

void lane_cookies_note_tracking(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    const struct tracked_client *client = connection->tracked;
    struct buffer commands = {};
    if (client != nullptr)
        write_tracking(client, &commands);
    gateway_lane_set_cookie(lane, COOKIE_TRACKING, nullptr, 0, commands.data, commands.size);
    buffer_deinit(&commands);
    bool gets_pushes =
        client != nullptr && client->target == nullptr && connection->replies.protocol >= 3;
    gateway_lane_set_farewell(lane, NULL_INVALIDATION, gets_pushes ? strlen(NULL_INVALIDATION) : 0);
}
