/* check_gate_lanes.c - what the gateway holds, releases and resends for a client.
 *
 * Every test runs twice: with whole records, and with a frame for each of their bytes. */
#include "test/unit/gateway/rig.h"

#define RESUME GATEWAY_RESUME

static void set_up(int variant)
{
    prepare();
    rig.cuts_records = variant == 1;
    begin("012");
}

static void cookie(u32 number, const char *name, const char *value)
{
    char text[64];
    u8 size[4];
    store_u32(size, (u32)strlen(name));
    (void)snprintf(text, sizeof(text), "%s%s", name, value);
    record(0, number, GATEWAY_COOKIE, size, sizeof(size), text);
}

static void message(u32 server, u64 position, const char *text)
{
    u8 fixed[8];
    store_u64(fixed, position);
    record(server, 1, GATEWAY_MESSAGE, fixed, sizeof(fixed), text);
}

/* Writes until the gateway reads no more. Returns the bytes, whose values count up from `from`. */
static size_t flood(int client, size_t from, size_t most)
{
    u8 bytes[16 * KIB];
    size_t total = 0;
    while (total < most) {
        for (size_t i = 0; i < sizeof(bytes); i++)
            bytes[i] = (u8)((from + total + i) % 251);
        ssize_t sent = send(client, bytes, u64_min(sizeof(bytes), most - total), MSG_NOSIGNAL);
        if (sent <= 0)
            break;
        total += (size_t)sent;
        settle();
    }
    return total;
}

static void grant(u32 server, u32 credit)
{
    send_frame(server,
               (struct gateway_frame){.kind = GATEWAY_CREDIT, .number = 1, .credit = credit});
}

/* ---- holding and releasing ---- */

START_TEST(reply__waits_for_its_mark)
{
    set_up(_i);
    int client = connect_client();
    say(client, "abc");
    expect(0, "attach 1: epoch 1, 0/0/0; input 1 'abc'; ");
    ck_assert_uint_eq(rig.servers[0].attach.preamble_size, 0);
    text_record(0, 1, GATEWAY_REPLY, "one");
    expect_reply(client, "");
    mark(0, 1, 3, 0);
    expect_reply(client, "one");
    end();
}
END_TEST

START_TEST(move__resends_the_unanswered_input_and_drops_what_is_held)
{
    set_up(_i);
    int client = client_that_said("aabbcc");
    u64 lane = rig.servers[0].attach.lane;
    cookie(1, "x", "KEPT");
    answer(0, 1, "A", 2);
    cookie(1, "y", "HELD");
    text_record(0, 1, GATEWAY_REPLY, "held");
    kill_server(0);
    expect(1, "attach 1: epoch 2, 2/2/6; input 1 'KEPT" RESUME "bbcc'; ");
    ck_assert_uint_eq(rig.servers[1].attach.lane, lane);
    ck_assert_uint_eq(rig.servers[1].attach.preamble_size, strlen("KEPT" RESUME));
    answer(1, 1, "B", 4);
    expect_reply(client, "AB");
    ck_assert_uint_eq(counters().resent_bytes, 4);
    end();
}
END_TEST

START_TEST(mark_keep__keeps_answered_input_for_a_move)
{
    set_up(_i);
    int client = client_that_said("aaMMqqEE");
    answer(0, 1, "A", 2);
    text_record(0, 1, GATEWAY_REPLY, "MQ");
    mark(0, 1, 6, MARK_KEEP);
    kill_server(0);
    expect(1, "attach 1: epoch 2, 2/6/8; input 1 '" RESUME "MMqqEE'; ");
    mark(1, 1, 4, MARK_KEEP);
    kill_server(1);
    expect(2, "attach 1: epoch 3, 2/6/8; input 1 '" RESUME "MMqqEE'; ");
    answer(2, 1, "E", 8);
    detach(2, 1, DETACH_MOVE);
    expect(2, "attach 1: epoch 4, 8/8/8; input 1 '" RESUME "'; ");
    expect_reply(client, "AMQE");
    end();
}
END_TEST

START_TEST(mark_pinned__lasts_until_the_next_mark)
{
    set_up(_i);
    int pinned = client_that_said("aa");
    int freed = client_that_said("aabb");
    text_record(0, 1, GATEWAY_REPLY, "A");
    mark(0, 1, 2, MARK_PINNED);
    mark(0, 2, 2, MARK_PINNED);
    mark(0, 2, 4, 0);
    kill_server(0);
    expect(1, "attach 1: epoch 2, 4/4/4; input 1 '" RESUME "'; ");
    expect_reply(pinned, "A<closed>");
    expect_reply(freed, "");
    ck_assert_uint_eq(counters().dropped[DROP_PINNED], 1);
    end();
}
END_TEST

