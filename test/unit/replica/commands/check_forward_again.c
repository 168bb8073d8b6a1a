/* check_forward_again.c - forwarded writes that have a session: what becomes of them when their
 * leader is lost, or knows no answer. */
#include "server/replica/commands/forward.h"

#include "server/clients/connection/ordering.h"
#include "test/unit/support/rules_unit.h"

enum { SESSION = 9, DEADLINE_NS = 100 };

static struct raft raft; /* server 1; server 2 leads */
static struct taker taker;
static struct forwarding forwarding;
static struct command_list again;
static struct message message; /* the newest FORWARD */
static u32 answered;           /* slot of the command that the leader's last answer was for */
static struct command_sink client;

static void note_answer(void *context, struct command *command, const u8 *answer, size_t size)
{
    (void)context, (void)answer, (void)size;
    answered = (u32)command->slot;
    command_destroy(command);
}

static void note_failure(void *context, struct command *command, enum command_failure failure)
{
    (void)context;
    ck_abort_msg("command %u fails: %s", (unsigned)command->slot, failure_words(failure));
}

static const struct forwarding_outcome outcome = {note_answer, note_failure, NULL, &again};

static void stage(void)
{
    message_release(&message);
    ck_assert(forwarding_next(&forwarding, &raft, 1000, DEADLINE_NS, &message));
}

static void put_write(u64 serial)
{
    struct block *block = block_create_copy("set", 3);
    struct span body = span_of(block, block->data, block->size);
    block_release(block);
    struct command *command = command_create(COMMAND_WRITE, body, &client);
    command->slot = command->serial = serial;
    command->owner = &client;
    forwarding_put(&forwarding, command);
}

/* Two writes are under way, under a session in which nothing has been executed. */
static void begin(void)
{
    raft_of(&raft, 3, 1, "1 1");
    raft.leader = 2;
    raft.trust.own.starts[0] = 77;
    raft.sessions =
        (struct sessions){.count = 1, .items = {{.number = SESSION, .start_id = 77, .taker = 1}}};
    forwarding_init(&forwarding, &taker);
    put_write(1);
    put_write(2);
    stage();
}

static void end(void)
{
    message_release(&message);
    ck_assert_ptr_null(again.first);
    ck_assert_uint_eq(forwarding_deadline_ns(&forwarding), UINT64_MAX);
    raft_deinit(&raft);
}

static void execute(u64 serial)
{
    struct command *command = forwarding_take_executed(&forwarding, serial);
    ck_assert_ptr_nonnull(command);
    ck_assert_uint_eq(command->slot, serial);
    command_destroy(command);
    ck_assert_ptr_null(forwarding_take_executed(&forwarding, serial));
}

/* The leader's reply to a message of so many writes. */
static void reply_to(u64 call, u32 count, const u8 *answers, u32 size)
{
    struct block *block = block_create_copy(answers, size);
    struct message reply = {.kind = MESSAGE_FORWARD_REPLY, .from = 2, .call = call};
    reply.as.forward_reply = (struct forward_reply){.result = FORWARD_DONE, .count = count};
    reply.spans[0] = (struct span){block, block->data, block->size};
    reply.span_count = 1;
    ck_assert(forwarding_replied(&forwarding, &reply, &outcome));
    message_release(&reply);
}

static void reply_to_both(const u8 *answers, u32 size)
{
    reply_to(message.call, 2, answers, size);
}

