/* lane_subscribers.c - see lane_subscribers.h. */
#include "server/clients/push/lane_subscribers.h"

#include "common/clock.h"
#include "common/sockets.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/kv/acl/kv_users.h"

/* Positions go to idle lanes this often, or so that all lanes together get 10,000 a second. */
constexpr u64 REPORT_NS = 200 * NS_PER_MS;
constexpr u64 REPORT_LANE_NS = 100 * NS_PER_US;

constexpr u64 RECORD_BYTES_MAX = 1024 * 1024 * 1024;   /* its size must fit 32 bits */
constexpr u32 READ_MAX = 64;                           /* messages from the ring at a time */
constexpr u64 REPLAY_STEPS_MAX = 16 * TOPIC_STEPS_MAX; /* of one lane's patterns */

static struct gateway_feed *feed_of(const struct connection *connection)
{
    return &connection->replies.gateway->feed;
}

static u64 position_of(const struct lane_subscribers *lanes, const struct gateway_feed *feed)
{
    return (feed->reported + 1) << POSITION_FLAG_BITS | (feed->has_direct ? POSITION_DIRECT : 0U) |
           (lanes->lacks_link ? POSITION_UNSURE : 0U);
}

static u64 count_of(const struct lane_subscribers *lanes, const struct connection *connection)
{
    return u64_max(feed_of(connection)->count, lanes->through);
}

void lane_subscribers_init(struct lane_subscribers *lanes, struct push *push,
                           const struct subscribers *subscribers)
{
    *lanes = (struct lane_subscribers){.push = push, .subscribers = subscribers};
    message_ring_init(&lanes->ring, MESSAGE_RING_BYTES);
}

void lane_subscribers_deinit(struct lane_subscribers *lanes)
{
    ASSERT(lanes->first == nullptr);
    message_ring_deinit(&lanes->ring);
    buffer_deinit(&lanes->matched);
}

static void end_lane(struct lane_subscribers *lanes, struct connection *connection,
                     enum end_reason why)
{
    connection_end(connection, why);
    push_schedule(lanes->push, connection);
}

/* ---- sending ---- */

/* Sends push->message and the tail, which may both be empty. */
static void send_record(struct lane_subscribers *lanes, struct connection *connection,
                        struct shared_bytes *tail, u64 count)
{
    const struct buffer *head = &lanes->push->message;
    feed_of(connection)->count = feed_of(connection)->reported = count;
    push_queue(lanes->push, connection,
               &(struct push_message){.head = head->data,
                                      .head_size = head->size,
                                      .tail = tail,
                                      .position = position_of(lanes, feed_of(connection))});
}

static void send_position(struct lane_subscribers *lanes, struct connection *connection, u64 count)
{
    buffer_clear(&lanes->push->message);
    send_record(lanes, connection, nullptr, count);
}

static void add_match(struct connection *connection, const struct kv_argument *pattern)
{
    const struct kv_argument match = pattern != nullptr ? *pattern : (struct kv_argument){};
    buffer_append(&feed_of(connection)->matches, &match, sizeof(match));
}

/* Sends one push for each of the lane's matches, all in one record. */
static void send_matches(struct lane_subscribers *lanes, struct connection *connection,
                         const struct kv_message *message, struct shared_bytes *tail)
{
    const struct buffer *matches = &feed_of(connection)->matches;
    const struct kv_argument *patterns = (const void *)matches->data;
    size_t count = matches->size / sizeof(*patterns);
    struct reply reply = {&lanes->push->message, connection->replies.protocol};
    buffer_clear(reply.to);
    for (size_t i = 0; i < count; i++) {
        if (reply.to->size > u64_min(lanes->push->account->output_max, RECORD_BYTES_MAX)) {
            end_lane(lanes, connection, END_SLOW_SUBSCRIBER);
            return;
        }
        bool is_pattern = patterns[i].data != nullptr;
        size_t start = reply.to->size;
        reply_array(&reply, is_pattern ? 4 : 3);
        reply.to->data[start] = reply.protocol >= 3 ? '>' : '*';
        reply_string(&reply, is_pattern ? "pmessage" : message->sharded ? "smessage" : "message");
        if (is_pattern)
            reply_bulk(&reply, patterns[i].data, patterns[i].size);
        if (tail == nullptr || i + 1 < count) {
            reply_bulk(&reply, message->channel.data, message->channel.size);
            reply_bulk(&reply, message->text.data, message->text.size);
        }
    }
    send_record(lanes, connection, tail, message->number);
}

/* ---- a message from the log ---- */

void lane_subscribers_skip(struct lane_subscribers *lanes, u64 number)
{
    if (number <= lanes->through)
        return;
    for (struct connection *at = lanes->first; at != nullptr; at = feed_of(at)->next)
        if (feed_of(at)->count < number)
            end_lane(lanes, at, END_MOVED);
    lanes->through = number;
}

void lane_subscribers_match(struct lane_subscribers *lanes, struct connection *connection,
                            const struct kv_argument *pattern)
{
    if (!feed_of(connection)->is_listed)
        return;
    if (feed_of(connection)->matches.size == 0)
        buffer_append(&lanes->matched, &connection, sizeof(struct connection *));
    add_match(connection, pattern);
}

