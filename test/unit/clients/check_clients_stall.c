/* check_clients_stall.c - the port while the server's thread has stalled: everybody is answered in
 * time, and once. */
#include "common/clock.h"
#include "test/unit/support/clients_unit.h"

static const char stalled[] =
    "-CLUSTERDOWN this server has stalled, see INFO raft; nothing was executed\r\n";
static const char unknown[] =
    "-TIMEOUT outcome unknown: the command may or may not have been executed\r\n";

/* As the watcher does it. */
static void stall(struct rig *rig, u64 patience_ns)
{
    atomic_store(&rig->liveness.patience_ns, patience_ns);
    atomic_store(&rig->liveness.on_disk, true);
    rig_stall(rig);
}

static void go_on(struct rig *rig)
{
    atomic_store(&rig->liveness.stalled_ns, 0);
    clients_wake(rig->clients);
    rig_set(rig, &rig->held, false);
}

START_TEST(stall__what_is_new_is_refused_and_what_needs_no_server_is_answered)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "SET key value\r\n", "+OK\r\n");
    stall(rig, NS_PER_S);
    u32 posted = rig_posted(rig);
    ask(fd, "PING\r\n", "+PONG\r\n");
    ask(fd, "GET key\r\n", stalled);
    ask(fd, "SET key 2\r\n", stalled);
    ask(fd, "CONFIG SET heartbeat 20ms\r\n", stalled);
    ask(fd, "RAFT.SNAPSHOT\r\n", stalled);
    ask(fd, "SET key\r\n", "-ERR wrong number of arguments for 'set' command\r\n");
    say(fd, "RAFT.STATUS\r\n");
    char *text = hear_bulk(fd);
    ck_assert_ptr_nonnull(strstr(text, "raft_stalled_ms:"));
    ck_assert_ptr_nonnull(strstr(text, "raft_stalled_on:disk"));
    ck_assert_ptr_nonnull(strstr(text, "raft_current_term:7"));
    free(text);
    ck_assert_uint_eq(rig_posted(rig), posted);
    go_on(rig);
    ask(fd, "GET key\r\n", "$5\r\nvalue\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(stall__a_rejected_watch_aborts_the_next_exec)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    stall(rig, NS_PER_S);
    ask(fd, "WATCH k\r\n", stalled);
    go_on(rig);
    ask(fd, "MULTI\r\nSET k 1\r\nEXEC\r\n",
        "+OK\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of previous errors.\r\n");
    ask(fd, "WATCH\r\n", "-ERR wrong number of arguments for 'watch' command\r\n");
    ask(fd, "MULTI\r\nSET k 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(stall__what_is_under_way_is_given_up_in_time_and_in_order)
{
    struct rig *rig = rig_create_usual();
    int writer = dial(rig);
    int reader = dial(rig);
    int asker = dial(rig);
    ask(reader, "SET key value\r\n", "+OK\r\n");
    rig_set(rig, &rig->held, true);
    say(writer, "SET a 1\r\nSET b 2\r\nPING\r\nGET a\r\nSET c 3\r\n");
    say(reader, "GET key\r\nECHO x\r\n");
    say(asker, "INFO raft\r\n");
    rig_wait_posted(rig, 6); /* SET c waits for GET a, in the port */
    u64 began_ns = clock_monotonic_ns();
    stall(rig, NS_PER_S);
    char *text = hear_bulk(asker);
    ck_assert_ptr_nonnull(strstr(text, "raft_stalled_ms:"));
    free(text);
    ck_assert_uint_lt(clock_monotonic_ns() - began_ns, NS_PER_S);
    expect(writer, unknown);
    expect(writer, unknown);
    expect(writer, "+PONG\r\n");
    expect(writer, stalled);
    expect(writer, stalled); /* what waited for that read is new */
    expect(reader, stalled);
    expect(reader, "$1\r\nx\r\n");
    ck_assert_uint_ge(clock_monotonic_ns() - began_ns, NS_PER_S / 2);
    /* The late answers are dropped: each next answer is that to the next question. */
    go_on(rig);
    ask(writer, "GET b\r\n", "$1\r\n2\r\n");
    ask(reader, "GET key\r\n", "$5\r\nvalue\r\n");
    say(asker, "RAFT.STATUS\r\n");
    text = hear_bulk(asker);
    ck_assert_ptr_nonnull(strstr(text, "raft_stalled_ms:0\r\n"));
    ck_assert_ptr_nonnull(strstr(text, "raft_current_term:7\r\n"));
    free(text);
    close(writer);
    close(reader);
    close(asker);
    rig_destroy(rig);
}
END_TEST

START_TEST(stall__late_answers_go_nowhere_while_others_wait)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    rig_set(rig, &rig->backwards, true);
    say(fd, "SET a 1\r\nSET b 2\r\n");
    rig_wait_posted(rig, 2);
    stall(rig, 300 * NS_PER_MS);
    expect(fd, unknown);
    expect(fd, unknown);
    atomic_store(&rig->liveness.stalled_ns, 0);
    clients_wake(rig->clients);
    ask(fd, "PING\r\n", "+PONG\r\n");
    say(fd, "SET c 3\r\n"); /* behind two whose answers are still to come */
    rig_wait_posted(rig, 3);
    rig_set(rig, &rig->held, false);
    expect(fd, "+OK\r\n");
    ask(fd, "MGET a b c\r\n", "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(stall__server_that_takes_nothing_is_a_stalled_one)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->refuses, true);
    ask(fd, "GET key\r\n",
        "-BUSY too many commands are waiting; nothing was executed, try again\r\n");
    stall(rig, NS_PER_S);
    ask(fd, "GET key\r\n", stalled);
    say(fd, "RAFT.STATUS\r\n");
    free(hear_bulk(fd));
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(stall__port_that_has_stopped_does_not_look)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    say(fd, "SET a 1\r\n");
    rig_wait_posted(rig, 1);
    stall(rig, 600 * NS_PER_S);
    ask(fd, "PING\r\nGET a\r\n", "");
    usleep(100 * 1000);
    rig_destroy(rig); /* which takes away what says so */
    close(fd);
}
END_TEST

START_TEST(stall__the_next_read_is_ordered_after_a_timed_out_write)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    say(fd, "SET a 1\r\n");
    rig_wait_posted(rig, 1);
    stall(rig, NS_PER_MS);
    expect(fd, unknown);
    go_on(rig);
    ask(fd, "GET a\r\n", "$1\r\n1\r\n");
    ask(fd, "GET a\r\n", "$1\r\n1\r\n");
    ck_assert_uint_eq(rig_posted(rig), 3);
    ck_assert_str_eq(rig->story, "WrR");
    close(fd);
    rig_destroy(rig);
}
END_TEST

static struct rig *rig_create_waiting(u64 leader_wait_ns)
{
    struct clients_options options = rig_usual_options();
    options.leader_wait_ns = leader_wait_ns;
    return rig_create_from(options);
}

/* Returns after the port has read all that was sent before on other connections. */
static void pass_rounds(struct rig *rig)
{
    int fd = dial(rig);
    ask(fd, "PING\r\n", "+PONG\r\n");
    ask(fd, "PING\r\n", "+PONG\r\n");
    close(fd);
}

START_TEST(stall__shorter_than_leader_wait_causes_no_error)
{
    struct rig *rig = rig_create_waiting(600 * NS_PER_S);
    int early = dial(rig);
    int late = dial(rig);
    rig_set(rig, &rig->held, true);
    say(early, "SET a 1\r\n");
    rig_wait_posted(rig, 1);
    stall(rig, 0);
    pass_rounds(rig);
    say(early, "INCR a\r\nGET a\r\n");
    say(late, "RAFT.STATUS\r\nSET b 1\r\n");
    free(hear_bulk(late));
    pass_rounds(rig);
    ck_assert_uint_eq(rig_posted(rig), 1);
    go_on(rig);
    expect(early, "+OK\r\n:2\r\n$1\r\n2\r\n");
    expect(late, "+OK\r\n");
    close(early);
    close(late);
    rig_destroy(rig);
}
END_TEST

START_TEST(stall__longer_than_leader_wait_refuses_the_waiting_commands)
{
    struct rig *rig = rig_create_waiting(600 * NS_PER_S);
    int fd = dial(rig);
    ask(fd, "SET a 1\r\n", "+OK\r\n");
    stall(rig, 0);
    pass_rounds(rig);
    say(fd, "SET a 2\r\nGET a\r\n");
    pass_rounds(rig);
    clients_tune(rig->clients, &(struct clients_options){.connections_max = 100});
    expect(fd, stalled);
    expect(fd, stalled);
    go_on(rig);
    ask(fd, "GET a\r\n", "$1\r\n1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_stall")
