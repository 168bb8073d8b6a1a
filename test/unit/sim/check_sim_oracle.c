/* check_sim_oracle.c - each check of replies, causes and healthy periods fails when a running
 * cluster is tampered with. */
#include "test/unit/support/judge_unit.h"

#include "server/kv/kv_history.h"
#include "server/replica/commands/pending.h"

static void run_ms(u64 ms)
{
    cluster_run(cluster, ms * NS_PER_MS);
}

static struct client *send_line(const char *name, server_id via, const char *line)
{
    struct client *client = cluster_client(cluster, name);
    client_pipeline(client, 8);
    client_send(client, &(struct client_request){.op = CLIENT_COMMAND, .via = via, .key = line});
    return client;
}

static const struct client_answer *ask(const char *name, const char *line)
{
    struct client *client = send_line(name, 1, line);
    cluster_client_wait(cluster, client);
    return client_answer(client);
}

/* Replies to the client's latest command in the server's place. */
static void forge_reply(server_id id, struct client *client, const char *reply)
{
    struct command *command = command_create(COMMAND_WRITE, (struct span){0}, &nth(id)->sink);
    command->owner = client->connections[id].owner;
    command->slot = client->serial;
    command_answer(command, (const u8 *)reply, strlen(reply));
}

static void assert_no_failure(void)
{
    ck_assert_msg(!cluster->failed, "%s: %s", cluster->failure.property, cluster->failure.text);
}

static void end_valid(void)
{
    cluster_finish(cluster);
    assert_no_failure();
    cluster_destroy(cluster);
}

static void begin_healthy(void)
{
    begin_well();
    cluster->checks.healthy.enabled = true;
    run_ms(1000);
    ck_assert_uint_ne(cluster->checks.healthy.since_ns, 0);
}

static struct progress *progress_of_2(void)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): drops const, so that a test can corrupt it */
    return (struct progress *)(uintptr_t)&nth(1)->server->lead->leadership.peers[1];
}

/* Makes server 1 believe that a new entry has registered this start of server 3. */
static void forge_registration(u64 incarnation)
{
    struct sessions *sessions = &nth(1)->server->raft.sessions;
    struct session *newest = &sessions->items[sessions->count - 1];
    ck_assert_uint_eq(newest->taker, 3);
    newest->number++;
    newest->start_id = cluster->checks.causes[3].starts[incarnation];
    set_key("three");
}

/* Without a clock in the command, the store would compare the date with log time. */
START_TEST(oracle__field_with_a_past_date)
{
    begin_well();
    ck_assert_str_eq(ask("a", "hsetex map fields 1 f v")->text, "1");
    (void)ask("a", "hpexpireat map 1 fields 1 f");
    ck_assert_int_eq(ask("a", "get map")->kind, ANSWER_NIL);
    end_valid();
}
END_TEST

START_TEST(oracle__wrong_value)
{
    begin_well();
    cluster_hold(cluster, cluster_set_of(1), cluster_set_of(2), CLUSTER_KINDS_ANY);
    struct client *client = send_line("a", 2, "get k");
    run_ms(50);
    forge_reply(2, client, "$3\r\none\r\n");
    end_violating("linearizability");
}
END_TEST

START_TEST(oracle__stale_read_without_the_search)
{
    begin_well();
    cluster_isolate(cluster, cluster_set_of(2));
    struct client *client = send_line("a", 2, "get k");
    run_ms(50);
    struct span body = client_body(client->connections[2].calls, NULL);
    const struct machine_context context = {
        .id.index = cluster->checks.oracle.ledger.executions[1].index, .time_ns = TIME_NEVER};
    cluster->checks.causes[2].vouched_ns = TIME_NEVER;
    oracle_read(nth(2), &context, body.data, body.size, false);
    span_release(&body);
    forge_reply(2, client, "$3\r\none\r\n");
    assert_no_failure(); /* that is the value at this index */
    cluster_finish(cluster);
    end_violating("linearizability");
}
END_TEST

static void refuse_read(struct machine *machine, const struct machine_context *context,
                        const u8 *command, size_t size, struct buffer *answer)
{
    (void)machine;
    (void)context;
    (void)command;
    (void)size;
    buffer_append_string(answer, "-ERR wrong\r\n");
}

START_TEST(oracle__wrong_error_for_a_read)
{
    begin_well();
    struct machine_ops ops = *nth(1)->witness.inner;
    ops.read = refuse_read;
    nth(1)->witness.inner = &ops;
    (void)ask("a", "get k");
    end_violating("linearizability");
}
END_TEST

