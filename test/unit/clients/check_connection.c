/* check_connection.c - a connection between its two threads, step by step: the server thread
 * answers and sends, the port takes commands, sends what is left, and waits. Each order of the
 * steps may happen; here a generator chooses, and one thread takes them all. Whatever the order,
 * answers leave in the order of the commands, and a port that waits is called when it may go on. */
#include "server/clients/connection/connection.h"

#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/memory.h"
#include "common/rng.h"
#include "test/unit/support/unit.h"

enum { COMMANDS = 60, UNDER_WAY_MAX = COMMANDS, OUTPUT_MAX = 3000 };

/* What is under way, and what both threads know. */
static struct {
    struct connection *connection;
    struct account account;
    struct rng rng;
    int client;
    struct {
        u64 number;
        enum command_class class;
        u32 tag;
    } under_way[UNDER_WAY_MAX]; /* commands at the server, in any order */
    u32 under_way_count;
    u32 taken;   /* commands that the port has taken; their tags are 0, 1, ... */
    u32 arrived; /* answers that the client has read */
    bool dirty;  /* the server thread has it in its list of those to be sent to */
    bool handed; /* it is in the port's list */
    bool writes; /* the port watches for room in the socket */
    bool waits;  /* the port has input that it may not take yet */
    enum connection_take wanted;
    u8 partial[64 * 1024 + 1]; /* always ended by a 0 */
    size_t partial_size;
} now;

static void note(u32 notice)
{
    /* Each holds a reference, and is given once until it is taken up. */
    ck_assert(!(notice & NOTICE_DIRTY) || !now.dirty);
    ck_assert(!(notice & NOTICE_PORT) || !now.handed);
    connection_hold(now.connection,
                    (notice & NOTICE_DIRTY ? 1U : 0U) + (notice & NOTICE_PORT ? 1U : 0U));
    now.dirty = now.dirty || (notice & NOTICE_DIRTY) != 0;
    now.handed = now.handed || (notice & NOTICE_PORT) != 0;
}

/* ---- the client ---- */

static u32 size_of(u32 tag)
{
    return 20 + (tag * 2654435761u >> 16) % 1000; /* no larger: those are never refused */
}

/* Reads up to so many bytes; each answer is "+", its tag, and filler. */
static void client_reads(size_t bytes_max)
{
    ssize_t got =
        recv(now.client, now.partial + now.partial_size,
             u64_min(bytes_max, sizeof(now.partial) - 1 - now.partial_size), MSG_DONTWAIT);
    if (got > 0)
        now.partial_size += (size_t)got;
    size_t at = 0;
    while (now.partial_size - at >= size_of(now.arrived) && now.arrived < now.taken) {
        unsigned tag;
        ck_assert_int_eq(sscanf((const char *)now.partial + at, "+%6u", &tag), 1);
        ck_assert_uint_eq(tag, now.arrived);
        at += size_of(now.arrived);
        ck_assert_uint_eq(now.partial[at - 1], '\n');
        now.arrived++;
    }
    memmove(now.partial, now.partial + at, now.partial_size - at);
    now.partial_size -= at;
}

/* ---- the server thread ---- */

static void write_answer(u8 *to, u32 tag)
{
    u32 size = size_of(tag);
    memset(to, '.', size);
    (void)snprintf((char *)to, 8, "+%06u", tag);
    to[7] = '.';
    memcpy(to + size - 2, "\r\n", 2);
}

static void server_answers(void)
{
    if (now.under_way_count == 0)
        return;
    /* Sometimes one, sometimes several together, in any order; behind them another's command. */
    static struct command_sink nobody;
    struct command_list list = {0};
    struct command_block *block = NULL;
    u8 answers[8 * 1024];
    size_t used = 0;
    u32 count = (u32)rng_range(&now.rng, 1, u64_min(now.under_way_count, 5));
    for (u32 i = 0; i < count; i++) {
        u32 at = (u32)rng_range(&now.rng, 0, now.under_way_count - 1);
        struct command *command =
            command_add(&block, now.under_way[at].class, (struct span){0}, &nobody);
        command->slot = now.under_way[at].number;
        command->owner = now.connection;
        command->answer_size = size_of(now.under_way[at].tag);
        write_answer(answers + used, now.under_way[at].tag);
        used += command->answer_size;
        now.under_way[at] = now.under_way[--now.under_way_count];
        command_list_put(&list, command);
    }
    command_list_put(&list, command_add(&block, COMMAND_READ, (struct span){0}, &nobody));
    command_block_close(&block);
    if (count == 1 && rng_chance(&now.rng, 1, 2)) {
        note(replies_deliver(&now.connection->replies, list.first,
                             &(struct slot_reply){.value = answers, .size = used}));
    } else {
        u32 answered;
        const u8 *at = answers;
        note(replies_deliver_all(&now.connection->replies, list.first, &at, &answered));
        ck_assert_uint_eq(answered, count);
        ck_assert_ptr_eq(at, answers + used);
    }
    connection_release(now.connection, count); /* the commands' */
    while (list.first != NULL)
        command_destroy(command_list_take(&list));
}