START_TEST(message__is_held_only_behind_something_held)
{
    set_up(_i);
    int client = client_that_said("aabb");
    message(0, 5, "m5");
    text_record(0, 1, GATEWAY_PUSH, "p");
    expect_reply(client, "m5p");
    text_record(0, 1, GATEWAY_REPLY, "A");
    message(0, 6, "m6");
    expect_reply(client, "");
    mark(0, 1, 2, 0);
    message(0, 7, "");
    cookie(1, "x", "y");
    message(0, 8, "m8");
    kill_server(0);
    expect_reply(client, "Am6");
    ck_assert_uint_eq(rig.servers[1].attach.message_position, 7);
    end();
}
END_TEST

START_TEST(record__that_is_incomplete_never_reaches_the_client)
{
    static const u8 half[] = {GATEWAY_PUSH, 4, 0, 0, 0, 'h', 'a'};
    set_up(_i);
    int client = client_that_said("aa");
    output(0, 1, half, sizeof(half));
    detach(0, 1, DETACH_MOVE);
    text_record(0, 1, GATEWAY_REPLY, "bye");
    output(0, 1, half, sizeof(half));
    detach(0, 1, DETACH_CLOSE);
    expect_reply(client, "bye<closed>");
    end();
}
END_TEST

START_TEST(farewell__is_sent_when_an_attachment_ends_even_in_an_outage)
{
    prepare();
    rig.cuts_records = _i == 1;
    begin("0");
    int client = client_that_said("aabb");
    text_record(0, 1, GATEWAY_FAREWELL, "flush");
    answer(0, 1, "A", 2);
    text_record(0, 1, GATEWAY_FAREWELL, "held");
    kill_server(0);
    expect_reply(client, "Aflush");
    rig.servers[0].is_down = false;
    pass(100);
    text_record(0, 1, GATEWAY_FAREWELL, "");
    answer(0, 1, "B", 4);
    kill_server(0);
    expect_reply(client, "B");
    end();
}
END_TEST

START_TEST(confirm__gets_the_progress_even_without_credit)
{
    set_up(_i);
    int client = connect_client();
    (void)flood(client, 0, GATEWAY_WINDOW + 10);
    (void)heard(0);
    answer(0, 1, "A", 2);
    text_record(0, 1, GATEWAY_CONFIRM, "");
    expect(0, "input 1 ''; ");
    ck_assert_uint_eq(rig.servers[0].progress.delivered, GATEWAY_FIRST_OFFSET + 2);
    end();
}
END_TEST

/* ---- cookies ---- */

START_TEST(cookies__return_in_the_order_of_their_names)
{
    set_up(_i);
    (void)client_that_said("aabb");
    cookie(1, "old", "O");
    cookie(1, "", "");
    cookie(1, "\xff", "5");
    cookie(1, "b", "wrong");
    cookie(1, "ab", "2");
    cookie(1, "gone", "G");
    mark(0, 1, 2, 0);
    cookie(1, "a", "1");
    cookie(1, "b", "3");
    cookie(1, "gone", "");
    cookie(1, "never", "");
    cookie(1, "z", "4");
    mark(0, 1, 4, 0);
    kill_server(0);
    expect(1, "attach 1: epoch 2, 4/4/4; input 1 '12345" RESUME "'; ");
    end();
}
END_TEST

START_TEST(cookies__of_many_subscriptions_make_a_preamble_beyond_the_window)
{
    constexpr u32 count = 20000;
    constexpr u32 value_size = 20;
    char name[16], value[32];
    set_up(0);
    (void)client_that_said("aa");
    for (u32 i = 0; i < count; i++) {
        u32 number = _i == 0 ? i : count - 1 - i;
        (void)snprintf(name, sizeof(name), "%05u", number);
        (void)snprintf(value, sizeof(value), "%020u", number);
        cookie(1, name, value);
        if (i % 1000 == 0)
            settle();
    }
    mark(0, 1, 1, 0);
    kill_server(0);
    const struct buffer *input = &rig.servers[1].input;
    ck_assert_uint_eq(input->size, GATEWAY_WINDOW);
    grant(1, GATEWAY_WINDOW);
    ck_assert_uint_eq(input->size, (size_t)count * value_size + strlen(RESUME "a"));
    for (u32 i = 0; i < count; i += 7) {
        (void)snprintf(value, sizeof(value), "%020u", i);
        ck_assert_mem_eq(input->data + (size_t)i * value_size, value, value_size);
    }
    end();
}
END_TEST

