/* check_answers.c - answers go through their sinks, which are flushed once a pile. */
#include "server/replica/commands/answers.h"

#include "test/unit/support/server_unit.h"

static void answer(char client, u64 slot)
{
    server_answer(server, command_of(client, COMMAND_WRITE, slot, "x"), (const u8 *)"+OK\r\n", 5);
}

/* ---- server_flush_answers ---- */

START_TEST(server_flush_answers__each_sink_once_in_the_order_of_first_answers)
{
    begin("1");
    answer('B', 1);
    answer('A', 1);
    answer('B', 2);
    CK_TAPE("answer B1:+OK, answer A1:+OK, answer B2:+OK");
    server_flush_answers(server);
    CK_TAPE("flush B, flush A");
    server_flush_answers(server); /* nothing has come since */
    CK_TAPE("");
    answer('A', 2);
    server_flush_answers(server);
    CK_TAPE("answer A2:+OK, flush A");
    end();
}
END_TEST

START_TEST(server_flush_answers__more_sinks_than_are_noted_lose_nothing)
{
    begin("1");
    for (char client = 'A'; client < 'A' + SERVER_SINKS_MAX; client++)
        answer(client, 1);
    ck_assert_ptr_null(strstr(tape, "flush"));
    tape[0] = '\0';
    answer('A', 2); /* is noted already */
    CK_TAPE("answer A2:+OK");
    ck_assert_uint_eq(SERVER_SINKS_MAX, 8);
    answer('I', 1);
    CK_TAPE("flush A, flush B, flush C, flush D, flush E, flush F, flush G, flush H, "
            "answer I1:+OK");
    answer('A', 3);
    server_flush_answers(server);
    CK_TAPE("answer A3:+OK, flush I, flush A");
    end();
}
END_TEST

/* ---- server_answer ---- */

/* Its sink ends with its last answer: it must not be touched at the pile's end. */
START_TEST(server_answer__sinks_of_forwarded_commands_are_not_noted)
{
    begin("1");
    struct command *command = command_of('A', COMMAND_WRITE, 1, "x");
    command->forwarded = true;
    server_answer(server, command, (const u8 *)"+OK\r\n", 5);
    ck_assert_uint_eq(server->sink_count, 0);
    command = command_of('A', COMMAND_WRITE, 2, "x");
    command->forwarded = true;
    server_fail(server, command, COMMAND_UNKNOWN_OUTCOME);
    server_flush_answers(server);
    CK_TAPE("answer A1:+OK, answer A2:-TIMEOUT outcome unknown: the command ma");
    end();
}
END_TEST

/* A sink that takes answers together, as the client port does. */
static void take_all(struct command_sink *sink, struct command_list *commands, const u8 *answers)
{
    (void)sink;
    struct command *command;
    note("all of %u", commands->count);
    while ((command = command_list_take(commands)) != NULL) {
        note("%d%.*s", (int)command->slot, (int)command->answer_size, (const char *)answers);
        answers += command->answer_size;
        command_destroy(command);
    }
}

static void take_one(struct command_sink *sink, struct command *command, const u8 *answer,
                     size_t size)
{
    (void)sink;
    (void)answer;
    note("%d alone, %u bytes", (int)command->slot, (u32)size);
    command_destroy(command);
}

static void no_flush(struct command_sink *sink)
{
    (void)sink;
    note("flush");
}

START_TEST(server_answer__small_ones_go_together_when_the_pile_ends)
{
    static const struct command_sink_ops ops = {
        .answer = take_one, .flush = no_flush, .answer_all = take_all};
    static const char *answers[] = {"+a", "", "$long", "+OK"};
    static const u8 large[5000];
    struct command_sink sinks[2] = {{&ops}, {&ops}};
    begin("1");
    for (u32 i = 0; i < 4; i++) {
        struct command *command = command_create(COMMAND_WRITE, (struct span){0}, &sinks[0]);
        command->slot = i;
        server_answer(server, command, (const u8 *)answers[i], strlen(answers[i]));
    }
    CK_TAPE(""); /* nothing is said before the end of the pile */
    struct command *command = command_create(COMMAND_READ, (struct span){0}, &sinks[0]);
    server_answer(server, command, large, sizeof(large));
    CK_TAPE("0 alone, 5000 bytes");
    command = command_create(COMMAND_WRITE, (struct span){0}, &sinks[1]);
    command->slot = 7;
    server_answer(server, command, (const u8 *)"+x", 2);
    CK_TAPE("all of 4, 0+a, 1, 2$long, 3+OK"); /* another's turn */
    server_flush_answers(server);
    CK_TAPE("all of 1, 7+x, flush, flush");
    server_flush_answers(server);
    CK_TAPE("");
    end();
}
END_TEST

/* ---- server_fail ---- */

START_TEST(server_fail__says_why_and_is_flushed)
{
    begin("1");
    server_fail(server, command_of('A', COMMAND_WRITE, 1, "x"), COMMAND_BUSY);
    server_fail(server, command_of('A', COMMAND_READ, 2, "x"), COMMAND_NO_SPACE);
    server_flush_answers(server);
    CK_TAPE("answer A1:-BUSY too many commands are waiting, answer A2:-NOSPACE the disk is full, "
            "flush A");
    end();
}
END_TEST

/* ---- server_redirect ---- */

START_TEST(server_redirect__names_the_leader_and_is_flushed)
{
    begin("1");
    server->raft.leader = 3;
    struct command *command = command_of('A', COMMAND_WRITE, 1, "x");
    command->may_redirect = true;
    server_redirect(server, command);
    server_flush_answers(server);
    CK_TAPE("redirect A1>3, flush A");
    end();
}
END_TEST

UNIT_MAIN("answers")