static void server_sends(void)
{
    u64 sent = 0;
    if (!now.dirty)
        return;
    now.dirty = false;
    note(replies_flush(&now.connection->replies, &sent));
    connection_release(now.connection, 1);
}

/* ---- the port ---- */

/* Takes so many commands in a row. Returns the number of the first one's place. */
static u64 give_slots(enum command_class class, u32 count)
{
    static struct command_sink nobody;
    struct command_list row = {0};
    struct command_block *block = NULL;
    for (u32 i = 0; i < count; i++)
        command_list_put(&row, command_add(&block, class, (struct span){0}, &nobody));
    command_block_close(&block);
    connection_give_slots(now.connection, row.first, NULL, 0);
    u64 number = row.first->slot;
    for (u32 i = 0; i < count; i++) {
        struct command *command = command_list_take(&row);
        ck_assert_uint_eq(command->slot, number + i);
        ck_assert_ptr_eq(command->owner, now.connection);
        command_destroy(command);
    }
    return number;
}

static void port_takes(void)
{
    static const enum connection_take takes[] = {TAKE_READ, TAKE_READ, TAKE_WRITE, TAKE_WRITE};
    if (now.waits || now.taken == COMMANDS)
        return;
    now.wanted = takes[rng_range(&now.rng, 0, ARRAY_LENGTH(takes) - 1)];
    u32 row = replies_may_take(&now.connection->replies, now.wanted, UINT32_MAX).count;
    if (row == 0) {
        now.waits = true;
        return;
    }
    enum command_class class = now.wanted == TAKE_READ ? COMMAND_READ : COMMAND_WRITE;
    u32 count = (u32)rng_range(&now.rng, 1, u64_min(u64_min(row, 5), COMMANDS - now.taken));
    u64 first = give_slots(class, count);
    for (u32 i = 0; i < count; i++) {
        now.under_way[now.under_way_count].number = first + i;
        now.under_way[now.under_way_count].class = class;
        now.under_way[now.under_way_count++].tag = now.taken++;
    }
}

static void port_sends(void)
{
    enum connection_sent result = connection_send(now.connection);
    ck_assert(result == SENT_ALL || result == SENT_PARTLY);
    now.writes = result == SENT_PARTLY;
    if (now.waits && replies_end_wait(&now.connection->replies))
        now.waits = false;
}

/* As event_loop.c does: first it says that it has it, and then it looks. */
static void port_serves(void)
{
    if (!now.handed)
        return;
    now.handed = false;
    replies_note_taken(&now.connection->replies);
    port_sends();
    connection_release(now.connection, 1);
}

/* epoll has said that there is room. */
static void port_has_room(void)
{
    if (now.writes)
        port_sends();
}

/* ---- all orders ---- */

static void begin(u64 seed)
{
    int ends[2];
    int small = 2048;
    memset(&now, 0, sizeof(now));
    now.account.output_max = OUTPUT_MAX;
    now.account.memory_max = MIB;
    now.account.is_audited = true;
    atomic_store(&now.account.connections, 1);
    rng_init(&now.rng, seed);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    ck_assert_int_eq(setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof(small)), 0);
    now.client = ends[1];
    now.connection = connection_create(ends[0], 1, 0, &now.account);
    replies_set_protocol(&now.connection->replies, 3);
}

/* Whether anything is left that somebody would do without being called by someone else. */
static bool goes_on(void)
{
    bool any = now.under_way_count > 0 || now.dirty || now.handed || now.writes;
    return any || (!now.waits && now.taken < COMMANDS) || now.arrived < now.taken;
}

static void end(void)
{
    replies_close(&now.connection->replies);
    connection_release(now.connection, 1);
    ck_assert_int_eq(close(now.client), 0);
}

static void step(u32 which)
{
    switch (which) {
    case 0:
        port_takes();
        return;
    case 1:
        server_answers();
        return;
    case 2:
        server_sends();
        return;
    case 3:
        port_serves();
        return;
    case 4:
        port_has_room();
        return;
    default:
        client_reads(rng_range(&now.rng, 1, 4000));
        return;
    }
}

START_TEST(connection__nobody_waits_for_nothing_whatever_the_order)
{
    u64 waits = 0, parts = 0;
    for (u64 seed = 1; seed <= 1000; seed++) {
        begin(seed);
        /* Some runs have a slow client, a slow port, a slow server. */
        u32 slow = (u32)rng_range(&now.rng, 0, 5);
        for (u32 steps = 0; goes_on(); steps++) {
            u32 which = (u32)rng_range(&now.rng, 0, 5);
            if (which == slow && !rng_chance(&now.rng, 1, 8))
                continue;
            step(which);
            waits += now.waits;
            parts += now.writes;
            ck_assert_msg(steps < 200000, "seed %d: %u taken, %u arrived", (int)seed, now.taken,
                          now.arrived);
        }
        ck_assert_msg(now.taken == COMMANDS, "seed %d: after %u commands the port waits for ever",
                      (int)seed, now.taken);
        ck_assert_uint_eq(now.arrived, COMMANDS);
        end();
    }
    ck_assert_uint_gt(waits, 1000);
    ck_assert_uint_gt(parts, 1000);
}
END_TEST

