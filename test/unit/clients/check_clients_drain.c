/* check_clients_drain.c - where a stopping port cuts its connections, and that they get replies to
 * all that was executed. */
#include "common/clock.h"
#include "test/unit/support/clients_unit.h"

#define LONG_NS (1000 * NS_PER_S)

static const char stopping[] = "-CLUSTERDOWN this server is stopping; nothing was executed\r\n";

/* clients_drain on a thread of its own, as it blocks. */
struct drain {
    struct rig *rig;
    struct thread thread;
    struct drain_plan plan;
    bool completed;
};

static void drain_run(void *context)
{
    struct drain *drain = context;
    drain->completed = clients_drain(drain->rig->clients, drain->plan);
}

static bool is_listening(u16 port)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(fd, 0);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    bool connected = connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0;
    close(fd);
    return connected;
}

/* Returns when the listeners are closed. `elapsed_ns` of the grace period have already passed. */
static void drain_start(struct drain *drain, struct rig *rig, u64 grace_ns, u64 elapsed_ns)
{
    struct error error;
    u16 port = clients_port(rig->clients);
    drain->rig = rig;
    drain->plan.began_ns = clock_monotonic_ns() - elapsed_ns;
    drain->plan.grace_ns = grace_ns;
    drain->plan.deadline_ns = clock_monotonic_ns() + 2 * LONG_NS;
    ck_assert_int_eq(thread_start(&drain->thread, "drain", drain_run, drain, &error), ERROR_NONE);
    while (is_listening(port))
        usleep(1000);
}

static void drain_finish(struct drain *drain, u32 executed)
{
    thread_join(&drain->thread);
    ck_assert(drain->completed);
    ck_assert_uint_eq(rig_posted(drain->rig), executed);
    rig_destroy(drain->rig);
}

static int dial_and_ping(struct rig *rig)
{
    int fd = dial(rig);
    ask(fd, "PING\r\n", "+PONG\r\n");
    return fd;
}

/* The end of the stream, and not a reset. */
static void expect_clean_end(int fd)
{
    char byte;
    ck_assert_int_eq(recv(fd, &byte, 1, 0), 0);
    close(fd);
}

START_TEST(clients_drain__serves_in_the_grace_period_and_ends_with_the_reply)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int fd = dial_and_ping(rig);
    drain_start(&drain, rig, LONG_NS, 0);
    ask(fd, "PING\r\n", "+PONG\r\n");
    ask(fd, "SET a 1\r\nSET b 2\r\n", "+OK\r\n+OK\r\n");
    expect_clean_end(fd);
    drain_finish(&drain, 2);
}
END_TEST

/* A pool's next command could cross the close. */
START_TEST(clients_drain__keeps_an_idle_connection_through_the_grace_period)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int fd = dial_and_ping(rig);
    drain_start(&drain, rig, 20 * NS_PER_S, 0);
    usleep(2200 * 1000);
    ask(fd, "SET a 1\r\n", "+OK\r\n");
    expect_clean_end(fd);
    drain_finish(&drain, 1);
}
END_TEST

/* redis-py sends a long pipeline in parts, and would resend the first too. */
START_TEST(clients_drain__waits_for_the_next_part_of_a_pipeline)
{
    for (bool was_prompt = false; !was_prompt;) {
        struct rig *rig = rig_create_usual();
        struct drain drain = {0};
        int fd = dial_and_ping(rig);
        drain_start(&drain, rig, LONG_NS, 0);
        u64 began_ns = clock_monotonic_ns();
        say(fd, "SET a 1\r\n");
        usleep(20 * 1000);
        say(fd, "SET b 2\r\n");
        was_prompt = clock_monotonic_ns() - began_ns < 50 * NS_PER_MS;
        if (was_prompt)
            expect(fd, "+OK\r\n+OK\r\n");
        close(fd);
        thread_join(&drain.thread);
        rig_destroy(rig);
    }
}
END_TEST

START_TEST(clients_drain__replies_to_what_it_accepted_and_reads_no_more)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int idle = dial_and_ping(rig); /* the oldest connection is cut last */
    int waits = dial_and_ping(rig);
    rig_set(rig, &rig->held, true);
    say(waits, "SET a 1\r\nSET b 2\r\n");
    rig_wait_posted(rig, 2);
    usleep(PIPELINE_PAUSE_NS / NS_PER_US);
    drain_start(&drain, rig, 0, 0);
    expect_clean_end(idle);
    say(waits, "SET c 3\r\nPING\r\n");
    usleep(400 * 1000); /* beyond the last resort */
    rig_set(rig, &rig->held, false);
    expect(waits, "+OK\r\n+OK\r\n");
    expect_clean_end(waits);
    drain_finish(&drain, 2);
}
END_TEST

