/* check_gate_routing.c - which server the gateway uses, when it leaves one, and how it stops. */
#include <netinet/in.h>

#include "common/tls.h"
#include "test/unit/gateway/rig.h"

#define MOVED "attach 1: epoch 2, 0/0/2; input 1 '" GATEWAY_RESUME "aa'; "
#define NEW   "attach 1: epoch 1, 0/0/0; "

/* Returns a client at server 0 with an unanswered command. */
static int set_up(const char *addresses)
{
    prepare();
    begin(addresses);
    return client_that_said("aa");
}

static void restart_as(u32 server, u64 cluster)
{
    rig.servers[server].status.cluster = cluster;
    rig.servers[server].is_down = false;
    pass(300);
}

/* ---- choosing ---- */

START_TEST(choice__is_the_leader_or_the_first_ready_host)
{
    for (u32 prefers_first = 0; prefers_first < 2; prefers_first++) {
        prepare();
        rig.options.prefers_first = prefers_first;
        rig.servers[0].status = (struct gateway_status){.cluster = CLUSTER, .level = 13};
        rig.servers[2].status.is_leader = true;
        begin("012");
        (void)connect_client();
        expect(prefers_first ? 1 : 2, NEW);
        expect(0, "");
        end();
    }
}
END_TEST

START_TEST(choice__waits_only_briefly_for_a_server_that_does_not_answer)
{
    prepare();
    rig.servers[0].is_frozen = true;
    begin("01");
    (void)connect_client();
    expect(1, "");
    pass(200);
    expect(1, NEW);
    end();
}
END_TEST

START_TEST(election__moves_nobody)
{
    (void)set_up("012");
    for (u32 i = 0; i < 3; i++)
        set_ready(i, false);
    pass(400);
    rig.servers[0].status.is_leader = false;
    rig.servers[1].status.is_leader = true;
    set_ready(1, true);
    pass(20);
    set_ready(0, true);
    pass(1000);
    (void)connect_client();
    expect(0, "attach 2: epoch 1, 0/0/0; ");
    expect(1, "");
    end();
}
END_TEST

/* ---- leaving a server ---- */

START_TEST(not_ready__moves_all_clients_with_one_line)
{
    (void)set_up("01");
    (void)client_that_said("bb");
    set_ready(0, false);
    pass(100);
    expect(0, "abandon 1; abandon 2; ");
    ck_assert_uint_eq(counters().resumed, 2);
    ck_assert_uint_eq(counters().moves[MOVE_NOT_READY], 1);
    ck_assert_uint_eq(logged("moving clients"), 1);
    ck_assert_uint_eq(logged("from=host0:6001 to=host1:6001 address=1 clients=2"), 1);
    set_ready(0, true);
    pass(1000);
    expect(0, "");
    end();
}
END_TEST

START_TEST(not_ready__keeps_a_pinned_client_while_the_server_serves_it)
{
    for (int freezes = 0; freezes < 2; freezes++) {
        (void)set_up("01");
        int pinned = client_that_said("bb");
        mark(0, 2, 2, MARK_PINNED);
        set_ready(0, false);
        pass(5000);
        expect(0, "abandon 1; ");
        ck_assert_uint_eq(counters().moves[MOVE_NOT_READY], 1);
        text_record(0, 2, GATEWAY_PUSH, "event");
        expect_reply(pinned, "event");
        if (freezes)
            rig.servers[0].is_frozen = true;
        else
            detach(0, 2, DETACH_MOVE);
        pass(1000);
        expect_reply(pinned, "<closed>");
        ck_assert_uint_eq(counters().dropped[DROP_PINNED], 1);
        end();
    }
}
END_TEST

START_TEST(drain__of_a_server_moves_without_delay)
{
    (void)set_up("01");
    set_ready(0, false);
    detach(0, 1, DETACH_MOVE);
    expect(1, MOVED);
    expect(0, "");
    end();
}
END_TEST

START_TEST(silence__moves_after_half_a_second)
{
    (void)set_up("01");
    rig.servers[0].is_frozen = true;
    pass(495);
    expect(1, "");
    pass(140);
    expect(1, MOVED);
    ck_assert_uint_eq(counters().moves[MOVE_SILENCE], 1);
    rig.servers[0].is_frozen = false;
    expect(0, "abandon 1; ");
    ck_assert_uint_eq(counters().servers_ready, 2);
    end();
}
END_TEST

