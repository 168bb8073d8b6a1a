/* check_lane_subscribers.c - what a lane is sent of the log's messages, also after a move. The test
 * plays the server thread, the commands and the gateway. */
#include "server/clients/push/lane_subscribers.h"

#include "server/clients/connection/gateway_lane.h"
#include "server/clients/push/pubsub.h"
#include "server/kv/acl/kv_users.h"
#include "test/unit/support/unit.h"

static struct account account;
static struct push push;
static struct pubsub pubsub;
static struct publications incoming;
static struct kv_messages state; /* of the store */
static struct kv_user user;
static u64 now_ns;

static struct kv_argument word(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static bool always(struct clients *)
{
    return true;
}

static void wake(void *)
{
}

static void observe(void *, const struct publication *publication)
{
    pubsub_observe(&pubsub, publication);
}

static void begin(u64 ring_bytes)
{
    account = (struct account){.output_max = 1024 * 1024, .memory_max = 1024 * 1024 * 1024};
    push = (struct push){.account = &account};
    pubsub = (struct pubsub){.push = &push,
                             .may_deliver = always,
                             .may_receive = always,
                             .incoming = &incoming,
                             .has_subscribers = true};
    user = (struct kv_user){};
    now_ns = NS_PER_S;
    publications_init(&incoming, 1024 * 1024);
    publications_observe(&incoming, observe);
    publications_serve(&incoming, wake, nullptr, nullptr);
    subscribers_init(&pubsub.subscribers);
    lane_subscribers_init(&pubsub.lanes, &push, &pubsub.subscribers);
    pubsub.lanes.ring.bytes_max = ring_bytes;
}

static void end(void)
{
    lane_subscribers_deinit(&pubsub.lanes);
    subscribers_deinit(&pubsub.subscribers);
    publications_deinit(&incoming);
    kv_channels_deinit(&state.channels);
    state.count = 0;
    push_deinit(&push);
}

/* An entry publishes the message, and this server does not see it. */
static struct kv_message commit(const char *channel, const char *text)
{
    const struct kv_message message = {
        .channel = word(channel), .text = word(text), .index = 7, .number = ++state.count};
    kv_channels_note(&state.channels, &message.channel, false, message.number);
    return message;
}

static void apply(const char *channel, const char *text)
{
    const struct kv_message message = commit(channel, text);
    pubsub_queue(&pubsub, &message, false, now_ns);
}

static void deliver(void)
{
    (void)pubsub_receive(&pubsub, "hello", true, (struct pubsub_progress){});
}

/* A name with a star is a pattern. */
static void subscribe(struct connection *lane, const char *text)
{
    const struct kv_argument name = word(text);
    ck_assert(lane_subscribers_prepare(&pubsub.lanes, lane));
    ck_assert(subscribers_add(&pubsub.subscribers, &lane->listens,
                              strchr(text, '*') != nullptr ? TOPIC_PATTERN : TOPIC_CHANNEL, &name));
    lane_subscribers_update(&pubsub.lanes, lane);
}

static u64 position_at(u64 count)
{
    return (count + 1) << POSITION_FLAG_BITS;
}

static struct connection *attach(bool has_moved, u64 position)
{
    struct connection *lane = connection_create(-1, 1, 1, &account);
    lane->replies.gateway = gateway_lane_create(&(struct gateway_attach){
        .lane = 1, .epoch = 1, .preamble_size = has_moved, .message_position = position});
    lane->user = &user;
    return lane;
}

static void detach(struct connection *lane)
{
    subscribers_remove_all(&pubsub.subscribers, &lane->listens);
    lane_subscribers_update(&pubsub.lanes, lane);
    while (push.scheduled != nullptr)
        connection_release(push_take(&push), 1);
    connection_end(lane, END_EXIT);
    replies_close(&lane->replies);
    connection_release(lane, 1);
}

/* The records, such as "3:message,a,x 4:" for a message at count 3, and then a position.
 * "?" and "!" after the count are POSITION_UNSURE and POSITION_DIRECT. "-" replaces the count of a
 * direct message. */
static void expect(struct connection *lane, const char *expected)
{
    struct buffer bytes = {};
    struct buffer text = {};
    for (size_t size = 0; lane->replies.output.size > 0; output_drop(&lane->replies.output, size)) {
        const u8 *piece = output_peek(&lane->replies.output, &size);
        buffer_append(&bytes, piece, size);
    }
    for (size_t at = 0; at < bytes.size;) {
        size_t record_end = at + GATEWAY_RECORD_HEAD_SIZE + load_u32(bytes.data + at + 1);
        buffer_append_format(&text, "%s", at > 0 ? " " : "");
        if (bytes.data[at] == GATEWAY_MESSAGE) {
            u64 position = load_u64(bytes.data + at + GATEWAY_RECORD_HEAD_SIZE);
            buffer_append_format(&text, "%u%s%s:", (u32)(position >> POSITION_FLAG_BITS) - 1,
                                 (position & POSITION_UNSURE) != 0 ? "?" : "",
                                 (position & POSITION_DIRECT) != 0 ? "!" : "");
            at += sizeof(u64);
        } else {
            ck_assert_uint_eq(bytes.data[at], GATEWAY_PUSH);
            buffer_append(&text, "-:", 2);
        }
        const char *separator = "";
        for (at += GATEWAY_RECORD_HEAD_SIZE; at < record_end;) {
            const char *line = (const char *)bytes.data + at;
            int size = (int)((const char *)memchr(line, '\r', record_end - at) - line);
            if (line[0] != '*' && line[0] != '$') {
                buffer_append_format(&text, "%s%.*s", separator, size < 9 ? size : 9, line);
                separator = ",";
            }
            at += (size_t)size + 2;
        }
    }
    buffer_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.data, expected);
    buffer_deinit(&bytes);
    buffer_deinit(&text);
}

