/* check_barrier.c - who wants nothing but that this server has applied enough. */
#include "server/replica/commands/barrier.h"

#include "server/replica/commands/follow.h"
#include "test/unit/support/server_unit.h"

/* Entries 1 to 3 are in its log, and committed is what the test says. */
static void begin_behind(void)
{
    begin("1 1 1");
    server->raft.commit_index = 1;
    ck_assert(server_flush(server, NULL));
    tape[0] = '\0';
}

static void commit(u64 index)
{
    server->raft.commit_index = index;
    ck_assert(server_flush(server, NULL));
}

START_TEST(barrier_is__a_read_without_a_question)
{
    begin("1");
    struct command *commands[] = {command_of('A', COMMAND_READ, 1, ""),
                                  command_of('A', COMMAND_READ, 2, "x"),
                                  command_of('A', COMMAND_WRITE, 3, "")};
    ck_assert(barrier_is(commands[0]));
    ck_assert(!barrier_is(commands[1]));
    ck_assert(!barrier_is(commands[2]));
    for (u32 i = 0; i < 3; i++)
        command_fail(commands[i], COMMAND_STOPPING);
    end();
}
END_TEST

START_TEST(barrier_hold__is_answered_when_as_much_is_applied)
{
    begin_behind();
    barrier_hold(server, command_of('A', COMMAND_READ, 1, ""), (const u8 *)":3\r\n", 4);
    barrier_hold(server, command_of('B', COMMAND_READ, 1, ""), (const u8 *)":2\r\n", 4);
    commit(1);
    CK_TAPE("");
    commit(2);
    CK_TAPE("apply 2:x, answer B1::2, flush B");
    commit(3);
    CK_TAPE("apply 3:x, answer A1::3, flush A");
    barrier_hold(server, command_of('A', COMMAND_READ, 2, ""), (const u8 *)":3\r\n", 4);
    commit(3);
    CK_TAPE("answer A2::3, flush A");
    end();
}
END_TEST

START_TEST(barrier_hold__what_is_no_index_is_the_answer)
{
    begin_behind();
    barrier_hold(server, command_of('A', COMMAND_READ, 1, ""), (const u8 *)"-ERR no\r\n", 9);
    CK_TAPE("answer A1:-ERR no");
    end();
}
END_TEST

START_TEST(barrier_settle__nobody_waits_for_ever)
{
    begin_behind();
    server->options.forward_timeout_ns = 1;
    barrier_hold(server, command_of('A', COMMAND_READ, 1, ""), (const u8 *)":3\r\n", 4);
    commit(2);
    ck_assert_ptr_nonnull(strstr(tape, "answer A1:-BUSY this server has not caught"));
    tape[0] = '\0';
    end();
}
END_TEST

UNIT_MAIN("barrier")
