/* check_clients_lanes.c - a gateway's lane at the client port: its moves, its login and its limits.
 * The tests play the gateway. */
#include "test/unit/support/links_unit.h"

/* ---- moves ---- */

static void move_here(struct link *link, u32 number, const char *preamble, const char *resent)
{
    attach_resent(link, number, "127.0.0.1:1", (u32)strlen(preamble), (u32)strlen(resent));
    lane_say(link, number, preamble);
    lane_say(link, number, resent);
}

/* The rig must be held. Requires that the port has submitted exactly these commands, as in
 * rig.story, that it waits for the last one, and that lane 1 has no reply. Then executes that one.
 */
static void step(struct rig *rig, struct link *link, const char *story)
{
    sync_link(link);
    sync_link(link);
    ck_assert_uint_eq(link->lanes[1].bytes.size, 0);
    mutex_lock(&rig->lock);
    ck_assert_str_eq(rig->story, story);
    ck_assert_uint_eq(rig->waiting.count, 1);
    struct command *command = command_list_take(&rig->waiting);
    mutex_unlock(&rig->lock);
    struct command_sink *sink = command->sink;
    if (!rig_answer_check(rig, command))
        rig_execute(rig, command, false);
    rig_give(rig);
    sink->ops->flush(sink);
}

static struct rig *create_held(void)
{
    struct rig *rig = create(rig_usual_options());
    rig->shows_checks = true;
    rig_set(rig, &rig->held, true);
    return rig;
}