/* A lane with this position moves here. `expected` is nullptr if it must be refused. */
static void expect_move_from(u64 position, const char *topic, const char *expected)
{
    struct connection *lane = attach(true, position);
    subscribe(lane, topic);
    ck_assert_int_eq(lane_subscribers_resume(&pubsub.lanes, lane), expected != nullptr);
    if (expected != nullptr)
        expect(lane, expected);
    detach(lane);
}

static void expect_move(u64 count, const char *topic, const char *expected)
{
    expect_move_from(position_at(count), topic, expected);
}

/* A peer's stream shows that its messages until this time were lost. */
static void lose_direct(u64 lost_ns)
{
    struct publication *gap = publication_create_gap(lost_ns);
    gap->from = 2;
    publications_put(&incoming, gap);
}

START_TEST(subscribe__takes_effect_at_the_position_that_it_sends)
{
    begin(MESSAGE_RING_BYTES);
    struct connection *lane = attach(false, 0);
    apply("a", "early");
    subscribe(lane, "a");
    apply("a", "x");
    apply("b", "early");
    subscribe(lane, "b");
    apply("b", "y");
    deliver();
    expect(lane, "1: 2:message,a,x 3: 4:message,b,y");
    detach(lane);
    end();
}
END_TEST

START_TEST(send__all_matches_share_one_record)
{
    static char large[2 * PUSH_SHARED_MIN];
    memset(large, 'z', sizeof(large) - 1);
    begin(MESSAGE_RING_BYTES);
    struct connection *lane = attach(false, 0);
    subscribe(lane, "a*");
    subscribe(lane, "ab");
    apply("ab", "x");
    apply("ab", large);
    deliver();
    expect(lane, "0: 1:message,ab,x,pmessage,a*,ab,x "
                 "2:message,ab,zzzzzzzzz,pmessage,a*,ab,zzzzzzzzz");
    detach(lane);
    end();
}
END_TEST

START_TEST(resume__sends_each_missed_message_once)
{
    begin(MESSAGE_RING_BYTES);
    apply("a", "seen");
    apply("a", "x");
    struct connection *lane = attach(true, position_at(1));
    subscribe(lane, "a");
    deliver();
    expect(lane, "");
    apply("a", "y");
    apply("b", "other");
    ck_assert(lane_subscribers_resume(&pubsub.lanes, lane));
    lane->replies.gateway->resume = RESUME_DONE;
    apply("a", "z");
    deliver();
    expect(lane, "2:message,a,x 3:message,a,y 4: 5:message,a,z");
    detach(lane);
    expect_move(3, "b*", "4:pmessage,b*,b,other 5:");
    expect_move(6, "a", nullptr);
    expect_move(UINT64_MAX, "a", nullptr); /* no position */
    end();
}
END_TEST

