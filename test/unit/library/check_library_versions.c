/* check_library_versions.c - upgrades of a state machine that change its replies. */
#include "test/unit/support/library_unit.h"

static _Atomic u32 alarms;

/* The command "?" gets a reply that differs between servers. */
static void apply_old(void *state, const struct mailraft_entry *entry, const void *command,
                      size_t size, struct mailraft_writer *answer)
{
    told_apply(state, entry, command, size, answer);
    if (*(const char *)command == '?')
        answer->write(answer, &state, sizeof(state));
}

static void apply_new(void *state, const struct mailraft_entry *entry, const void *command,
                      size_t size, struct mailraft_writer *answer)
{
    answer->write(answer, "reworded ", 9);
    apply_old(state, entry, command, size, answer);
}

static void apply_wrongly(void *state, const struct mailraft_entry *entry, const void *command,
                          size_t size, struct mailraft_writer *answer)
{
    (void)command;
    apply_old(state, entry, "!", size, answer);
}

static struct mailraft_machine machine_of(u32 version)
{
    struct mailraft_machine machine = cluster_machine;
    machine.version = version;
    machine.apply = version < 2 ? apply_old : apply_new;
    return machine;
}

static void count_alarm(void *context, const struct mailraft_event *event)
{
    (void)context;
    alarms += event->now != MAILRAFT_DIVERGENCE_NONE;
}

static void listen_for_alarms(u32 place)
{
    ck_assert_int_eq(
        mailraft_listen(cluster[place], 1ULL << MAILRAFT_EVENT_DIVERGED, count_alarm, NULL, NULL),
        MAILRAFT_OK);
}

static void run_version(u32 place, u32 version)
{
    const struct mailraft_machine machine = machine_of(version);
    cluster_recreate(place, &machine);
    listen_for_alarms(place);
    cluster_start(place);
}

/* Afterwards every server has a snapshot of another index, and so replays other commands. */
static void begin(u32 version)
{
    const struct mailraft_machine machine = machine_of(version);
    cluster_make(3, &machine);
    cluster_start_all();
    for (u32 i = 0; i < 3; i++) {
        listen_for_alarms(i);
        cluster_do(i, "a");
        ck_assert_int_eq(mailraft_snapshot(cluster[i], NULL), MAILRAFT_OK);
    }
}

static void wait_for_checkpoints(void)
{
    usleep(700000);
}

/* Digests agree, no alarm was raised, and a real difference would still raise one. */
static void check_is_compared(void)
{
    CLUSTER_AWAIT(cluster_digests_agree());
    cluster_do(0, "z");
    wait_for_checkpoints();
    CLUSTER_AWAIT(cluster_digests_agree());
    ck_assert_uint_eq(alarms, 0);
    cluster_do(0, "?");
    CLUSTER_AWAIT(alarms > 0);
}

static bool count_version(void *count, const struct mailraft_log_entry *entry)
{
    *(u32 *)count += strcmp(entry->type, "version") == 0;
    return true;
}

static u32 versions_in_log(u32 place)
{
    u32 count = 0;
    ck_assert_int_eq(mailraft_log(cluster[place], 0, count_version, &count, NULL), MAILRAFT_OK);
    return count;
}

START_TEST(version__a_new_cluster_compares_its_first_command)
{
    const struct mailraft_machine machine = machine_of(1);
    cluster_make(3, &machine);
    listen_for_alarms(0);
    cluster_start(0);
    cluster_start(1); /* the third never reports its version */
    cluster_do(0, "?");
    CLUSTER_AWAIT(alarms > 0);
    cluster_end();
}
END_TEST

START_TEST(version__none_is_logged_for_a_machine_without_one)
{
    begin(0);
    run_version(1, 0);
    check_is_compared();
    ck_assert_uint_eq(versions_in_log(0), 0);
    cluster_end();
}
END_TEST

START_TEST(version__the_first_one_is_introduced_with_all_servers_stopped)
{
    begin(0);
    for (u32 i = 0; i < 3; i++)
        (void)mailraft_stop(cluster[i], NULL);
    for (u32 i = 0; i < 3; i++)
        run_version(i, 2);
    CLUSTER_AWAIT(cluster_reads(0, "aaa") && versions_in_log(0) == 1);
    check_is_compared();
    cluster_end();
}
END_TEST

START_TEST(version__a_rolling_upgrade_pauses_the_comparison)
{
    begin(1);
    for (u32 i = 0; i < 3; i++) {
        run_version(i, 2);
        cluster_do(i, "b");
        wait_for_checkpoints();
        CLUSTER_AWAIT(i == 2 || cluster_digest_says(i, "replies are not compared"));
    }
    check_is_compared();
    ck_assert_uint_eq(versions_in_log(0), 2);
    cluster_end();
}
END_TEST

/* Only the snapshot tells that another version has touched the state. */
START_TEST(version__a_rollback_gets_an_entry)
{
    begin(1);
    run_version(0, 2);
    cluster_do(0, "b");
    ck_assert_int_eq(mailraft_barrier(cluster[0], NULL), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_snapshot(cluster[0], NULL), MAILRAFT_OK);
    run_version(0, 1);
    check_is_compared();
    ck_assert_uint_eq(versions_in_log(1), 2);
    cluster_end();
}
END_TEST

START_TEST(version__an_upgrade_does_not_hide_a_divergence)
{
    struct mailraft_machine wrong = machine_of(1);
    wrong.apply = apply_wrongly;
    cluster_stops_when_diverged = true; /* so it does not lead */
    begin(1);
    cluster_recreate(2, &wrong);
    cluster_start(2);
    cluster_do(0, "b");
    CLUSTER_AWAIT(cluster_digest_says(2, "has diverged"));
    ck_assert_int_eq(mailraft_snapshot(cluster[2], NULL), MAILRAFT_OK);
    for (u32 i = 0; i < 3; i++)
        run_version(i, 2);
    cluster_do(0, "c");
    wait_for_checkpoints();
    CLUSTER_AWAIT(cluster_digest_says(0, "replies are not compared"));
    ck_assert(cluster_digest_says(2, "has diverged"));
    CLUSTER_AWAIT(mailraft_repair(cluster[2], NULL) == MAILRAFT_OK);
    CLUSTER_AWAIT(cluster_digests_agree());
    cluster_do(2, "d");
    CLUSTER_AWAIT(cluster_reads(2, "aaabcd") && cluster_digests_agree());
    cluster_end();
}
END_TEST

UNIT_MAIN("library_versions")