START_TEST(clients_drain__lets_a_transaction_and_a_partial_command_finish)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int idle = dial_and_ping(rig);
    int open = dial_and_ping(rig);
    int partial = dial_and_ping(rig);
    ask(open, "MULTI\r\n", "+OK\r\n");
    ask(partial, "PING\r\n*3\r\n$3\r\nSET\r\n$1\r\nb\r\n", "+PONG\r\n");
    drain_start(&drain, rig, LONG_NS, LONG_NS);
    expect_clean_end(idle);
    ask(open, "SET a 1\r\nEXEC\r\n", "+QUEUED\r\n*1\r\n+OK\r\n");
    ask(partial, "$1\r\n2\r\n", "+OK\r\n");
    expect_clean_end(open);
    expect_clean_end(partial);
    drain_finish(&drain, 2);
}
END_TEST

/* ioredis would send the transaction on a new connection, without the WATCH. */
START_TEST(clients_drain__lets_a_transaction_finish_whose_watch_has_no_reply_yet)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int idle = dial_and_ping(rig); /* the oldest connection is cut last */
    int fd = dial_and_ping(rig);
    rig_set(rig, &rig->held, true);
    say(fd, "WATCH a\r\n");
    rig_wait_posted(rig, 1);
    drain_start(&drain, rig, LONG_NS, LONG_NS);
    expect_clean_end(idle);
    rig_set(rig, &rig->held, false);
    expect(fd, "+OK\r\n");
    ask(fd, "MULTI\r\nSET a 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    expect_clean_end(fd);
    drain_finish(&drain, 2);
}
END_TEST

START_TEST(clients_drain__does_not_wait_for_a_watch_that_has_ended)
{
    static const char *const endings[][2] = {{"UNWATCH\r\n", "+OK\r\n"},
                                             {"RESET\r\n", "+RESET\r\n"},
                                             {"MULTI\r\nDISCARD\r\n", "+OK\r\n+OK\r\n"}};
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int fds[ARRAY_LENGTH(endings)];
    for (u32 i = 0; i < ARRAY_LENGTH(endings); i++) {
        fds[i] = dial(rig);
        ask(fds[i], "WATCH a\r\n", "+OK\r\n");
        ask(fds[i], endings[i][0], endings[i][1]);
    }
    drain_start(&drain, rig, LONG_NS, LONG_NS);
    for (u32 i = 0; i < ARRAY_LENGTH(endings); i++)
        expect_clean_end(fds[i]);
    drain_finish(&drain, ARRAY_LENGTH(endings));
}
END_TEST

START_TEST(clients_drain__cuts_inside_waiting_input_as_a_last_resort)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int open = dial_and_ping(rig);
    int waits = dial_and_ping(rig);
    ask(open, "SET a 1\r\nWATCH a\r\n", "+OK\r\n+OK\r\n"); /* an idle watcher, despite its effect */
    rig_set(rig, &rig->held, true);
    say(waits, "GET b\r\nSET b 1\r\n"); /* the write waits for the read */
    rig_wait_posted(rig, 3);
    drain_start(&drain, rig, 0, 0);
    expect_clean_end(open);
    rig_set(rig, &rig->held, false);
    expect(waits, "$-1\r\n");
    expect_clean_end(waits);
    drain_finish(&drain, 3);
}
END_TEST

/* A library would resend the whole pipeline, with the write that has its reply. */
START_TEST(clients_drain__waits_for_the_rest_of_a_pipeline_that_has_had_an_effect)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int reads = dial_and_ping(rig);
    int writes = dial_and_ping(rig);
    ask(reads, "GET a\r\nGET", "$-1\r\n");
    ask(writes, "INCR a\r\nINCR", ":1\r\n");
    drain_start(&drain, rig, 0, 0);
    expect_clean_end(reads);
    ask(writes, " a\r\n", ":2\r\n");
    expect_clean_end(writes);
    drain_finish(&drain, 3);
}
END_TEST

