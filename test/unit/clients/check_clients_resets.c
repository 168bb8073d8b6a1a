/* check_clients_resets.c - which commands are finished after their client has reset its connection.
 *
 * In each test a held read keeps the later commands in the port's input until the reset is known.
 */
#include "test/unit/support/clients_unit.h"

struct fixture {
    struct rig *rig;
    int other;
    int fd;
};

static struct fixture begin(u64 election_ns, const char *pipeline)
{
    struct clients_options options = rig_usual_options();
    options.election_ns = election_ns;
    struct fixture fixture = {.rig = rig_create_from(options)};
    fixture.other = dial(fixture.rig);
    fixture.fd = dial(fixture.rig);
    ask(fixture.other, "RPUSH jobs first\r\n", ":1\r\n");
    ask(fixture.fd, "CLIENT SETNAME producer\r\nEXISTS k\r\n", "+OK\r\n:0\r\n");
    rig_set(fixture.rig, &fixture.rig->held, true);
    u32 posted = rig_posted(fixture.rig);
    say(fixture.fd, pipeline);
    rig_wait_posted(fixture.rig, posted + 1);
    return fixture;
}

static bool is_listed(const struct fixture *fixture, const char *text)
{
    say(fixture->other, "CLIENT LIST\r\n");
    char *list = hear_bulk(fixture->other);
    bool found = strstr(list, text) != NULL;
    free(list);
    return found;
}

/* A reset socket has no peer address. The port sees the reset no later than the next command. */
static void reset(const struct fixture *fixture)
{
    const struct linger at_once = {.l_onoff = 1};
    ck_assert_int_eq(setsockopt(fixture->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)), 0);
    close(fixture->fd);
    while (is_listed(fixture, "name=producer") && !is_listed(fixture, " addr=?:0"))
        usleep(1000);
    ask(fixture->other, "PING\r\n", "+PONG\r\n");
}

static void expect_jobs(const struct fixture *fixture, const char *count)
{
    rig_set(fixture->rig, &fixture->rig->held, false);
    while (is_listed(fixture, "name=producer"))
        usleep(1000);
    ask(fixture->other, "RPUSH jobs last\r\n", count);
    close(fixture->other);
    rig_destroy(fixture->rig);
}

START_TEST(reset__complete_commands_are_finished)
{
    struct fixture fixture =
        begin(600 * NS_PER_S, "GET k\r\nRPUSH jobs a\r\nMULTI\r\nRPUSH jobs b\r\nEXEC\r\n"
                              "GET k\r\nRPUSH jobs c\r\nRPUSH jobs incomplete");
    reset(&fixture);
    expect_jobs(&fixture, ":5\r\n");
}
END_TEST

START_TEST(reset__nothing_more_is_read)
{
    struct fixture fixture = begin(600 * NS_PER_S, "GET k\r\nRPUSH jobs a\r\n");
    say(fixture.fd, "RPUSH jobs unread\r\n");
    reset(&fixture);
    expect_jobs(&fixture, ":3\r\n");
}
END_TEST

START_TEST(reset__old_commands_are_dropped)
{
    struct fixture fixture = begin(200 * NS_PER_MS, "GET k\r\nRPUSH jobs a\r\n");
    reset(&fixture);
    usleep(1000 * 1000);
    expect_jobs(&fixture, ":2\r\n");
}
END_TEST

START_TEST(reset__a_killed_client_finishes_nothing)
{
    struct fixture fixture = begin(600 * NS_PER_S, "GET k\r\nRPUSH jobs a\r\n");
    reset(&fixture);
    ask(fixture.other, "CLIENT KILL TYPE normal\r\n", ":1\r\n");
    expect_jobs(&fixture, ":2\r\n");
}
END_TEST

START_TEST(reset__some_commands_end_the_pipeline)
{
    static const char *const ends[] = {"QUIT", "BLPOP jobs 0", "AUTH nobody wrong"};
    for (size_t i = 0; i < ARRAY_LENGTH(ends); i++) {
        char pipeline[128];
        (void)snprintf(pipeline, sizeof(pipeline),
                       "GET k\r\nRPUSH jobs a\r\n%s\r\nRPUSH jobs b\r\nRPUSH jobs c\r\n", ends[i]);
        struct fixture fixture = begin(600 * NS_PER_S, pipeline);
        reset(&fixture);
        expect_jobs(&fixture, ":3\r\n");
    }
}
END_TEST

UNIT_MAIN("clients_resets")