START_TEST(oracle__read_overtakes_read)
{
    begin_well();
    cluster_hold(cluster, cluster_set_of(1), cluster_all(cluster), CLUSTER_KINDS_ANY);
    struct client *client = send_line("a", 1, "get k");
    run_ms(1);
    (void)send_line("a", 1, "get k");
    run_ms(1);
    cluster_heal(cluster);
    cluster_client_wait(cluster, client);
    struct ledger *ledger = &cluster->checks.oracle.ledger;
    ledger->executions[ledger->execution_count - 1].index++;
    cluster_finish(cluster);
    end_violating("connection order");
}
END_TEST

START_TEST(oracle__execution_after_a_definite_error)
{
    begin_well();
    struct client *client = send_line("a", 2, "incr n");
    run_ms(1);
    forge_reply(2, client, "-BUSY nothing was executed\r\n");
    assert_no_failure();
    run_ms(100);
    end_violating("definite errors");
}
END_TEST

START_TEST(clients__exec_uses_the_watched_keys)
{
    begin_well();
    (void)ask("a", "watch n");
    ck_assert_str_eq(ask("b", "incr n")->text, "1");
    ck_assert_int_eq(ask("a", "exec incr n")->kind, ANSWER_NIL);
    (void)send_line("a", 1, "watch n");
    ck_assert_int_eq(ask("a", "exec incr n,incr n")->kind, ANSWER_OK);
    ck_assert_str_eq(ask("b", "get n")->text, "3");
    end_valid();
}
END_TEST

START_TEST(oracle__predicts_oom)
{
    begin_healthy();
    (void)ask("a", "raft.maxmemory 1");
    ck_assert_mem_eq(ask("a", "incr n")->text, "OOM ", 4);
    assert_no_failure();
    cluster->checks.acknowledged.model.maxmemory = MIB;
    (void)ask("a", "incr n");
    end_violating("definite errors");
}
END_TEST

START_TEST(workload__agrees_with_the_model)
{
    begin(3);
    workload_start(cluster, 600, 10 * NS_PER_S);
    subscriber_start(cluster, 10 * NS_PER_S);
    run_ms(11000);
    assert_no_failure();
    ck_assert_uint_gt(cluster->checks.oracle.ledger.completed_count, 1000);
    ck_assert_uint_gt(cluster->subscriber.revision, 500);
    ck_assert(cluster->checks.acknowledged.model.has_users);
    end_valid();
}
END_TEST

START_TEST(subscriber__missing_change)
{
    begin(1);
    subscriber_start(cluster, 10 * NS_PER_S);
    run_ms(1000);
    set_key("one");
    run_ms(1000);
    assert_no_failure();
    kv_keep_history(nth(1)->server->machine, NULL);
    set_key("two");
    kv_history_publish(nth(1)->changes, cluster_applied_index(cluster, 1));
    run_ms(1000);
    end_violating("watches miss no change");
}
END_TEST

START_TEST(causes__read_without_a_round)
{
    begin_well();
    progress_of_2()->round_acked += 30;
    (void)ask("a", "get k");
    end_violating("reads need a quorum");
}
END_TEST

START_TEST(causes__read_after_the_lease)
{
    begin_well();
    nth(1)->server->raft.lease_ns = 100 * NS_PER_MS;
    (void)ask("a", "get k");
    run_ms(10);
    cluster_isolate(cluster, cluster_set_of(1));
    ck_assert_str_eq(ask("a", "get k")->text, "two");
    assert_no_failure();
    progress_of_2()->leased_until_ns += NS_PER_S;
    run_ms(101);
    (void)ask("a", "get k");
    end_violating("reads need a quorum");
}
END_TEST

START_TEST(causes__earlier_or_repeated_registration)
{
    for (u64 incarnation = 1; incarnation <= 2; incarnation++) {
        begin_well();
        cluster_restart(cluster, 3);
        run_ms(500);
        assert_no_failure();
        forge_registration(incarnation);
        end_violating("monotonic session registrations");
    }
}
END_TEST

START_TEST(healthy__error)
{
    begin_healthy();
    struct client *client = send_line("a", 2, "get k");
    run_ms(1);
    forge_reply(2, client, "-BUSY try again\r\n");
    end_violating("no error while healthy");
}
END_TEST

START_TEST(healthy__long_wait)
{
    begin_healthy();
    cluster_link(cluster, 2, 1)->held_kinds = 1U << MESSAGE_FORWARD; /* not reported as a fault */
    (void)send_line("a", 2, "get k");
    run_ms(1000);
    end_violating("no long wait while healthy");
}
END_TEST