START_TEST(connection__has_a_limited_number_of_slots)
{
    begin(1);
    ck_assert_uint_eq(replies_may_take(&now.connection->replies, TAKE_WRITE, UINT32_MAX).count,
                      SLOTS_MAX);
    (void)give_slots(COMMAND_WRITE, SLOTS_MAX);
    ck_assert_uint_eq(replies_may_take(&now.connection->replies, TAKE_WRITE, UINT32_MAX).count, 0);
    connection_release(now.connection, SLOTS_MAX);
    end();
}
END_TEST

/* The order that matters for the port: what comes while it looks must call it again. */
START_TEST(connection__an_answer_while_the_port_looks_calls_it_again)
{
    begin(1);
    u64 read = give_slots(COMMAND_READ, 1);
    ck_assert(!replies_may_take(&now.connection->replies, TAKE_WRITE, UINT32_MAX).count);
    u32 notice = replies_deliver(&now.connection->replies, &(struct command){.slot = read},
                                 &(struct slot_reply){.value = (const u8 *)"+a\r\n", .size = 4});
    ck_assert_uint_eq(notice, NOTICE_PORT | NOTICE_DIRTY);
    replies_note_taken(&now.connection->replies);
    ck_assert(replies_end_wait(&now.connection->replies));
    read = give_slots(COMMAND_READ, 1);
    ck_assert(!replies_may_take(&now.connection->replies, TAKE_WRITE, UINT32_MAX).count);
    notice = replies_deliver(&now.connection->replies, &(struct command){.slot = read},
                             &(struct slot_reply){.value = (const u8 *)"+b\r\n", .size = 4});
    ck_assert_uint_eq(notice, NOTICE_PORT); /* it is dirty still */
    connection_release(now.connection, 2);  /* of the two commands */
    end();
}
END_TEST

/* A local read and a linearizable one are in flight. The first is declined, or the second overtakes
 * it. */
START_TEST(connection__repeats_reads_around_a_local_read)
{
    static const struct slot_reply value = {.value = (const u8 *)":1\r\n", .size = 4};
    static const struct slot_reply declined = {.value = (const u8 *)""};
    for (u32 overtakes = 0; overtakes <= 1; overtakes++) {
        struct account account = {.memory_max = MIB};
        struct connection *connection =
            connection_create(socket(AF_UNIX, SOCK_STREAM, 0), 1, 1, &account);
        struct replies *replies = &connection->replies;
        struct command second = {.class = COMMAND_READ};
        struct command first = {.class = COMMAND_READ, .is_local_read = true, .next = &second};
        (void)replies_give_slots(replies, &first, NULL, 0, false);
        (void)replies_deliver(replies, overtakes ? &second : &first,
                              overtakes ? &value : &declined);
        (void)replies_deliver(replies, overtakes ? &first : &second, &value);
        ck_assert_uint_eq(replies->deferrals.count, overtakes ? 1 : 2);
        ck_assert_uint_eq(connection_unread(connection), overtakes ? value.size : 0);
        replies_close(replies);
        connection_release(connection, 1);
    }
}
END_TEST

/* The socket takes only part of the first reply. The second must not overtake the rest of it. */
START_TEST(connection__a_large_reply_to_a_lone_read_starts_before_the_flush)
{
    enum { SIZE = 20000 };
    static u8 replies[2 * SIZE];
    begin(1);
    now.account.output_max = MIB;
    now.account.memory_max = 64 * MIB;
    size_t received = 0;
    for (size_t i = 0; i < 2; i++) {
        u8 *reply = replies + i * SIZE;
        for (size_t at = 0; at < SIZE; at++)
            reply[at] = (u8)rng_range(&now.rng, 'a', 'z');
        reply[0] = '+';
        memcpy(reply + SIZE - 2, "\r\n", 2);
        const struct command read = {.slot = give_slots(COMMAND_READ, 1)};
        note(replies_deliver(&now.connection->replies, &read,
                             &(struct slot_reply){.value = reply, .size = SIZE}));
        connection_release(now.connection, 1);
        ssize_t got = recv(now.client, now.partial + received, SIZE, MSG_DONTWAIT);
        ck_assert(i == 0 ? got > 0 && got < SIZE : got < 0);
        received += i == 0 ? (size_t)got : 0;
    }
    while (received < sizeof(replies)) {
        port_sends();
        ssize_t got = recv(now.client, now.partial + received, SIZE, MSG_DONTWAIT);
        ck_assert_int_gt(got, 0);
        received += (size_t)got;
    }
    ck_assert_mem_eq(now.partial, replies, sizeof(replies));
    ck_assert_uint_eq(atomic_load(&now.account.output_bytes), sizeof(replies));
    server_sends();
    end();
}
END_TEST

UNIT_MAIN("connection")