START_TEST(silence__moves_only_if_another_server_is_ready)
{
    int client = set_up("01");
    set_ready(1, false);
    rig.servers[0].is_frozen = true;
    pass(5000);
    ck_assert(!counters().is_ready);
    rig.servers[0].is_frozen = false;
    answer(0, 1, "A", 2);
    expect_reply(client, "A");
    expect(0, "");
    end();
}
END_TEST

START_TEST(silence__that_lasts_replaces_the_connection)
{
    (void)set_up("0");
    rig.servers[0].is_frozen = true;
    pass(10300);
    ck_assert_uint_eq(rig.servers[0].dials, 2);
    rig.servers[0].is_frozen = false;
    expect(0, MOVED);
    end();
}
END_TEST

START_TEST(silence__ends_with_any_byte)
{
    static const u8 head[] = {GATEWAY_OUTPUT, 100, 0, 0, 1, 0, 0, 0};
    (void)set_up("01");
    rig.servers[0].is_frozen = true;
    for (u32 i = 0; i < sizeof(head); i++) {
        pass(400);
        ck_assert_int_eq(write(rig.servers[0].fd, &head[i], 1), 1);
    }
    expect(1, "");
    end();
}
END_TEST

START_TEST(silence__excludes_the_gateways_own_stall)
{
    (void)set_up("01");
    rig.servers[0].is_frozen = true;
    pass(200);
    rig.now_ns += 30 * NS_PER_S;
    pass(200);
    expect(1, "");
    pass(300);
    expect(1, MOVED);
    end();
}
END_TEST

START_TEST(silence__scales_with_the_round_trip)
{
    (void)set_up("01");
    for (u32 i = 0; i < 30; i++) {
        rig.servers[0].is_frozen = true;
        pass(400);
        rig.servers[0].is_frozen = false;
        settle();
    }
    rig.servers[0].is_frozen = true;
    pass(1200);
    expect(1, "");
    pass(1200);
    expect(1, MOVED);
    end();
}
END_TEST

START_TEST(server__that_detaches_without_reading_cannot_fill_the_memory)
{
    constexpr u32 count = 200;
    (void)set_up("0");
    for (u32 i = 1; i < count; i++)
        (void)connect_client();
    struct server *server = &rig.servers[0];
    server->is_frozen = true;
    for (u32 number = 1; number <= count; number++)
        gateway_frame_encode(&(struct gateway_frame){.kind = GATEWAY_DETACH, .number = number},
                             &server->out);
    for (u32 i = 0; i < 2000 && counters().servers_connected == 1; i++) {
        ck_assert_int_gt(write(server->fd, server->out.data, server->out.size), 0);
        rig.now_ns += NS_PER_S;
        (void)gateway_run(rig.gateway, 0);
    }
    ck_assert_uint_eq(logged("it does not read"), 1);
    ck_assert_uint_eq(counters().clients_waiting, count);
    end();
}
END_TEST

START_TEST(lane__that_keeps_being_detached_backs_off_and_moves_alone)
{
    (void)set_up("01");
    (void)client_that_said("bb");
    detach(0, 1, DETACH_MOVE);
    expect(0, MOVED);
    detach(0, 1, DETACH_MOVE);
    expect(1, "");
    pass(10);
    expect(1, "attach 1: epoch 3, 0/0/2; input 1 '" GATEWAY_RESUME "aa'; ");
    expect(0, "");
    rig.servers[1].is_frozen = true;
    pass(700);
    expect(0, "attach 1: epoch 4, 0/0/2; input 1 '" GATEWAY_RESUME "aa'; ");
    end();
}
END_TEST

START_TEST(outage__closes_only_a_client_that_has_sent_nothing_to_a_server)
{
    int busy = set_up("0");
    kill_server(0);
    int late = client_that_said("bb");
    pass(59000);
    expect_reply(late, "");
    pass(2100);
    expect_reply(late, "<closed>");
    expect_reply(busy, "");
    ck_assert_uint_eq(logged("cannot use server"), 1);
    rig.servers[0].is_down = false;
    pass(200);
    expect(0, MOVED);
    ck_assert_uint_eq(counters().moves[MOVE_LINK_LOST], 1);
    end();
}
END_TEST

