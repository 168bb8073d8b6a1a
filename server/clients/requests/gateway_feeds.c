/* gateway_feeds.c - see gateway_feeds.h. */
#include "server/clients/requests/gateway_feeds.h"

#include "common/memory.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/push/lane_cookies.h"
#include "server/clients/requests/publishing.h"

constexpr u64 TICK_NS = 2 * NS_PER_S;
/* After a loss, as at a start, no subscriber can move here until a message is logged. */
constexpr u64 TICK_AFTER_LOSS_NS = 250 * NS_PER_MS;

/* ---- publishing ---- */

static size_t size_of(const struct gateway_message *message)
{
    return sizeof(*message) + message->channel_size + message->text_size;
}

/* Replies come almost in order, so the search is short. */
static struct gateway_message *take_message(struct gateway_feed *feed, u32 serial)
{
    struct gateway_message *previous = nullptr;
    struct gateway_message *message = feed->first_message;
    for (; message->serial != serial; message = message->next)
        previous = message;
    *(previous != nullptr ? &previous->next : &feed->first_message) = message->next;
    if (feed->last_message == message)
        feed->last_message = previous;
    feed->message_bytes -= size_of(message);
    return message;
}

static bool log_is_full(struct command_outcome outcome)
{
    return outcome.failed &&
           (outcome.why == COMMAND_NO_SPACE || outcome.why == COMMAND_OVER_QUOTA ||
            outcome.why == COMMAND_TOO_LARGE);
}

static void finish_publish(struct completion *completion)
{
    struct gateway_message *kept =
        take_message(&completion->connection->replies.gateway->feed, completion->argument);
    const struct pubsub_message message = {{kept->data, kept->channel_size},
                                           {kept->data + kept->channel_size, kept->text_size},
                                           kept->sharded};
    if (log_is_full(completion->result.outcome))
        reply_integer(&completion->reply, publishing_send_now(completion->clients, &message));
    else
        completion_relay(completion);
    memory_free(kept);
    connection_note_input(completion->connection);
}

void gateway_keep_message(struct connection *connection, const struct pubsub_message *message,
                          struct submission *submission)
{
    static const struct continuation then = {.resume = finish_publish, .relays = true};
    struct gateway_feed *feed = &connection->replies.gateway->feed;
    struct gateway_message *kept =
        memory_alloc(sizeof(*kept) + message->channel.size + message->text.size);
    *kept = (struct gateway_message){.serial = feed->next_serial++,
                                     .channel_size = message->channel.size,
                                     .text_size = message->text.size,
                                     .sharded = message->sharded};
    memcpy(kept->data, message->channel.data, message->channel.size);
    memcpy(kept->data + kept->channel_size, message->text.data, message->text.size);
    *(feed->last_message != nullptr ? &feed->last_message->next : &feed->first_message) = kept;
    feed->last_message = kept;
    feed->message_bytes += size_of(kept);
    submission->then = &then;
    submission->argument = kept->serial;
}

/* ---- positions after direct messages ---- */

/* No pattern matches a shard channel. */
static void submit_tick(struct clients *clients)
{
    static const char channel[] = "__mailraft__:position";
    const struct kv_argument arguments[] = {{(const u8 *)channel, sizeof(channel) - 1},
                                            {(const u8 *)"", 0}};
    u8 *to = nullptr;
    struct span body = submit_write_body(clients, (u32)kv_command_size(arguments, 2), &to);
    kv_command_encode(&clients->options.limits, KV_RAFT_SPUBLISH, arguments, 2, to);
    submit_without_reply(clients, COMMAND_WRITE, body);
}

int gateway_feeds_timeout_ms(struct clients *clients)
{
    u64 tick_ns = clients->publishing.tick_ns;
    return tick_ns != 0 ? poller_timeout_ms(tick_ns, clients->now_ns) : -1;
}

void gateway_feeds_work(struct clients *clients)
{
    struct lane_subscribers *lanes = &clients->feeds.pubsub.lanes;
    u64 *tick_ns = &clients->publishing.tick_ns;
    if (clients->now_ns < *tick_ns)
        return;
    enum ring_doubt doubt =
        clients->gateway_link_count > 0 && !service_is_stopped(&clients->service)
            ? message_ring_doubt(&lanes->ring)
            : DOUBT_NONE;
    bool is_wanted = doubt == DOUBT_ALL || (doubt == DOUBT_CHANNELS && lanes->count > 0);
    if (is_wanted && *tick_ns != 0 && !service_is_stalled(&clients->service))
        submit_tick(clients);
    *tick_ns =
        is_wanted ? clients->now_ns + (doubt == DOUBT_ALL ? TICK_AFTER_LOSS_NS : TICK_NS) : 0;
}

/* ---- resuming ---- */

bool gateway_resume_feeds(struct clients *clients, struct connection *connection)
{
    struct feeds *feeds = &clients->feeds;
    pubsub_flush(&feeds->pubsub); /* so that the ring knows this round's direct messages */
    publishing_follow_peers(clients);
    /* Notifications may have been enabled after the lane's last mark, which then has no pin. */
    return !lane_cookies_hears_keyspace(feeds, connection) &&
           lane_subscribers_resume(&feeds->pubsub.lanes, connection);
}