/* ---- lanes ---- */

START_TEST(lane__is_reused_after_its_server_has_ended_it)
{
    set_up(_i);
    int first = client_that_said("aabb");
    u64 lane = rig.servers[0].attach.lane;
    cookie(1, "login", "SECRET");
    answer(0, 1, "A", 2);
    detach(0, 1, _i == 0 ? DETACH_CLOSE : DETACH_LOST);
    expect_reply(first, "A<closed>");
    ck_assert_uint_eq(counters().dropped[DROP_NOT_RESUMED], (u64)_i);
    ck_assert_uint_eq(logged("client disconnected"), (u32)_i);
    (void)connect_client();
    expect(0, "attach 1: epoch 2, 4/4/4; ");
    ck_assert_uint_eq(rig.servers[0].attach.lane, lane);
    ck_assert_uint_eq(rig.servers[0].attach.preamble_size, 0);
    kill_server(0);
    expect(1, "attach 1: epoch 3, 4/4/4; input 1 '" RESUME "'; ");
    ck_assert_uint_eq(logged("SECRET"), 0);
    end();
}
END_TEST

START_TEST(lane__is_discarded_if_its_server_has_not_ended_it)
{
    set_up(_i);
    int client = client_that_said("aa");
    u64 lane = rig.servers[0].attach.lane;
    mark(0, 1, 2, MARK_PINNED);
    settle();
    gateway_suspect(rig.gateway);
    settle();
    answer(0, 1, "late", 2);
    detach(0, 1, DETACH_CLOSE);
    expect_reply(client, "<closed>");
    (void)connect_client();
    expect(1, "attach 1: epoch 1, 0/0/0; ");
    ck_assert_uint_ne(rig.servers[1].attach.lane, lane);
    end();
}
END_TEST

START_TEST(number__stays_in_use_until_its_detach)
{
    prepare();
    begin("01");
    (void)client_that_said("aa");
    gateway_suspect(rig.gateway);
    expect(0, "abandon 1; ");
    gateway_suspect(rig.gateway);
    expect(0, "attach 2: epoch 3, 0/0/2; input 2 '" RESUME "aa'; ");
    detach(0, 1, DETACH_MOVE);
    (void)connect_client();
    expect(0, "attach 1: epoch 1, 0/0/0; ");
    end();
}
END_TEST

START_TEST(detach_afresh__makes_the_unanswered_input_unsent)
{
    set_up(_i);
    (void)client_that_said("aabb");
    answer(0, 1, "A", 2);
    rig.servers[0].status.commit_index = 50;
    tell_status(0);
    detach(0, 1, DETACH_AFRESH);
    expect(0, "attach 1: epoch 2, 2/2/2; input 1 '" RESUME "bb'; ");
    ck_assert_uint_eq(rig.servers[0].attach.progress.known_index, 50);
    end();
}
END_TEST

START_TEST(known_index__is_from_before_the_oldest_unanswered_byte)
{
    set_up(_i);
    int client = connect_client();
    for (u64 index = 10; index <= 30; index += 10) {
        rig.servers[2].status.commit_index = index;
        tell_status(2);
        say(client, "cc");
        ck_assert_uint_eq(rig.servers[0].progress.known_index, 10);
    }
    answer(0, 1, "", 1);
    detach(0, 1, DETACH_MOVE);
    ck_assert_uint_eq(rig.servers[0].attach.progress.known_index, 10);
    answer(0, 1, "", 2);
    kill_server(0);
    ck_assert_uint_eq(rig.servers[1].attach.progress.known_index, 20);
    answer(1, 1, "", 6);
    settle();
    say(client, "dd");
    ck_assert_uint_eq(rig.servers[1].progress.known_index, 30);
    end();
}
END_TEST