START_TEST(outage__is_logged_once_if_it_outlasts_an_election)
{
    (void)set_up("01");
    set_ready(0, false);
    pass(5000);
    set_ready(1, false);
    pass(1500);
    ck_assert_uint_eq(logged("cannot use server"), 0);
    pass(5000);
    ck_assert_uint_eq(logged("cannot use server"), 2);
    ck_assert_uint_eq(logged("host1:6001: it is stopping, lags or has no leader"), 1);
    set_ready(1, true);
    ck_assert_uint_eq(logged("server host1:6001 is ready"), 1);
    end();
}
END_TEST

START_TEST(outage__since_the_start_is_explained_to_a_client_that_has_waited)
{
    prepare();
    rig.servers[0].is_down = true;
    begin("0");
    int client = client_that_said("bb");
    pass(59000);
    expect_reply(client, "");
    pass(2100);
    expect_reply(client,
                 "-ERR raftgate cannot use server host0:6001: Connection refused\r\n<closed>");
    end();
}
END_TEST

START_TEST(address__that_is_no_longer_listed_serves_until_it_fails)
{
    (void)set_up("0");
    list_servers("1", "0");
    pass(300);
    expect(1, "");
    kill_server(0);
    expect(1, MOVED);
    pass(300);
    ck_assert_uint_eq(counters().servers, 1);
    ck_assert_uint_eq(rig.servers[0].dials, 1);
    end();
}
END_TEST

/* ---- clusters ---- */

START_TEST(restore__disconnects_all_and_forgets_lanes_and_indexes)
{
    int client = set_up("01");
    (void)client_that_said("bb");
    detach(0, 2, DETACH_CLOSE);
    rig.servers[1].status.commit_index = 900;
    tell_status(1);
    set_ready(1, false);
    kill_server(0);
    rig.servers[0].status.commit_index = 5;
    restart_as(0, CLUSTER + 1);
    expect_reply(client, "<closed>");
    ck_assert_uint_eq(counters().dropped[DROP_RESTORE], 1);
    (void)connect_client();
    expect(0, NEW);
    ck_assert_uint_eq(rig.servers[0].attach.progress.known_index, 5);
    /* A server that was not restored does not bring the old cluster back. */
    set_ready(1, true);
    set_ready(0, false);
    pass(1000);
    expect(1, "");
    ck_assert_uint_eq(logged("was restored"), 1);
    end();
}
END_TEST

START_TEST(restore__at_new_addresses_of_the_same_host_is_followed)
{
    int client = set_up("0");
    kill_server(0);
    list_servers("1", "0");
    restart_as(1, CLUSTER + 1);
    expect_reply(client, "<closed>");
    (void)connect_client();
    expect(1, NEW);
    end();
}
END_TEST

START_TEST(host__of_another_cluster_is_never_used)
{
    for (u32 is_late = 0; is_late < 2; is_late++) {
        prepare();
        rig.servers[0].status.cluster = CLUSTER + 1;
        rig.servers[0].is_down = is_late;
        begin("012");
        int client = client_that_said("aa");
        expect(1, NEW "input 1 'aa'; ");
        kill_server(2);
        kill_server(1);
        restart_as(0, CLUSTER + 1);
        int newcomer = connect_client();
        pass(2000);
        expect(0, "");
        expect_reply(client, "");
        expect_reply(newcomer, "");
        ck_assert_uint_eq(logged("another cluster"), 1);
        end();
    }
}
END_TEST

START_TEST(server__that_was_given_to_another_cluster_ends_nothing)
{
    int client = set_up("01");
    kill_server(1);
    restart_as(1, CLUSTER + 1);
    set_ready(0, false);
    pass(1000);
    expect_reply(client, "");
    expect(1, "");
    end();
}
END_TEST

/* ---- servers that cannot be used ---- */

START_TEST(refusal__is_logged_once_and_told_to_new_clients)
{
    static const char *const cases[][2] = {
        {"-ERR unknown command 'RAFT.GATEWAY', with args beginning with: '1' \r\n", "0.7.0"},
        {"-NOAUTH Authentication required.\r\n", "Redis"},
        {"-DENIED This server is in protected mode\r\n", "requirepass"},
        {"-ERR this is a Sentinel port\r\n", "Sentinel"},
        {TLS_ONLY "\r\n", "--cacert"},
        {"HTTP/1.1 400 Bad Request\r\n", "not a client port"}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        prepare();
        rig.servers[0].refusal = cases[i][0];
        rig.servers[1].is_down = true;
        begin("01");
        const char *line = received(connect_client());
        ck_assert_ptr_eq(strstr(line, "-ERR raftgate cannot use server host0:6001: "), line);
        ck_assert_ptr_nonnull(strstr(line, cases[i][1]));
        ck_assert_str_eq(strchr(line, '\r'), "\r\n<closed>");
        pass(3000);
        ck_assert_uint_eq(logged(cases[i][1]), 1);
        rig.servers[0].refusal = nullptr;
        pass(1000);
        (void)connect_client();
        expect(0, NEW);
        end();
    }
}
END_TEST