/* After a close, ioredis would run the rest of the transaction alone. */
START_TEST(clients_drain__waits_for_the_rest_of_an_open_multi)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int reads = dial_and_ping(rig);
    int open = dial_and_ping(rig);
    ask(reads, "GET a\r\nGET", "$-1\r\n");
    ask(open, "MULTI\r\nINCR a\r\n", "+OK\r\n+QUEUED\r\n");
    drain_start(&drain, rig, 0, 0);
    expect_clean_end(reads);
    ask(open, "EXEC\r\n", "*1\r\n:1\r\n");
    expect_clean_end(open);
    drain_finish(&drain, 2);
}
END_TEST

START_TEST(clients_drain__cuts_before_a_balancer_that_cannot_drain)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int fd = dial_and_ping(rig);
    ck_assert_int_eq(
        clients_advise_balancer(rig->clients, (struct balancer_check){.is_ready = true}),
        BALANCER_OPEN);
    ask(fd, "INCR a\r\nINCR", ":1\r\n");
    drain_start(&drain, rig, 0, 0);
    expect_clean_end(fd);
    drain_finish(&drain, 1);
}
END_TEST

START_TEST(clients_drain__keeps_the_socket_until_the_replies_are_acknowledged)
{
    enum { SIZE = 12000 };
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int idle = dial_and_ping(rig);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(fd, 0);
    const int window = 1024;
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &window, sizeof(window)), 0);
    dial_with(rig, fd);
    static char request[SIZE + 32];
    (void)snprintf(request, sizeof(request), "ECHO %0*d\r\nSET a 1\r\n", SIZE, 0);
    say(fd, request);
    rig_wait_posted(rig, 1);
    usleep(PIPELINE_PAUSE_NS / NS_PER_US);
    drain_start(&drain, rig, 0, 0);
    expect_clean_end(idle);
    usleep(400 * 1000);
    say(fd, "SET b 2\r\n"); /* a closed socket would answer this with a reset */
    free(hear_bulk(fd));
    expect(fd, "+OK\r\n");
    expect_clean_end(fd);
    drain_finish(&drain, 1);
}
END_TEST

START_TEST(clients_drain__does_not_wait_for_an_idle_client_to_close)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {0};
    int fd = dial_and_ping(rig);
    drain_start(&drain, rig, NS_PER_S, 0);
    drain_finish(&drain, 0);
    expect_clean_end(fd);
}
END_TEST

START_TEST(clients_drain__a_removed_server_refuses_all_that_needs_it)
{
    struct rig *rig = rig_create_usual();
    struct drain drain = {.plan.refuses = true};
    int fd = dial(rig);
    say(fd, "PI"); /* it is not idle */
    drain_start(&drain, rig, 0, 0);
    say(fd, "NG\r\nGET key\r\nSET key value\r\nCONFIG SET heartbeat 20ms\r\nCONFIG RESETSTAT\r\n"
            "RAFT.SNAPSHOT\r\nRAFT.TRANSFER\r\nRAFT.BACKUP 1 1 1 1 0 1\r\nGET\r\nECHO x\r\n");
    expect(fd, "+PONG\r\n");
    for (int i = 0; i < 7; i++)
        expect(fd, stopping);
    expect(fd, "-ERR wrong number of arguments for 'get' command\r\n$1\r\nx\r\n");
    expect_clean_end(fd);
    drain_finish(&drain, 0);
}
END_TEST

START_TEST(clients_drain__without_clients_at_once)
{
    struct rig *rig = rig_create_usual();
    struct drain_plan plan = {
        .began_ns = clock_monotonic_ns(), .grace_ns = LONG_NS, .deadline_ns = UINT64_MAX};
    ck_assert(clients_drain(rig->clients, plan));
    ck_assert(clients_drain(rig->clients, plan));
    rig_destroy(rig);
}
END_TEST

START_TEST(clients_drain__ends_at_its_deadline)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    say(fd, "SET a 1\r\n");
    rig_wait_posted(rig, 1);
    struct drain_plan plan = {.began_ns = clock_monotonic_ns()};
    plan.deadline_ns = plan.began_ns + 200 * NS_PER_MS;
    ck_assert(!clients_drain(rig->clients, plan));
    ck_assert_uint_ge(clock_monotonic_ns(), plan.deadline_ns);
    rig_set(rig, &rig->held, false);
    expect(fd, "+OK\r\n"); /* nothing was taken away */
    close(fd);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_drain")