/* Returns whether 60 KiB of pipelined writes over 16 KiB segments let the period begin anew. */
static bool burst_restarts_period(u64 latency_ms, bool is_stalled)
{
    struct cluster_config config;
    struct error error = {0};
    cluster_config_init(&config);
    config.servers = 3;
    config.latency = (struct cluster_range){latency_ms * NS_PER_MS, latency_ms * NS_PER_MS};
    config.options[config.option_count++] = (struct cluster_option){"segment-bytes", "16KiB"};
    config.options[config.option_count++] = (struct cluster_option){"background-sync", "1us"};
    ck_assert_int_eq(cluster_create(&config, &cluster, &error), ERROR_NONE);
    cluster->checks.healthy.enabled = true;
    run_ms(30000);
    ck_assert(healthy_is_complete(cluster));
    u64 since_ns = cluster->checks.healthy.since_ns;
    server_id leader = cluster_leader(cluster);
    for (server_id id = 1; id <= 3 && is_stalled; id++)
        cluster_link(cluster, leader, id)->held_kinds = 1U << MESSAGE_APPEND_ENTRIES;
    char value[KIB + 1] = "";
    memset(value, 'v', KIB);
    struct client *client = cluster_client(cluster, "burst");
    client_pipeline(client, 60);
    for (u32 i = 0; i < 60; i++)
        client_send(client, &(struct client_request){
                                .op = CLIENT_SET, .via = leader, .key = "k", .value = value});
    run_ms(3 * latency_ms + 100);
    bool has_restarted = cluster->checks.healthy.since_ns != since_ns;
    cluster_destroy(cluster);
    return has_restarted;
}

START_TEST(healthy__allows_for_small_segments_on_a_slow_network)
{
    ck_assert(burst_restarts_period(100, false));
    ck_assert(!burst_restarts_period(100, true));
    ck_assert(!burst_restarts_period(5, false));
}
END_TEST

START_TEST(healthy__needs_only_a_quorum)
{
    begin_healthy();
    cluster_kill(cluster, 3);
    run_ms(2000);
    struct client *client = send_line("a", 2, "get k");
    run_ms(1);
    forge_reply(2, client, "-BUSY try again\r\n");
    end_violating("no error while healthy");
}
END_TEST

START_TEST(healthy__wait_that_began_during_a_fault)
{
    begin_healthy();
    cluster_hold(cluster, cluster_set_of(2), cluster_set_of(1), 1U << MESSAGE_FORWARD);
    (void)send_line("a", 2, "get k");
    run_ms(100);
    cluster_link(cluster, 2, 1)->held_kinds = 0; /* the message stays held */
    run_ms(2000);
    end_violating("no long wait while healthy");
}
END_TEST

START_TEST(healthy__begins_after_a_transfer_to_a_slow_server)
{
    begin_healthy();
    cluster_disk(cluster, 3, CLUSTER_DISK_SLOW, 250 * NS_PER_MS);
    cluster_load(cluster, 100, 6 * NS_PER_S, 0, 0);
    run_ms(2300);
    client_send(cluster_client(cluster, "admin"),
                &(struct client_request){.op = CLIENT_TRANSFER, .target = 3});
    run_ms(4000);
    assert_no_failure();
    cluster_destroy(cluster);
}
END_TEST

START_TEST(healthy__ends_with_a_fault)
{
    begin_healthy();
    cluster_isolate(cluster, cluster_set_of(2));
    struct client *client = send_line("a", 2, "get k");
    run_ms(3000);
    ck_assert_int_eq(client_answer(client)->kind, ANSWER_ERROR);
    end_valid();
}
END_TEST

START_TEST(healthy_probe__changes_membership)
{
    begin_healthy();
    u64 before = cluster->members.index;
    healthy_probe(cluster, 100);
    ck_assert_uint_gt(cluster->members.index, before);
    ck_assert_uint_eq(cluster_set_count(cluster_voters(cluster)), 3);
    end_valid();
}
END_TEST

START_TEST(healthy_probe__abandoned_change)
{
    begin_healthy();
    cluster->checks.healthy.since_ns = TIME_NEVER; /* leaves only the membership check */
    for (server_id id = 2; id <= 3; id++)
        cluster_link(cluster, 1, id)->held_kinds = 1U << MESSAGE_APPEND_ENTRIES;
    healthy_probe(cluster, 1);
    end_violating("membership changes complete while healthy");
}
END_TEST

START_TEST(healthy_probe__no_healthy_period)
{
    begin_healthy();
    cluster_kill(cluster, 3);
    healthy_probe(cluster, 1);
    end_violating("progress");
}
END_TEST

UNIT_MAIN("sim_oracle")