START_TEST(refusal__that_may_pass_holds_the_client)
{
    prepare();
    rig.servers[0].refusal = "-ERR max number of clients reached\r\n";
    begin("0");
    int client = connect_client();
    pass(2000);
    expect_reply(client, "");
    ck_assert_ptr_nonnull(strstr(gateway_trouble(rig.gateway), "max number of clients"));
    end();
}
END_TEST

START_TEST(level__below_13_names_the_remedy_unless_it_passes)
{
    prepare();
    rig.servers[0].status.level = 12;
    begin("0");
    int client = connect_client();
    pass(900);
    expect_reply(client, "");
    pass(3000);
    ck_assert_ptr_nonnull(strstr(received(client), "raftctl upgrade\r\n<closed>"));
    ck_assert_uint_eq(logged("raftctl upgrade"), 1);
    rig.servers[0].status.level = 13;
    tell_status(0);
    (void)connect_client();
    expect(0, NEW);
    ck_assert_ptr_null(gateway_trouble(rig.gateway));
    end();
}
END_TEST

/* ---- descriptors ---- */

START_TEST(clients__leave_descriptors_for_the_links)
{
    prepare();
    rig.descriptors = 4;
    begin("0");
    (void)connect_client();
    expect_reply(connect_client(), "");
    expect_reply(connect_client(), "-ERR max number of clients reached\r\n<closed>");
    ck_assert_uint_eq(counters().dropped[DROP_CAPACITY], 1);
    end();
}
END_TEST

START_TEST(accept__pauses_while_no_descriptor_is_left)
{
    struct listeners listeners;
    struct error error;
    prepare();
    begin("0");
    ck_assert_int_eq(sockets_listen(&listeners, "127.0.0.1:0", &error), ERROR_NONE);
    ck_assert_int_eq(gateway_listen(rig.gateway, &listeners, &error), ERROR_NONE);
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(listeners_port(&listeners)),
                                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int client = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_ge(client, 0);
    ck_assert_int_eq(connect(client, (const struct sockaddr *)&address, sizeof(address)), 0);
    rig.accept_failure = EMFILE;
    while (rig.accepts == 0)
        settle();
    pass(1000);
    ck_assert_uint_le(rig.accepts, 11);
    rig.accept_failure = 0;
    pass(300);
    expect(0, NEW);
    ck_assert_ptr_eq(strstr(rig.servers[0].attach.address, "127.0.0.1:"),
                     rig.servers[0].attach.address);
    gateway_stop(rig.gateway);
    ck_assert_int_eq(listeners.set, -1);
    end();
}
END_TEST

/* ---- stopping ---- */

START_TEST(stop__delivers_the_last_replies)
{
    int client = set_up("01");
    gateway_stop(rig.gateway);
    expect(0, "drain 0; ");
    ck_assert(rig.is_running && !counters().is_ready);
    answer(0, 1, "A", 2);
    detach(0, 1, DETACH_CLOSE);
    expect_reply(client, "A<closed>");
    pass(200);
    ck_assert(!rig.is_running);
    ck_assert_uint_eq(counters().dropped[DROP_STOP], 0);
    end();
}
END_TEST

START_TEST(stop__moves_only_clients_whose_commands_may_have_run)
{
    (void)set_up("01");
    int idle = connect_client();
    gateway_stop(rig.gateway);
    kill_server(0);
    expect(1, "drain 0; " MOVED "drain 0; ");
    expect_reply(idle, "<closed>");
    end();
}
END_TEST

START_TEST(stop__has_a_deadline)
{
    int client = set_up("0");
    kill_server(0);
    gateway_stop(rig.gateway);
    pass(9900);
    ck_assert(rig.is_running);
    pass(200);
    ck_assert(!rig.is_running);
    expect_reply(client, "<closed>");
    ck_assert_uint_eq(counters().dropped[DROP_STOP], 1);
    end();
}
END_TEST

UNIT_MAIN("gate_routing")