START_TEST(waited_ms__counts_from_the_later_of_mark_and_input)
{
    set_up(_i);
    int client = connect_client();
    pass(200);
    say(client, "aabb");
    pass(100);
    say(client, "cc");
    pass(50);
    kill_server(0);
    ck_assert_uint_eq(rig.servers[1].attach.waited_ms, 150);
    mark(1, 1, 0, 0);
    detach(1, 1, DETACH_MOVE);
    ck_assert_uint_eq(rig.servers[1].attach.waited_ms, 150);
    answer(1, 1, "A", 2);
    settle();
    pass(30);
    kill_server(1);
    ck_assert_uint_eq(rig.servers[2].attach.waited_ms, 30);
    end();
}
END_TEST

/* ---- leaving ---- */

START_TEST(leave__still_delivers_the_replies)
{
    set_up(_i);
    int client = client_that_said("aa");
    ck_assert_int_eq(shutdown(client, SHUT_WR), 0);
    expect(0, "leave 1; ");
    pass(3000);
    answer(0, 1, "A", 2);
    detach(0, 1, DETACH_CLOSE);
    expect_reply(client, "A<closed>");
    ck_assert_uint_eq(counters().clients, 0);
    ck_assert_uint_eq(counters().memory_bytes, 0);
    end();
}
END_TEST

START_TEST(leave__is_resent_with_the_input_for_a_second_and_never_later)
{
    set_up(_i);
    int client = client_that_said("aa");
    ck_assert_int_eq(_i == 0 ? shutdown(client, SHUT_WR) : close(client), 0);
    settle();
    pass(995);
    kill_server(0);
    expect(1, "attach 1: epoch 2, 0/0/2; input 1 '" RESUME "aa'; leave 1; ");
    pass(10);
    kill_server(1);
    expect(2, "");
    ck_assert_uint_eq(counters().clients, 0);
    end();
}
END_TEST

START_TEST(leave__during_an_outage_executes_nothing_afterwards)
{
    prepare();
    rig.servers[0].status.is_ready = false;
    begin("0");
    ck_assert_int_eq(close(client_that_said("aa")), 0);
    settle();
    pass(1005);
    set_ready(0, true);
    expect(0, "");
    end();
}
END_TEST

START_TEST(leave__behind_input_without_credit_becomes_abandon)
{
    set_up(_i);
    int client = connect_client();
    (void)flood(client, 0, SIZE_MAX);
    (void)heard(0);
    ck_assert_int_eq(close(client), 0);
    pass(2100);
    expect(0, "abandon 1; ");
    end();
}
END_TEST

/* ---- flow control and memory ---- */

START_TEST(input__is_limited_by_credit_alone)
{
    constexpr size_t total = 4 * MIB;
    set_up(_i);
    int client = connect_client();
    size_t sent = flood(client, 0, total);
    const struct buffer *input = &rig.servers[0].input;
    ck_assert_uint_lt(sent, total);
    ck_assert_uint_eq(input->size, GATEWAY_WINDOW);
    u32 receives = rig.receives;
    settle();
    ck_assert_uint_eq(rig.receives, receives);
    grant(0, total);
    ck_assert_uint_eq(flood(client, sent, total - sent), total - sent);
    kill_server(0);
    grant(1, total);
    const struct buffer *again = &rig.servers[1].input;
    ck_assert_uint_eq(input->size, total);
    ck_assert_uint_eq(again->size, strlen(RESUME) + total);
    size_t wrong = 0;
    for (size_t i = 0; i < total; i++)
        wrong += input->data[i] != i % 251 || again->data[strlen(RESUME) + i] != i % 251;
    ck_assert_uint_eq(wrong, 0);
    end();
}
END_TEST

/* Sends pushes as far as the credit allows. `sent` is the stream's size so far. */
static u64 use_credit(u64 sent, u64 most, enum gateway_record_kind kind)
{
    static char text[16 * KIB];
    constexpr u64 size = GATEWAY_RECORD_HEAD_SIZE + sizeof(text) - 1;
    memset(text, 'x', sizeof(text) - 1);
    for (; sent < most && sent + size <= GATEWAY_WINDOW + rig.servers[0].credit; sent += size) {
        text_record(0, 1, kind, text);
        settle();
    }
    return sent;
}

START_TEST(output__gets_no_credit_while_the_client_does_not_read)
{
    set_up(0);
    int client = connect_client();
    u64 sent = use_credit(0, 8 * MIB, GATEWAY_PUSH);
    ck_assert_uint_lt(sent, 8 * MIB);
    (void)heard(0);
    say(client, "aa");
    expect(0, "input 1 'aa'; ");
    while (received(client)[0] != '\0')
        continue;
    ck_assert_uint_gt(use_credit(sent, 16 * MIB, GATEWAY_PUSH), sent + GATEWAY_WINDOW);
    end();
}
END_TEST