void lane_subscribers_send(struct lane_subscribers *lanes, const struct kv_message *message,
                           struct shared_bytes *tail)
{
    u64 number = message->number;
    lane_subscribers_skip(lanes, number - 1);
    struct connection **matched = (void *)lanes->matched.data;
    for (size_t i = 0; i < lanes->matched.size / sizeof(struct connection *); i++) {
        if (number > count_of(lanes, matched[i]))
            send_matches(lanes, matched[i], message, tail);
        buffer_clear(&feed_of(matched[i])->matches);
    }
    buffer_clear(&lanes->matched);
    lanes->through = u64_max(lanes->through, number);
}

/* ---- direct messages ---- */

void lane_subscribers_note_direct(struct lane_subscribers *lanes, struct connection *connection)
{
    struct gateway_feed *feed = feed_of(connection);
    if (feed->has_direct || !feed->is_listed)
        return;
    feed->has_direct = true;
    push_queue(lanes->push, connection,
               &(struct push_message){.position = position_of(lanes, feed)});
}

/* The next attachment finds logged messages in a ring. It could overlook direct ones, because
 * logged messages have advanced the position while the loss was unknown. */
void lane_subscribers_note_gap(struct lane_subscribers *lanes, struct connection *connection,
                               u64 lost_ns)
{
    const struct gateway_feed *feed = feed_of(connection);
    if (feed->is_listed && feed->since_ns <= lost_ns)
        end_lane(lanes, connection,
                 message_ring_direct_lost_ns(&lanes->ring) > feed->since_ns ? END_GAP : END_MOVED);
}

/* ---- catching up from the ring ---- */

struct replay {
    struct lane_subscribers *lanes;
    struct connection *connection;
    u64 hidden; /* the lane must not get a message through this number */
    u64 steps_left;
};

struct inquiry {
    struct replay *replay;
    enum ring_question question;
    u64 after;
    enum topic_kind kind;
    bool may;
};

static void ask_about_topic(void *context, const struct kv_argument *name)
{
    struct inquiry *inquiry = context;
    struct replay *replay = inquiry->replay;
    inquiry->may = inquiry->may ||
                   message_ring_may_have(&replay->lanes->ring, inquiry->question, inquiry->after,
                                         inquiry->kind, name, &replay->steps_left);
}

/* Whether there may be such a message for any of the lane's subscriptions. */
static bool may_lack(struct replay *replay, enum ring_question question, u64 after)
{
    struct inquiry inquiry = {.replay = replay, .question = question, .after = after};
    for (; inquiry.kind < TOPIC_KINDS; inquiry.kind++)
        subscriber_each(&replay->connection->listens, inquiry.kind, ask_about_topic, &inquiry);
    return inquiry.may;
}

struct pattern_search {
    struct replay *replay;
    const struct kv_argument *channel;
};

static void match_pattern(void *context, const struct kv_argument *pattern)
{
    const struct pattern_search *search = context;
    u64 *steps_left = &search->replay->steps_left;
    *steps_left -= u64_min(*steps_left, 1); /* an empty channel takes no step */
    if (kv_glob_match(pattern, search->channel, steps_left))
        add_match(search->replay->connection, pattern);
}

/* All lanes of a gateway move at once, and lack the same messages. */
static struct shared_bytes *share_tail(struct push *push, const struct kv_message *message)
{
    if (!push_begin_shared_tail(push, &message->channel, &message->text))
        return nullptr;
    return push_share(push, push->message.data, push->message.size);
}

/* Returns false if the lane lacks the message, and cannot have it. */
static bool replay_message(struct replay *replay, const struct ring_message *kept, u64 number)
{
    struct connection *connection = replay->connection;
    const struct block *block = kept->block;
    const struct kv_message message = {
        .channel = {block->data, kept->channel_size},
        .text = {block->data + kept->channel_size, block->size - kept->channel_size},
        .sharded = kept->sharded,
        .number = number};
    if (subscribers_slots(replay->lanes->subscribers, &connection->listens,
                          message.sharded ? TOPIC_SHARD : TOPIC_CHANNEL,
                          &message.channel) != nullptr)
        add_match(connection, nullptr);
    if (!message.sharded)
        subscriber_each(&connection->listens, TOPIC_PATTERN, match_pattern,
                        &(struct pattern_search){replay, &message.channel});
    struct buffer *matches = &feed_of(connection)->matches;
    bool is_served = replay->steps_left > 0 &&
                     (matches->size == 0 || (kept->is_whole && number > replay->hidden));
    if (is_served && matches->size > 0)
        send_matches(replay->lanes, connection, &message,
                     share_tail(replay->lanes->push, &message));
    buffer_clear(matches);
    return is_served && !end_is_abrupt(connection->replies.ending);
}

