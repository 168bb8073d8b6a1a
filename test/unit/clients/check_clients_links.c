/* check_clients_links.c - a gateway's link to the client port: its status, the flow control of its
 * lanes, and their ends. The tests play the gateway. */
#include "test/unit/support/links_unit.h"

/* ---- the link ---- */

static void check_refusal(struct clients_options options, const char *greeting, const char *error)
{
    struct rig *rig = create(options);
    int fd = dial(rig);
    ask(fd, greeting, error);
    expect_end(fd);
    rig_destroy(rig);
}

START_TEST(greeting__is_refused_with_one_error)
{
    struct clients_options options = rig_usual_options();
    check_refusal(options, "RAFT.GATEWAY 2\r\nPING\r\n",
                  "-ERR this server supports only version 1 of the gateway protocol: upgrade the "
                  "servers before the gateway\r\n");
    options.admin_only = true;
    check_refusal(options, GATEWAY_GREETING,
                  "-ERR this is an admin port, which has no key-value store for a gateway\r\n");
}
END_TEST

START_TEST(greeting__counts_only_as_a_direct_first_command)
{
    struct rig *rig = create(rig_usual_options());
    int fd = dial(rig);
    ask(fd, "PING\r\n" GATEWAY_GREETING, "+PONG\r\n-ERR unknown command");
    struct link *link = link_open(rig);
    attach(link, 1);
    lane_ask(link, 1, GATEWAY_GREETING, "-ERR unknown command");
    close(fd);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(link__takes_frames_however_they_are_cut)
{
    struct rig *rig = create(rig_usual_options());
    static const char bytes[] = GATEWAY_GREETING "\1\10\0\0\0\0\0\0\5\0\0\0\0\0\0\0";
    int other = dial(rig);
    for (size_t cut = 1; cut < sizeof(bytes); cut++) {
        struct link link = {.fd = dial(rig)};
        say_bytes(link.fd, bytes, cut);
        ask(other, "PING\r\n", "+PONG\r\n");
        say_bytes(link.fd, bytes + cut, sizeof(bytes) - 1 - cut);
        expect(link.fd, GATEWAY_WELCOME);
        while (link.status.echo != 5)
            take_frame(&link);
        close(link.fd);
    }
    close(other);
    rig_destroy(rig);
}
END_TEST

START_TEST(link__is_closed_for_a_violation)
{
    static u8 input[GATEWAY_PAYLOAD_MAX];
    struct rig *rig = create(rig_usual_options());
    for (u32 violation = 0; violation < 5; violation++) {
        struct link *link = link_open(rig);
        attach(link, 1);
        if (violation == 0) {
            say(link->fd, "GET / HTTP/1.1\r\n");
        } else if (violation == 1) {
            put_empty(link, GATEWAY_DETACH, 1);
        } else if (violation == 2) {
            attach(link, 1);
        } else {
            rig_set(rig, &rig->held, true);
            lane_say(link, 1, "BLPOP jobs 0\r\nPING\r\n"); /* nothing more is read */
            if (violation == 3)
                put_empty(link, GATEWAY_LEAVE, 1);
            for (u32 i = 0; i < (violation == 3 ? 1 : GATEWAY_WINDOW / sizeof(input)); i++)
                put_input(link, 1, input, sizeof(input));
        }
        expect_link_end(link);
        struct clients_figures figures = figures_of(rig);
        ck_assert_uint_eq(figures.protocol_errors, violation + 1);
        ck_assert_uint_eq(figures.connected_clients + figures.gateway_links, 0);
    }
    rig_destroy(rig);
}
END_TEST

START_TEST(link__is_closed_when_silent_but_is_no_idle_client)
{
    struct clients_options options = rig_usual_options();
    options.stall_ns_max = 10 * NS_PER_MS;
    struct rig *rig = create(options);
    expect_link_end(link_open(rig));
    rig_destroy(rig);

    options = rig_usual_options();
    options.idle_timeout_s = 1;
    rig = create(options);
    struct link *link = link_open(rig);
    attach(link, 1);
    expect_detach(link, 1, DETACH_CLOSE);
    sync_link(link);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- the status ---- */

static void expect_change(struct link *link, bool is_ready, bool is_leader)
{
    while (link->status.is_ready != is_ready || link->status.is_leader != is_leader)
        take_frame(link);
}

START_TEST(status__reports_each_change_unasked)
{
    struct clients_options options = rig_usual_options();
    options.election_ns = options.leader_wait_ns = 600 * NS_PER_S;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    ck_assert(!link->status.is_ready);
    ck_assert_uint_eq(link->status.cluster, CLUSTER);
    set_leader(rig, 2);
    expect_change(link, true, false);
    attach(link, 1);
    set_leader(rig, SERVER_NONE);
    expect_change(link, false, false);
    set_leader(rig, 1);
    expect_change(link, true, true);
    rig_stall(rig);
    expect_change(link, false, true);
    atomic_store(&rig->liveness.stalled_ns, 0);
    expect_change(link, true, true);
    atomic_store(&rig->liveness.stale_ns, 1);
    expect_change(link, false, true);
    atomic_store(&rig->liveness.stale_ns, 0);
    expect_change(link, true, true);
    clients_tell_event(rig->clients, &(struct mailraft_event){.kind = MAILRAFT_EVENT_DIVERGED,
                                                              .now = MAILRAFT_DIVERGENCE_MINORITY});
    expect_change(link, false, true);
    lane_ask(link, 1, "PING\r\n", "+PONG\r\n"); /* whether to leave is the gateway's choice */
    link_close(link);
    rig_destroy(rig);
}
END_TEST

static void judge_by_flag(void *context, const struct server_status *status, struct health *health)
{
    (void)status;
    health->ready = atomic_load((_Atomic bool *)context);
}

START_TEST(status__follows_the_health_checks)
{
    _Atomic bool is_healthy = true;
    struct clients_options options = rig_usual_options();
    options.peers = (struct peer_hooks){.judge = judge_by_flag, .judge_context = &is_healthy};
    struct rig *rig = create(options);
    struct server_status status;
    rig_take_status(&status);
    liveness_put_status(&rig->liveness, &status, status_size(&status), clock_monotonic_ns());
    set_leader(rig, 2);
    struct link *link = link_open(rig);
    ck_assert(!link->status.is_ready); /* it has not caught up since its start */
    status.raft_session = 1;
    liveness_put_status(&rig->liveness, &status, status_size(&status), clock_monotonic_ns());
    expect_change(link, true, false);
    is_healthy = false;
    expect_change(link, false, false);
    is_healthy = true;
    expect_change(link, true, false);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(status__no_lane_runs_below_its_level)
{
    struct rig *rig = create(rig_usual_options());
    set_level(rig, FEATURE_EVICTION - 1);
    struct link *link = link_open(rig);
    ck_assert(!link->status.is_ready);
    ck_assert_uint_eq(link->status.level, FEATURE_EVICTION - 1);
    attach(link, 1);
    lane_say(link, 1, "INCR n\r\n");
    expect_detach(link, 1, DETACH_AFRESH);
    set_level(rig, FEATURE_EVICTION);
    expect_change(link, true, false);
    attach(link, 1);
    lane_ask(link, 1, "INCR n\r\n", ":1\r\n");
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- flow control ---- */

START_TEST(flow__a_client_may_read_only_after_its_whole_pipeline)
{
    constexpr u32 COUNT = 200;
    struct clients_options options = rig_usual_options();
    options.output_bytes_max = 64 * KIB;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 20'000);
    attach(link, 1);
    attach(link, 2);
    link->lanes[1].withholds_credit = true;
    for (u32 i = 0; i < COUNT; i++)
        lane_say(link, 1, request);
    lane_ask(link, 2, "INCR n\r\nGET n\r\nINCR n\r\n", ":1\r\n$1\r\n1\r\n:2\r\n");
    ck_assert_uint_eq(link->lanes[1].credit, 0);
    ck_assert_uint_gt(clients_memory(rig->clients), COUNT * 20'000 / 2);
    link->lanes[1].withholds_credit = false;
    grant(link, 1, GATEWAY_WINDOW);
    for (u32 i = 0; i < COUNT; i++)
        lane_expect(link, 1, request + strlen(ECHO));
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(flow__input_that_waits_gets_no_credit_and_is_charged)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 200'000);
    attach(link, 1);
    lane_say(link, 1, "BLPOP jobs 0\r\nPING\r\n");
    lane_say(link, 1, request);
    sync_link(link);
    ck_assert_uint_lt(link->lanes[1].window, GATEWAY_WINDOW - 200'000);
    ck_assert_uint_gt(clients_memory(rig->clients), 200'000);
    put_empty(link, GATEWAY_LEAVE, 1); /* it is noticed behind that input */
    expect_detach(link, 1, DETACH_CLOSE);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* The sockets hold a few MiB. The rest of the replies can only have taken turns. */
START_TEST(flow__lanes_share_a_slow_link)
{
    constexpr u32 SIZE = 8'000'000;
    constexpr u32 READERS = 8;
    struct rig *rig = create(rig_usual_options());
    int fd = dial(rig);
    char *request = bulk_after("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n", SIZE);
    ask(fd, request, "+OK\r\n");
    struct link *link = link_open(rig);
    for (u32 number = 1; number <= READERS; number++) {
        attach(link, number);
        link->lanes[number].withholds_credit = true;
        grant(link, number, 2 * SIZE);
        lane_say(link, number, "GET k\r\n");
    }
    while (clients_memory(rig->clients) < (READERS - 2) * (u64)SIZE)
        usleep(1000);
    attach(link, LANES);
    lane_ask(link, LANES, "PING\r\n", "+PONG\r\n");
    for (u32 number = 2; number <= READERS; number++)
        ck_assert_uint_gt(link->lanes[number].credit, GATEWAY_WINDOW + SIZE);
    for (u32 number = 1; number <= READERS; number++)
        lane_expect(link, number, strchr(request, 'k') + 3);
    memory_free(request);
    close(fd);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* Otherwise its backlog would get lanes evicted that hold much less. */
START_TEST(flow__a_slow_link_holds_a_small_part_of_the_memory_limit)
{
    constexpr u32 COUNT = 1000; /* more replies than the sockets hold */
    struct clients_options options = rig_usual_options();
    options.memory_bytes_max = MIB;
    options.output_bytes_max = 16 * KIB;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    char *request = bulk_after("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n", 20'000);
    attach(link, 1);
    lane_ask(link, 1, request, "+OK\r\n");
    link->lanes[1].withholds_credit = true;
    grant(link, 1, COUNT * 21'000);
    for (u32 i = 0; i < COUNT; i++)
        lane_say(link, 1, "GET k\r\n");
    for (u32 full_ms = 0; full_ms < 50; usleep(1000)) {
        u64 memory = clients_memory(rig->clients);
        ck_assert_uint_lt(memory, MIB / 2);
        full_ms = memory > MIB / 8 ? full_ms + 1 : 0;
    }
    for (u32 i = 0; i < COUNT; i++)
        lane_expect(link, 1, strchr(request, 'k') + 3);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* A port that charged it later would reply to the PING, and sleep above its limit. */
START_TEST(flow__an_incomplete_frame_counts_in_the_round_that_reads_it)
{
    static const u8 input[20'000];
    struct clients_options options = rig_usual_options();
    options.memory_bytes_max = sizeof(input);
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    struct buffer bytes = {};
    gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_PING, .ping = 1}, &bytes);
    gateway_frame_encode(
        &(struct gateway_frame){
            .kind = GATEWAY_INPUT, .number = 1, .payload = input, .payload_size = sizeof(input)},
        &bytes);
    say_bytes(link->fd, bytes.data, bytes.size - 1);
    while (recv(link->fd, bytes.data, 1, MSG_PEEK) > 0)
        take_frame(link);
    ck_assert_uint_eq(link->status.echo, 0);
    ck_assert_uint_eq(figures_of(rig).evicted_clients, 1);
    buffer_deinit(&bytes);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(flow__a_link_that_does_not_read_is_not_read)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    struct buffer pings = {};
    while (pings.size < 64 * KIB)
        gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_PING}, &pings);
    const struct timeval patience = {.tv_usec = 200'000};
    ck_assert_int_eq(setsockopt(link->fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)), 0);
    for (u32 i = 0; i < 1024 && send(link->fd, pings.data, pings.size, 0) == (ssize_t)pings.size;)
        i++;
    ck_assert_uint_lt(clients_memory(rig->clients), 3 * GATEWAY_BACKLOG_MAX);
    buffer_deinit(&pings);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

/* ---- ends ---- */

START_TEST(end__an_orderly_one_delivers_the_last_reply)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    char *request = bulk_after(ECHO, 2 * GATEWAY_WINDOW);
    attach(link, 1);
    link->lanes[1].withholds_credit = true;
    lane_say(link, 1, request);
    lane_say(link, 1, "QUIT\r\nPING\r\n");
    while (link->lanes[1].credit > 0)
        take_frame(link);
    grant(link, 1, 2 * GATEWAY_WINDOW);
    lane_expect(link, 1, request + strlen(ECHO));
    lane_expect(link, 1, "+OK\r\n");
    expect_detach(link, 1, DETACH_CLOSE);
    ck_assert_uint_eq(link->lanes[1].bytes.size, 0);

    attach(link, 1);
    lane_ask(link, 1, "*x\r\n", "-ERR Protocol error");
    expect_detach(link, 1, DETACH_CLOSE);

    attach(link, 1);
    lane_say(link, 1, "INCR n\r\n");
    put_empty(link, GATEWAY_LEAVE, 1);
    lane_expect(link, 1, ":1\r\n");
    expect_detach(link, 1, DETACH_CLOSE);
    lane_say(link, 1, "crosses the DETACH");
    sync_link(link);
    memory_free(request);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(end__nothing_more_runs_after_abandon_or_a_lost_link)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    rig_set(rig, &rig->held, true);
    for (u32 number = 1; number <= 2; number++) {
        attach(link, number);
        lane_say(link, number, "GET n\r\nINCR n\r\n");
    }
    rig_wait_posted(rig, 2);
    put_empty(link, GATEWAY_ABANDON, 1);
    expect_detach(link, 1, DETACH_MOVE);
    link_close(link);
    while (figures_of(rig).gateway_lanes > 0)
        usleep(1000);
    rig_set(rig, &rig->held, false);
    int fd = dial(rig);
    ask(fd, "INCR n\r\n", ":1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* The lane's time runs out after the link has been silent for 500 ms, and before the link's does.
 * Returns false if the lane did not move, as also happens if a thread is late. */
static bool stalled_lane_moves(u64 stall_ns)
{
    struct clients_options options = rig_usual_options();
    options.stall_ns_max = stall_ns;
    struct rig *rig = create(options);
    struct link *link = link_open(rig);
    attach(link, 1);
    lane_say(link, 1, "*2\r\n$3\r\nGET");
    usleep((useconds_t)((stall_ns - 500 * NS_PER_MS) / 2 / NS_PER_US));
    put(link, (struct gateway_frame){.kind = GATEWAY_PING});
    for (u8 byte; !link->lanes[1].is_detached && recv(link->fd, &byte, 1, MSG_PEEK) > 0;)
        take_frame(link);
    bool has_moved = link->lanes[1].is_detached && link->lanes[1].detach == DETACH_MOVE;
    link_close(link);
    rig_destroy(rig);
    return has_moved;
}

START_TEST(end__a_lane_that_stalls_while_its_gateway_is_silent_moves)
{
    for (u64 stall_ns = 600 * NS_PER_MS; !stalled_lane_moves(stall_ns); stall_ns *= 2)
        ck_assert_uint_lt(stall_ns, 4 * NS_PER_S);
}
END_TEST

/* A write in flight, a WATCH and an open MULTI would each keep a direct client. */
static struct link *open_busy_link(struct rig *rig)
{
    struct link *link = link_open(rig);
    for (u32 number = 1; number <= 4; number++)
        attach(link, number);
    lane_ask(link, 1, "WATCH n\r\n", "+OK\r\n");
    lane_ask(link, 2, "MULTI\r\nINCR n\r\n", "+OK\r\n+QUEUED\r\n");
    rig_set(rig, &rig->held, true);
    u32 posted = rig_posted(rig);
    lane_say(link, 3, "INCR n\r\n");
    rig_wait_posted(rig, posted + 1);
    return link;
}

static void expect_moves(struct link *link)
{
    for (u32 number = 1; number <= 4; number++) {
        while (!link->lanes[number].is_detached)
            take_frame(link);
        ck_assert(!link->status.is_ready);
        ck_assert_int_le(link->lanes[number].detach, DETACH_AFRESH);
        ck_assert_uint_eq(link->lanes[number].bytes.size, 0);
    }
    ck_assert_int_eq(link->lanes[3].detach, DETACH_MOVE);
    attach(link, 1);
    expect_detach(link, 1, DETACH_AFRESH);
}

START_TEST(end__a_stopping_server_moves_its_lanes_and_does_not_wait)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = open_busy_link(rig);
    u64 now_ns = clock_monotonic_ns();
    ck_assert(
        clients_drain(rig->clients, (struct drain_plan){.began_ns = now_ns,
                                                        .grace_ns = 600 * NS_PER_S,
                                                        .deadline_ns = now_ns + 900 * NS_PER_S}));
    expect_moves(link);
    rig_destroy(rig);
    expect_link_end(link);
}
END_TEST

START_TEST(end__a_server_that_is_cut_off_moves_its_lanes)
{
    struct clients_options options = rig_usual_options();
    options.election_ns = options.leader_wait_ns = NS_PER_MS;
    struct rig *rig = create(options);
    set_leader(rig, 2);
    struct link *link = open_busy_link(rig);
    set_leader(rig, SERVER_NONE);
    expect_moves(link);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(drain__closes_a_lane_only_where_that_is_harmless)
{
    struct rig *rig = create(rig_usual_options());
    struct link *other = link_open(rig);
    attach(other, 1);
    struct link *link = open_busy_link(rig);
    put_empty(link, GATEWAY_DRAIN, 0);
    expect_detach(link, 4, DETACH_CLOSE);
    expect_detach(link, 1, DETACH_CLOSE); /* an idle WATCH, after a while */
    ck_assert(!link->lanes[2].is_detached && !link->lanes[3].is_detached);
    rig_set(rig, &rig->held, false);
    lane_expect(link, 3, ":1\r\n");
    expect_detach(link, 3, DETACH_CLOSE);
    lane_ask(link, 2, "EXEC\r\n", "*1\r\n:2\r\n");
    expect_detach(link, 2, DETACH_CLOSE);
    lane_ask(other, 1, "PING\r\n", "+PONG\r\n");
    link_close(other);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(drain__waits_for_a_lane_that_is_moving_here)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    attach_from(link, 1, "", (u32)strlen(GATEWAY_RESUME));
    attach(link, 2);
    put_empty(link, GATEWAY_DRAIN, 0);
    expect_detach(link, 2, DETACH_CLOSE);
    sync_link(link);
    ck_assert(!link->lanes[1].is_detached);
    lane_ask(link, 1, GATEWAY_RESUME "PING\r\n", "+PONG\r\n");
    expect_detach(link, 1, DETACH_CLOSE);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

START_TEST(drain__a_busy_client_gets_a_reply_to_each_write_that_ran)
{
    struct rig *rig = create(rig_usual_options());
    struct link *link = link_open(rig);
    struct attachment *lane = &link->lanes[1];
    attach(link, 1);
    lane_ask(link, 1, "INCR n\r\n", ":1\r\n");
    put_empty(link, GATEWAY_DRAIN, 0);
    u32 replies = 1;
    while (!lane->is_detached) {
        lane_say(link, 1, "INCR n\r\n");
        while (lane->bytes.size == 0 && !lane->is_detached)
            take_frame(link);
        replies += lane->bytes.size > 0;
        buffer_clear(&lane->bytes);
    }
    ck_assert_int_eq(lane->detach, DETACH_CLOSE);
    ck_assert_uint_eq(rig_posted(rig), replies);
    link_close(link);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_links")