START_TEST(memory__above_the_limit_disconnects_the_largest_client)
{
    prepare();
    rig.options.memory_bytes = 2 * MIB;
    begin("0");
    int large = client_that_said("aa");
    int small = client_that_said("bb");
    ck_assert_uint_ge(use_credit(0, MIB, GATEWAY_REPLY), MIB); /* held bytes get credit */
    expect(0, "");
    (void)use_credit(MIB + 20 * KIB, 3 * MIB, GATEWAY_REPLY);
    expect(0, "abandon 1; ");
    answer(0, 2, "B", 2);
    expect_reply(large, "<closed>");
    expect_reply(small, "B");
    ck_assert_uint_eq(counters().dropped[DROP_MEMORY], 1);
    end();
}
END_TEST

START_TEST(memory__of_an_idle_client_is_returned)
{
    set_up(_i);
    int client = connect_client();
    u64 idle_bytes = counters().memory_bytes;
    ck_assert_uint_lt(idle_bytes, KIB);
    answer(0, 1, "A", flood(client, 0, 100 * KIB));
    pass(1100);
    ck_assert_uint_eq(counters().memory_bytes, idle_bytes);
    end();
}
END_TEST

START_TEST(round__takes_one_read_and_one_write_for_each_socket)
{
    constexpr u32 count = 20;
    int clients[count];
    set_up(0);
    for (u32 i = 0; i < count; i++)
        clients[i] = connect_client();
    for (u64 turn = 1; turn <= 3; turn++) {
        for (u32 i = 0; i < count; i++)
            ck_assert_int_eq(write(clients[i], "aa", 2), 2);
        rig.sends = rig.receives = rig.poller_changes = rig.allocations = 0;
        ck_assert(gateway_run(rig.gateway, 0));
        u32 allocations = rig.allocations;
        for (u32 i = 0; i < count; i++)
            answer(0, i + 1, "A", 2 * turn);
        serve(&rig.servers[0]);
        rig.allocations = allocations;
        ck_assert(gateway_run(rig.gateway, 0));
        ck_assert_uint_eq(rig.receives, count + 1);
        ck_assert_uint_eq(rig.sends, count + 1);
        ck_assert_uint_eq(rig.poller_changes, 0);
        ck_assert(turn == 1 || rig.allocations == 0);
    }
    expect_reply(clients[count - 1], "AAA");
    end();
}
END_TEST

/* ---- a server that breaks the protocol ---- */

START_TEST(violation__closes_the_link_and_moves_the_client)
{
    static const u8 zeros[GATEWAY_PAYLOAD_MAX];
    static const u8 huge[] = {GATEWAY_REPLY, 0xff, 0xff, 0xff, 0xff};
    for (u32 kind = 0; kind < 8; kind++) {
        set_up(_i);
        int client = client_that_said("aa");
        text_record(0, 1, GATEWAY_REPLY, "unmarked");
        if (kind == 0)
            mark(0, 1, 3, 0);
        if (kind == 1)
            mark(0, 2, 0, 0);
        if (kind == 2)
            text_record(0, 1, GATEWAY_CONFIRM + 1, "");
        if (kind == 3)
            text_record(0, 1, GATEWAY_COOKIE, "name");
        if (kind == 4)
            text_record(0, 1, GATEWAY_COOKIE, "");
        if (kind == 5)
            send_frame(0, (struct gateway_frame){.kind = GATEWAY_LEAVE, .number = 1});
        if (kind == 6)
            buffer_append(&rig.servers[0].out, zeros, GATEWAY_FRAME_HEAD_SIZE);
        if (kind == 7) {
            mark(0, 1, 0, 0);
            rig.cuts_records = false;
            (void)use_credit(KIB, UINT64_MAX, GATEWAY_PUSH);
            output(0, 1, huge, sizeof(huge));
            output(0, 1, zeros, sizeof(zeros));
        }
        expect(1, "attach 1: epoch 2, 0/0/2; input 1 '" RESUME "aa'; ");
        ck_assert_uint_eq(counters().protocol_errors, 1);
        if (kind != 7)
            expect_reply(client, "");
        end();
    }
}
END_TEST

UNIT_MAIN_TIMES(2, "gate_lanes")