START_TEST(resume__lanes_share_a_large_message)
{
    static char text[200'000];
    struct connection *lanes[8];
    memset(text, 'x', sizeof(text) - 1);
    begin(MESSAGE_RING_BYTES);
    apply("a", text);
    for (size_t i = 0; i < ARRAY_LENGTH(lanes); i++) {
        lanes[i] = attach(true, position_at(0));
        subscribe(lanes[i], "a");
        ck_assert(lane_subscribers_resume(&pubsub.lanes, lanes[i]));
    }
    ck_assert_uint_lt(account_memory(&account), 2 * sizeof(text));
    for (size_t i = 0; i < ARRAY_LENGTH(lanes); i++) {
        expect(lanes[i], "1:message,a,xxxxxxxxx");
        detach(lanes[i]);
    }
    end();
}
END_TEST

START_TEST(resume__below_the_floor_only_if_nothing_is_lacking)
{
    static char large[600];
    memset(large, 'z', sizeof(large) - 1);
    begin(1000);
    apply("old", "x");
    for (u32 i = 0; i < 200; i++)
        apply("busy", "x");
    apply("quiet", "y");
    apply("large", large);
    expect_move(0, "old", nullptr);
    expect_move(0, "b*", nullptr);
    expect_move(1, "old", "203:");
    expect_move(0, "q*", "202:pmessage,q*,quiet,y 203:");
    expect_move(202, "large", nullptr);
    end();
}
END_TEST

START_TEST(snapshot__moves_lanes_and_spares_quiet_channels)
{
    begin(MESSAGE_RING_BYTES);
    struct connection *lane = attach(false, 0);
    subscribe(lane, "a");
    (void)commit("a", "skipped");
    message_ring_restart(&pubsub.lanes.ring, &state);
    apply("a", "x");
    apply("b", "y");
    deliver();
    expect(lane, "0:");
    ck_assert_int_eq(lane->replies.ending, END_MOVED);
    detach(lane);
    expect_move(0, "a", nullptr);
    expect_move(1, "a", "2:message,a,x 3:");
    expect_move(0, "b", "3:message,b,y");
    end();
}
END_TEST

START_TEST(resume__hides_what_precedes_the_users_rights)
{
    begin(MESSAGE_RING_BYTES);
    apply("a", "secret");
    user.messages_before = 1;
    apply("b", "x");
    expect_move(0, "a", nullptr);
    expect_move(0, "b", "2:message,b,x");
    struct connection *lane = attach(true, position_at(0));
    subscribe(lane, "a");
    user.messages_before = 0; /* an older user logs in, and inherits the subscription */
    ck_assert(!lane_subscribers_resume(&pubsub.lanes, lane));
    expect(lane, "");
    detach(lane);
    end();
}
END_TEST

START_TEST(resume__refuses_after_a_direct_message_that_may_be_missed)
{
    const struct kv_argument channel = word("a");
    begin(MESSAGE_RING_BYTES);
    apply("other", "x");
    message_ring_note_direct(&pubsub.lanes.ring, &channel, false, ++now_ns);
    apply("other", "x");
    expect_move(1, "a", nullptr);
    expect_move(1, "a*", nullptr);
    expect_move(1, "b", "2:");
    expect_move(2, "a", "");
    pubsub_observe(&pubsub, &(struct publication){.kind = PUBLICATION_GAP, .lost_ns = ++now_ns});
    expect_move(2, "b", "");
    pubsub_observe(&pubsub,
                   &(struct publication){.kind = PUBLICATION_GAP, .lost_ns = now_ns, .from = 2});
    expect_move(2, "b", nullptr);
    end();
}
END_TEST

START_TEST(resume__suspects_older_direct_messages_if_the_old_server_lacked_a_link)
{
    const struct kv_argument channel = word("a");
    begin(MESSAGE_RING_BYTES);
    struct connection *lane = attach(false, 0);
    subscribe(lane, "a");
    message_ring_note_direct(&pubsub.lanes.ring, &channel, false, now_ns++);
    pubsub.lanes.lacks_link = true;
    apply("a", "x");
    deliver();
    expect(lane, "0: 1?:message,a,x");
    detach(lane);
    expect_move(1, "a", "");
    expect_move_from(position_at(1) | POSITION_UNSURE, "a", nullptr);
    expect_move_from(position_at(1) | POSITION_UNSURE, "b", "");
    end();
}
END_TEST

START_TEST(resume__a_restarted_server_does_not_vouch_for_a_lane_with_direct_messages)
{
    const struct kv_argument channel = word("a");
    begin(MESSAGE_RING_BYTES);
    const struct kv_message replayed = commit("other", "x");
    pubsub_queue(&pubsub, &replayed, true, 0);
    struct connection *lane = attach(false, 0);
    subscribe(lane, "a");
    for (u32 i = 0; i < 2; i++)
        ck_assert_uint_eq(pubsub_deliver(&pubsub, &channel, &channel, false), 1);
    expect(lane, "1: 1!: -:message,a,a -:message,a,a");
    detach(lane);
    apply("other", "x");
    expect_move(1, "a", "2:");
    expect_move_from(position_at(1) | POSITION_DIRECT, "a", nullptr);
    apply("other", "x");
    expect_move_from(position_at(2) | POSITION_DIRECT, "a", "3!:");
    end();
}
END_TEST

START_TEST(resume__counts_what_peers_sent_before_the_port_existed)
{
    begin(MESSAGE_RING_BYTES);
    publications_serve(&incoming, nullptr, nullptr, nullptr);
    lose_direct(0);
    expect_move(0, "a", "");
    publications_serve(&incoming, wake, nullptr, nullptr);
    expect_move(0, "a", nullptr);
    end();
}
END_TEST

/* The loss precedes this attachment, and a logged message has advanced the position since. */
START_TEST(gap__disconnects_the_lanes_that_may_lack_a_direct_message)
{
    begin(MESSAGE_RING_BYTES);
    now_ns = 10;
    apply("other", "x");
    now_ns = 30;
    apply("other", "x");
    struct connection *lanes[] = {attach(true, position_at(1)), attach(true, position_at(2))};
    for (u32 i = 0; i < ARRAY_LENGTH(lanes); i++) {
        subscribe(lanes[i], "a");
        ck_assert(lane_subscribers_resume(&pubsub.lanes, lanes[i]));
        lanes[i]->replies.gateway->resume = RESUME_DONE;
    }
    expect(lanes[0], "2:");
    lose_direct(20);
    deliver();
    ck_assert_int_eq(lanes[0]->replies.ending, END_GAP);
    ck_assert_int_eq(lanes[1]->replies.ending, END_NONE);
    publications_put(&incoming, publication_create_gap(40)); /* a snapshot */
    deliver();
    ck_assert_int_eq(lanes[1]->replies.ending, END_MOVED);
    detach(lanes[0]);
    detach(lanes[1]);
    end();
}
END_TEST

START_TEST(report__tells_idle_lanes_their_position_rarely)
{
    begin(MESSAGE_RING_BYTES);
    struct connection *lane = attach(false, 0);
    subscribe(lane, "a");
    ck_assert_int_eq(lane_subscribers_timeout_ms(&pubsub.lanes, now_ns), -1);
    for (u32 i = 0; i < 5; i++) {
        apply("b", "x");
        deliver();
        lane_subscribers_report(&pubsub.lanes, now_ns);
    }
    expect(lane, "0: 1:");
    ck_assert_int_gt(lane_subscribers_timeout_ms(&pubsub.lanes, now_ns), 0);
    lane_subscribers_report(&pubsub.lanes, now_ns + NS_PER_S);
    expect(lane, "5:");
    ck_assert_int_eq(lane_subscribers_timeout_ms(&pubsub.lanes, now_ns), -1);
    detach(lane);
    end();
}
END_TEST

UNIT_MAIN("lane_subscribers")
