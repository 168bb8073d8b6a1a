/* check_ordering.c - which path a read takes, and what a write waits for. */
#include "server/clients/connection/ordering.h"
#include "test/unit/support/unit.h"

static struct command submit(struct ordering *ordering, enum command_class class)
{
    struct command command = {.class = class};
    if (class == COMMAND_READ && ordering_logs_read(ordering))
        command = (struct command){.class = COMMAND_WRITE, .logged_read = true};
    ordering_submit(ordering, &command);
    return command;
}

START_TEST(ordering__a_write_waits_only_for_unlogged_reads)
{
    struct ordering ordering = {0};
    ck_assert(!submit(&ordering, COMMAND_READ).logged_read);
    ck_assert(!ordering_may_write(&ordering));
    ordering_complete(&ordering, COMMAND_READ, false);
    (void)submit(&ordering, COMMAND_WRITE);
    ck_assert(submit(&ordering, COMMAND_READ).logged_read);
    ck_assert(ordering_may_write(&ordering));
}
END_TEST

START_TEST(ordering__reads_leave_the_log_once_the_write_is_answered)
{
    struct ordering ordering = {0};
    (void)submit(&ordering, COMMAND_WRITE);
    ck_assert(submit(&ordering, COMMAND_READ).logged_read);
    ordering_complete(&ordering, COMMAND_WRITE, false);
    struct command read = submit(&ordering, COMMAND_READ);
    ck_assert(!read.logged_read && read.after_write);
    ordering_complete(&ordering, COMMAND_READ, true);
    ordering_complete(&ordering, COMMAND_READ, false);
    ck_assert(!submit(&ordering, COMMAND_READ).after_write);
}
END_TEST

START_TEST(ordering__a_logged_read_does_not_settle_a_timeout)
{
    struct ordering ordering = {0};
    ordering_note_failure(&ordering, COMMAND_WRITE, COMMAND_UNKNOWN_OUTCOME);
    ordering_note_success(&ordering, COMMAND_READ, true);
    ck_assert(submit(&ordering, COMMAND_READ).after_write);
}
END_TEST

START_TEST(ordering__no_read_is_local_until_a_timeout_is_settled)
{
    struct ordering ordering = {0};
    ordering_note_failure(&ordering, COMMAND_WRITE, COMMAND_UNKNOWN_OUTCOME);
    ck_assert_int_eq(ordering_read_path(&ordering, 1), READ_LINEARIZABLE);
    ordering_note_success(&ordering, COMMAND_READ, false);
    ck_assert_int_eq(ordering_read_path(&ordering, 1), READ_LOCAL);
}
END_TEST

UNIT_MAIN("ordering")