/* The reply to the opening entry can come from the leader, before this server has applied it. */
START_TEST(move__confirms_the_login_then_opens_the_lane_then_waits_at_a_barrier)
{
    struct rig *rig = create_held();
    struct link *link = link_open(rig);
    move_here(link, 1, GATEWAY_RESUME, "PING\r\n");
    step(rig, link, "R");
    step(rig, link, "RW");
    step(rig, link, "RWR");
    lane_expect(link, 1, "+PONG\r\n");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(move__without_unanswered_input_logs_nothing_and_waits_at_a_barrier)
{
    struct rig *rig = create_held();
    struct link *link = link_open(rig);
    move_here(link, 1, GATEWAY_RESUME, "");
    lane_say(link, 1, "PING\r\n");
    step(rig, link, "R");
    step(rig, link, "RR");
    lane_expect(link, 1, "+PONG\r\n");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(move__a_subscriber_is_sent_back_while_the_memory_limit_is_exceeded)
{
    struct rig *rig = create(rig_usual_options());
    struct account *account = &rig->clients->account;
    struct link *link = link_open(rig);
    account_add(account, account->memory_max); /* which no eviction frees */
    move_here(link, 1, "SUBSCRIBE c\r\n" GATEWAY_RESUME, "");
    expect_detach(link, 1, DETACH_MOVE);
    move_here(link, 2, GATEWAY_RESUME, "PING\r\n");
    lane_expect(link, 2, "+PONG\r\n");
    account_add(account, -account->memory_max);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(move__a_preamble_cannot_write)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    move_here(link, 1, "INCR n\r\n" GATEWAY_RESUME, "PING\r\n");
    while (link->lanes[1].bytes.size == 0 && !link->lanes[1].is_detached)
        take_frame(link);
    ck_assert_uint_eq(rig_posted(rig), 0);
    expect_detach(link, 1, DETACH_LOST);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- a lane as a client ---- */

START_TEST(lane__needs_its_own_login_and_logs_nothing_without_it)
{
    struct clients_options options = rig_usual_options();
    options.logins.password = access_password_of("secret", false);
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    while (rig_posted(rig) == 0) /* the port stores the password */
        sync_link(link);
    attach(link, 1);
    lane_ask(link, 1, "AUTH secret\r\nINCR n\r\n", "+OK\r\n:1\r\n");
    u32 posted = rig_posted(rig);
    attach(link, 2);
    lane_ask(link, 2, "GET n\r\n", "-NOAUTH");
    move_here(link, 3, GATEWAY_RESUME, "INCR n\r\n");
    lane_expect(link, 3, "-NOAUTH");
    move_here(link, 4, "AUTH wrong\r\n" GATEWAY_RESUME, "INCR n\r\n");
    expect_detach(link, 4, DETACH_LOST);
    ck_assert_uint_eq(rig_posted(rig), posted);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

static void check_limit(struct clients_options options, const char *error)
{
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    for (u32 number = 1; number <= 3; number++)
        attach_from(link, number, number == 1 ? "10.0.0.1:1" : "10.0.0.2:1", 0);
    sync_link(link);
    ck_assert(link->lanes[3].is_detached);
    lane_expect(link, 3, error);
    expect_detach(link, 3, DETACH_CLOSE);
    attach_from(link, 3, "", (u32)strlen(GATEWAY_RESUME));
    expect_detach(link, 3, DETACH_LOST);
    ck_assert_uint_eq(link->lanes[3].bytes.size, 0);
    struct clients_figures figures = figures_of(rig);
    ck_assert_uint_eq(figures.gateway_links, 1);
    ck_assert_uint_eq(figures.gateway_lanes, 2);
    ck_assert_uint_eq(figures.connected_clients, 2);
    ck_assert_uint_eq(figures.rejected_connections, 2);
    put_empty(link, GATEWAY_ABANDON, 2);
    attach(link, 3);
    lane_ask(link, 3, "PING\r\n", "+PONG\r\n");
    link_close(link);
    rig_destroy(rig);
}

START_TEST(lane__counts_as_a_client_from_the_address_of_its_link)
{
    struct clients_options options = rig_usual_options();
    options.connections_max = 3;
    check_limit(options, "-ERR max number of clients reached\r\n");
    options = rig_usual_options();
    options.host_connections_max = 3;
    check_limit(options, "-ERR max number of clients per address reached");
}
END_TEST

START_TEST(lane__its_reported_address_can_only_lower_trust)
{
    static const char *const local[] = {"", "127.0.0.2:5", "[::1]:5", "[::ffff:127.0.0.1]:5"};
    static const char *const remote[] = {"10.0.0.1:5", "[fe80::1]:5", "localhost:5",
                                         "127.0.0.1",  "[:",          ":"};
    struct clients_options options = rig_usual_options();
    options.logins.is_protected = true;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    for (u32 i = 0; i < ARRAY_LENGTH(remote); i++) {
        attach_from(link, 1, remote[i], 0);
        lane_ask(link, 1, "PING\r\n", "-DENIED");
        expect_detach(link, 1, DETACH_CLOSE);
    }
    for (u32 i = 0; i < ARRAY_LENGTH(local); i++) {
        attach_from(link, 1 + i, local[i], 0);
        lane_ask(link, 1 + i, "PING\r\n", "+PONG\r\n");
    }
    ck_assert(lane_finds(link, 1, "CLIENT INFO\r\n", " addr=127.0.0.1:"));
    ck_assert(lane_finds(link, 3, "CLIENT INFO\r\n", " addr=[::1]:5 laddr=127.0.0.1:"));
    sync_link(link);
    rig->clients->port->gateways.links->gateway_link->is_local = false; /* tests have one host */
    attach_from(link, LANES, "127.0.0.1:5", 0);
    lane_ask(link, LANES, "PING\r\n", "-DENIED");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(lane__sees_a_standalone_server)
{
    struct clients_options options = rig_usual_options();
    options.mode = REDIS_MODE_CLUSTER;
    options.redirect = true;
    struct rig *rig = create(options);
    rig_set(rig, &rig->redirects, true);
    struct link *link = link_open(rig);
    attach(link, 1);
    lane_ask(link, 1, "RAFT.REDIRECT on\r\nINCR n\r\n", "+OK\r\n:1\r\n");
    ck_assert(lane_finds(link, 1, "INFO server\r\n", "redis_mode:standalone"));
    ck_assert(lane_finds(link, 1, "INFO cluster\r\n", "cluster_enabled:0"));
    ck_assert(lane_finds(link, 1, "INFO replication\r\n", "role:master\r\nconnected_slaves:0"));
    ck_assert(lane_finds(link, 1, "ROLE\r\n", "master"));
    ck_assert(lane_finds(link, 1, "HELLO\r\n", "standalone\r\n$4\r\nrole\r\n$6\r\nmaster"));
    lane_ask(link, 1, "CLUSTER SLOTS\r\n", "-ERR This instance has cluster support disabled");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(lane__the_largest_is_evicted_and_not_its_link)
{
    struct clients_options options = rig_usual_options();
    options.memory_bytes_max = 2 * MIB;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 200'000);
    attach(link, LANES);
    for (u32 number = 1; number < LANES; number++) {
        attach(link, number);
        lane_say(link, number, "BLPOP jobs 0\r\nPING\r\n");
        lane_say(link, number, request);
    }
    lane_ask(link, LANES, "PING\r\n", "+PONG\r\n");
    struct clients_figures figures = figures_of(rig);
    ck_assert_uint_gt(figures.evicted_clients, 0);
    ck_assert_uint_eq(figures.gateway_lanes, LANES - figures.evicted_clients);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_lanes")