/* Brings the lane from this count to the ring's. Returns false if that is not possible. */
static bool catch_up(struct replay *replay, u64 count)
{
    struct message_ring *ring = &replay->lanes->ring;
    u64 end = message_ring_count(ring);
    if (count > end)
        return false;
    if (count < end && !may_lack(replay, RING_LOGGED, count))
        count = end;
    bool is_served = true;
    while (is_served && count < end) {
        struct ring_message messages[READ_MAX];
        u64 before = count;
        u32 read = message_ring_read(ring, &count, messages, READ_MAX);
        is_served = count == before || !may_lack(replay, RING_GONE, before);
        for (u32 i = 0; i < read; i++) {
            is_served = is_served && replay_message(replay, &messages[i], ++count);
            block_release(messages[i].block);
        }
    }
    feed_of(replay->connection)->count = count;
    return is_served;
}

/* ---- one lane ---- */

static void note_user(const struct connection *connection)
{
    struct gateway_feed *feed = feed_of(connection);
    feed->hidden = u64_max(
        feed->hidden, connection->user != nullptr ? connection->user->messages_before : UINT64_MAX);
}

bool lane_subscribers_prepare(struct lane_subscribers *lanes, struct connection *connection)
{
    struct gateway_feed *feed = feed_of(connection);
    if (connection_is_resuming(connection)) {
        note_user(connection); /* a preamble may log in more than once */
        return true;
    }
    struct replay replay = {lanes, connection, 0, REPLAY_STEPS_MAX};
    if (!feed->is_listed) {
        feed->count = message_ring_count(&lanes->ring);
        feed->since_ns = clock_monotonic_ns();
    } else if (!catch_up(&replay, count_of(lanes, connection))) {
        end_lane(lanes, connection, END_MOVED);
        return false;
    }
    if (!feed->is_listed || feed->reported < feed->count)
        send_position(lanes, connection, feed->count);
    return true;
}

static void list(struct lane_subscribers *lanes, struct connection *connection)
{
    struct gateway_feed *feed = feed_of(connection);
    feed->is_listed = true;
    feed->previous = nullptr;
    feed->next = lanes->first;
    if (feed->next != nullptr)
        feed_of(feed->next)->previous = connection;
    lanes->first = connection;
    lanes->count++;
}

static void unlist(struct lane_subscribers *lanes, struct connection *connection)
{
    struct gateway_feed *feed = feed_of(connection);
    *(feed->previous != nullptr ? &feed_of(feed->previous)->next : &lanes->first) = feed->next;
    if (feed->next != nullptr)
        feed_of(feed->next)->previous = feed->previous;
    feed->is_listed = false;
    lanes->count--;
}

void lane_subscribers_update(struct lane_subscribers *lanes, struct connection *connection)
{
    struct gateway_feed *feed = feed_of(connection);
    bool listens = connection_listens(connection);
    if (listens && !feed->is_listed && !connection_is_resuming(connection))
        list(lanes, connection);
    else if (!listens && feed->is_listed)
        unlist(lanes, connection);
    if (!listens)
        buffer_deinit(&feed->matches);
}

bool lane_subscribers_resume(struct lane_subscribers *lanes, struct connection *connection)
{
    struct gateway_feed *feed = feed_of(connection);
    u64 position = connection->replies.gateway->attach.message_position;
    if (!connection_listens(connection) || feed->is_listed)
        return true;
    note_user(connection);
    struct replay replay = {lanes, connection, feed->hidden, REPLAY_STEPS_MAX};
    if (position >> POSITION_FLAG_BITS == 0)
        return false;
    feed->reported = (position >> POSITION_FLAG_BITS) - 1;
    feed->has_direct = (position & POSITION_DIRECT) != 0;
    u64 position_ns = message_ring_uncommitted_ns(&lanes->ring, feed->reported);
    feed->since_ns = (position & POSITION_UNSURE) != 0 ? 0 : position_ns;
    if ((feed->has_direct && position_ns == 0) || may_lack(&replay, RING_DIRECT, feed->since_ns) ||
        !catch_up(&replay, feed->reported))
        return false;
    if (feed->reported < feed->count)
        send_position(lanes, connection, feed->count);
    list(lanes, connection);
    return true;
}

/* ---- each round ---- */

void lane_subscribers_move_all(struct lane_subscribers *lanes)
{
    for (struct connection *at = lanes->first; at != nullptr; at = feed_of(at)->next)
        end_lane(lanes, at, END_MOVED);
}

int lane_subscribers_timeout_ms(const struct lane_subscribers *lanes, u64 now_ns)
{
    if (lanes->first == nullptr || lanes->reported == lanes->through)
        return -1;
    return poller_timeout_ms(lanes->report_ns, now_ns);
}

void lane_subscribers_report(struct lane_subscribers *lanes, u64 now_ns)
{
    if (lane_subscribers_timeout_ms(lanes, now_ns) != 0)
        return;
    for (struct connection *at = lanes->first; at != nullptr; at = feed_of(at)->next)
        if (feed_of(at)->reported < lanes->through)
            send_position(lanes, at, count_of(lanes, at));
    lanes->reported = lanes->through;
    lanes->report_ns = now_ns + u64_max(REPORT_NS, lanes->count * REPORT_LANE_NS);
}