/* The leader answers none of them, and the later message first. */
START_TEST(forwarding_lost__what_was_open_goes_again_in_order)
{
    static const u8 open[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    begin();
    u64 first_call = message.call;
    put_write(3);
    stage();
    reply_to(message.call, 1, open, 4);
    reply_to(first_call, 2, open, 8);
    ck_assert_uint_eq(forwarding.open.count, 3);
    forwarding_lost(&forwarding, &outcome);
    for (u64 serial = 1; serial <= 3; serial++) {
        ck_assert_uint_eq(again.first->serial, serial);
        command_destroy(command_list_take(&again));
    }
    end();
}
END_TEST

START_TEST(forwarding_lost__writes_go_again_under_their_serials)
{
    begin();
    struct forward_request first = message.as.forward_request;
    ck_assert_uint_eq(first.session, SESSION);
    forwarding_lost(&forwarding, &outcome);
    ck_assert_uint_eq(again.count, 2);
    struct command *command;
    while ((command = command_list_take(&again)) != NULL) {
        ck_assert(command->again);
        forwarding_put(&forwarding, command);
    }
    stage();
    const struct forward_request *second = &message.as.forward_request;
    ck_assert_uint_eq(second->first_write, first.first_write);
    ck_assert_uint_eq(second->count, 2);
    ck_assert_uint_eq(second->session, SESSION);
    ck_assert_uint_gt(second->attempt, first.attempt);
    execute(1);
    execute(2);
    end();
}
END_TEST

/* The leader finds the first of them in its log already. */
START_TEST(forwarding_replied__what_the_leader_cannot_answer_waits_for_the_own_log)
{
    static const u8 answers[] = {0xff, 0xff, 0xff, 0xff, 1, 0, 0, 0, 'B'};
    begin();
    reply_to_both(answers, sizeof(answers));
    ck_assert_uint_eq(answered, 2);
    ck_assert_ptr_null(forwarding.first);
    ck_assert_uint_eq(forwarding.open.count, 1);
    ck_assert_uint_eq(forwarding_deadline_ns(&forwarding), DEADLINE_NS);
    execute(1);
    end();
}
END_TEST

/* Then the leader's answers are for those that are left. */
START_TEST(forwarding_replied__the_own_log_was_first)
{
    static const u8 answers[] = {1, 0, 0, 0, 'A', 1, 0, 0, 0, 'B'};
    begin();
    execute(1);
    reply_to_both(answers, sizeof(answers));
    ck_assert_uint_eq(answered, 2);
    end();
}
END_TEST

static const u8 one_reply[] = {3, 0, 0, 0, '_', '\r', '\n'};

/* Forwards a read that follows the two writes, in a message of its own. Returns the call. */
static u64 send_read(void *connection, u32 slot, bool after_write)
{
    struct command *read = command_create(COMMAND_READ, command_order_body(0), &client);
    read->owner = connection;
    read->slot = read->arrival = slot;
    read->serial = 2;
    read->after_write = after_write;
    forwarding_put(&forwarding, read);
    stage();
    return message.call;
}

static void expect_retried(u64 slot)
{
    ck_assert_ptr_nonnull(again.first);
    ck_assert_uint_eq(again.first->slot, slot);
    command_destroy(command_list_take(&again));
}

START_TEST(forwarding_replied__a_read_waits_for_the_writes_of_its_connection)
{
    begin();
    reply_to(send_read(&client, 3, true), 1, one_reply, sizeof(one_reply));
    ck_assert_uint_ne(answered, 3);
    reply_to(send_read(&taker, 9, true), 1, one_reply, sizeof(one_reply));
    ck_assert_uint_eq(answered, 9); /* another connection is not held up */
    execute(1);
    ck_assert_uint_eq(forwarding_deadline_ns(&forwarding), DEADLINE_NS);
    execute(2);
    ck_assert_uint_eq(forwarding_deadline_ns(&forwarding), 1);
    forwarding_retry_deferred(&forwarding, &raft, 1, &again);
    expect_retried(3);
    end();
}
END_TEST

START_TEST(forwarding_retry_deferred__a_lost_read_does_not_hold_up_another_connection)
{
    begin();
    raft.heartbeat_ns = 10;
    (void)send_read(&taker, 3, false); /* its reply is lost */
    reply_to(send_read(&taker, 4, false), 1, one_reply, sizeof(one_reply));
    reply_to(send_read(&client, 5, true), 1, one_reply, sizeof(one_reply));
    execute(1);
    execute(2);
    forwarding_retry_deferred(&forwarding, &raft, 1, &again);
    ck_assert_uint_eq(forwarding_deadline_ns(&forwarding), 11);
    forwarding_retry_deferred(&forwarding, &raft, 11, &again);
    for (u64 slot = 3; slot <= 5; slot++)
        expect_retried(slot);
    end();
}
END_TEST

START_TEST(forwarding_unsent__later_reads_are_retried_with_an_earlier_one)
{
    begin();
    execute(1);
    execute(2);
    u64 first = send_read(&client, 3, false);
    reply_to(send_read(&client, 4, false), 1, one_reply, sizeof(one_reply));
    (void)send_read(&client, 5, false);
    forwarding_unsent(&forwarding, first, &outcome);
    for (u64 slot = 3; slot <= 5; slot++)
        expect_retried(slot);
    end();
}
END_TEST

START_TEST(forwarding_unsent__a_write_after_an_unsent_retry_may_be_executed)
{
    begin();
    forwarding_lost(&forwarding, &outcome);
    command_list_move(&forwarding.writes, &again);
    stage();
    u64 retry = message.call;
    put_write(3);
    stage();
    forwarding_unsent(&forwarding, retry, &outcome);
    ck_assert(again.last->again);
    for (u64 slot = 1; slot <= 3; slot++)
        expect_retried(slot);
    end();
}
END_TEST

START_TEST(ordering_submit__marks_the_reads_that_follow_a_marked_read)
{
    struct ordering ordering = {.writes = 1};
    struct command read = {.class = COMMAND_READ};
    ordering_submit(&ordering, &read);
    ordering_complete(&ordering, COMMAND_WRITE, false);
    ordering_submit(&ordering, &read);
    ck_assert(read.after_write);
    ordering_complete(&ordering, COMMAND_READ, false);
    ordering_complete(&ordering, COMMAND_READ, false);
    ordering_submit(&ordering, &read);
    ck_assert(!read.after_write);
}
END_TEST

START_TEST(forward_unpack__an_oversized_reply_is_left_to_the_own_log)
{
    static const u8 large[300] = "+";
    struct outbox outbox;
    struct command_list commands = {0};
    begin();
    outbox_init(&outbox);
    ck_assert(forward_unpack(&raft, &message, 0, 200, &outbox, &commands));
    command_answer(command_list_take(&commands), large, sizeof(large));
    command_answer(command_list_take(&commands), large, 3);
    struct outbox_item *item = outbox_take_early(&outbox);
    ck_assert(forwarding_replied(&forwarding, &item->message, &outcome));
    ck_assert_uint_eq(answered, 2);
    execute(1);
    outbox_item_destroy(item);
    outbox_deinit(&outbox);
    end();
}
END_TEST

UNIT_MAIN("forward_again")
