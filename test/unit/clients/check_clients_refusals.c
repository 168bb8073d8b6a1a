/* check_clients_refusals.c - a pipeline whose first reply is -CLUSTERDOWN can be resent whole. */
#include "test/unit/support/clients_unit.h"

static const char no_leader[] = "-CLUSTERDOWN no leader is known; nothing was executed\r\n";

/* Fails the oldest command that the held server has. */
static void refuse_oldest(struct rig *rig)
{
    mutex_lock(&rig->lock);
    struct command *command = command_list_take(&rig->waiting);
    mutex_unlock(&rig->lock);
    struct command_sink *sink = command->sink;
    command_fail(command, COMMAND_NO_LEADER);
    sink->ops->flush(sink);
}

static int send_held(struct rig *rig, const char *pipeline, u32 posted)
{
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    say(fd, pipeline);
    rig_wait_posted(rig, posted);
    return fd;
}

START_TEST(refusal__covers_messages_in_slots)
{
    struct rig *rig = rig_create_usual();
    int fd = send_held(rig, "INCR a\r\nPUBLISH c m\r\nPUBLISH c m\r\n", 1);
    refuse_oldest(rig);
    rig_set(rig, &rig->held, false);
    for (int i = 0; i < 3; i++)
        expect(fd, no_leader);
    ask(fd, "PUBLISH c m\r\n", ":0\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(refusal__covers_all_that_has_arrived)
{
    struct rig *rig = rig_create_usual();
    int fd = send_held(rig, "GET a\r\nINCR a\r\nPING\r\n", 1);
    /* The port leaves these in the socket while INCR waits. */
    say(fd, "PUBLISH c m\r\nMULTI\r\nINCR a\r\nEXEC\r\nBLPOP l 0\r\nINCR ");
    refuse_oldest(rig);
    rig_set(rig, &rig->held, false);
    const char *const replies[] = {no_leader, no_leader,     "+PONG\r\n", no_leader,
                                   "+OK\r\n", "+QUEUED\r\n", no_leader,   no_leader};
    for (size_t i = 0; i < ARRAY_LENGTH(replies); i++)
        expect(fd, replies[i]);
    ask(fd, "a\r\n", no_leader);
    ask(fd, "INCR a\r\n", ":1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(refusal__is_busy_if_a_later_write_ran)
{
    struct rig *rig = rig_create_usual();
    int fd = send_held(rig, "INCR a\r\nINCR b\r\n", 2);
    refuse_oldest(rig);
    rig_set(rig, &rig->held, false);
    expect(fd, "-BUSY this command was refused for lack of a leader, but later ones may have run"
               "\r\n:1\r\n");
    ask(fd, "INCR a\r\n", ":1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(refusal__keeps_its_code_if_the_later_writes_are_refused)
{
    struct rig *rig = rig_create_usual();
    int fd = send_held(rig, "INCR a\r\nINCR b\r\n", 2);
    refuse_oldest(rig);
    refuse_oldest(rig);
    rig_set(rig, &rig->held, false);
    expect(fd, no_leader);
    expect(fd, no_leader);
    ask(fd, "INCR a\r\n", ":1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_refusals")
