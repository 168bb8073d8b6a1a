/* check_sim_guest.c - machines of somebody's own on simulated servers: a good one holds, and each
 * that breaks a rule is found out, by name. */
#include "tools/raftsim/world/guest.h"

#include "server/kv/kv_clock.h"
#include "server/kv/kv_transaction.h"
#include "server/machine/adapter.h"
#include "test/unit/support/unit.h"
#include "tools/raftsim/world/inside.h"

enum { LOAD = 200 };

/* Adds up the bytes of commands. */
struct sum {
    u64 sum;
    u64 count;
};

enum mistake {
    RIGHT,
    COUNTS_FOR_ALL, /* what is static belongs to all servers */
    FORGETS,        /* restores a part */
    LOOKS_AT_ADDRESSES,
    NEVER_RESTORES
};

static enum mistake mistake;
static u64 counted;
static i64 alive;

static void *sum_create(void *context)
{
    (void)context;
    alive++;
    return calloc(1, sizeof(struct sum));
}

static void sum_destroy(void *state)
{
    alive--;
    free(state);
}

static void sum_apply(void *state, const struct mailraft_entry *entry, const void *command,
                      size_t size, struct mailraft_writer *answer)
{
    struct sum *sum = state;
    ck_assert_uint_gt(entry->index, 0);
    for (size_t i = 0; i < size; i++)
        sum->sum += ((const u8 *)command)[i];
    sum->count++;
    u64 said = mistake == COUNTS_FOR_ALL       ? ++counted
               : mistake == LOOKS_AT_ADDRESSES ? (u64)(uintptr_t)state
                                               : sum->sum;
    answer->write(answer, &said, sizeof(said));
}

static void sum_read(void *state, const struct mailraft_entry *entry, const void *question,
                     size_t size, struct mailraft_writer *answer)
{
    const struct sum *sum = state;
    (void)entry, (void)question;
    ck_assert_uint_gt(size, 0);
    answer->write(answer, &sum->count, sizeof(sum->count));
}

static void sum_save(void *state, struct mailraft_writer *to)
{
    to->write(to, state, sizeof(struct sum));
}

static bool sum_restore(void *state, struct mailraft_reader *from)
{
    struct sum *sum = state;
    bool right = from->read(from, sum, sizeof(*sum)) == sizeof(*sum);
    if (mistake == FORGETS)
        sum->count = 0;
    return right && mistake != NEVER_RESTORES;
}

static struct guest guest_of(bool has_snapshots)
{
    struct guest guest = {.machine = {.size = sizeof(guest.machine),
                                      .create = sum_create,
                                      .destroy = sum_destroy,
                                      .apply = sum_apply,
                                      .read = sum_read}};
    if (has_snapshots) {
        guest.machine.save = sum_save;
        guest.machine.restore = sum_restore;
    }
    return guest;
}

/* ---- a cluster of three, and a spare ---- */

static struct cluster *cluster;

static void begin(const struct guest *guest)
{
    struct cluster_config config;
    struct error error;
    cluster_config_init(&config);
    config.guest = guest;
    config.options[config.option_count++] = (struct cluster_option){"snapshot-log-bytes", "2KiB"};
    config.options[config.option_count++] = (struct cluster_option){"trailing-entries", "0"};
    ck_assert_int_eq(cluster_create(&config, &cluster, &error), ERROR_NONE);
}

static void end(void)
{
    cluster_destroy(cluster);
    ck_assert_int_eq(alive, 0);
}

static void work(u64 seconds)
{
    cluster_load(cluster, LOAD, seconds * NS_PER_S, 0, 0);
    cluster_run(cluster, (seconds + 1) * NS_PER_S);
}

static void crash_and_restart(server_id server)
{
    cluster_crash(cluster, server);
    work(2);
    cluster_restart(cluster, server);
    work(2);
}

static void check_all_held(void)
{
    if (cluster_failure(cluster) == NULL)
        cluster_finish(cluster);
    const struct cluster_failure *failure = cluster_failure(cluster);
    ck_assert_msg(failure == NULL, "%s: %s", failure->property, failure->text);
}

static void check_found(const char *property, const char *words)
{
    const struct cluster_failure *failure = cluster_failure(cluster);
    ck_assert_ptr_nonnull(failure);
    ck_assert_str_eq(failure->property, property);
    ck_assert_msg(strstr(failure->text, words) != NULL, "%s", failure->text);
}

/* ---- tests ---- */

START_TEST(guest__a_deterministic_machine_holds)
{
    struct guest guest = guest_of(_i == 1);
    mistake = RIGHT;
    begin(&guest);
    for (server_id server = 1; server <= 3; server++)
        crash_and_restart(server);
    cluster_kill(cluster, 1);
    cluster_wipe(cluster, 2);
    cluster_restart(cluster, 1);
    cluster_restart(cluster, 2); /* gets all of it, by a snapshot or by the log */
    work(3);
    check_all_held();
    ck_assert_uint_gt(cluster->checks.acknowledged.count, LOAD);
    ck_assert_uint_gt(cluster->guest.read_count, LOAD);
    ck_assert_uint_eq(cluster_applied_index(cluster, 2), cluster_applied_index(cluster, 3));
    ck_assert_uint_eq(cluster_digest(cluster, 2), cluster_digest(cluster, 3));
    ck_assert(_i == 1 ? cluster_snapshot_index(cluster, 2) > 0 : cluster->guest.taken_count == 0);
    ck_assert_int_ge(alive, 4); /* three servers', and the witness */
    end();
}
END_TEST

static void draw_like_kv(uint64_t number, bool question, struct mailraft_writer *to)
{
    u8 bytes[KV_EXTENDED_HEADER_SIZE] = {KV_EXTENDED, question};
    kv_clock_set(bytes, sizeof(bytes), number | 1);
    ck_assert_uint_ne(kv_clock_get(bytes, sizeof(bytes)), 0);
    to->write(to, bytes, sizeof(bytes));
}

START_TEST(guest__bytes_that_resemble_a_kv_command_are_opaque)
{
    struct guest guest = guest_of(false);
    guest.draw = draw_like_kv;
    mistake = RIGHT;
    begin(&guest);
    work(1);
    check_all_held();
    ck_assert_uint_gt(cluster->checks.acknowledged.count, 0);
    ck_assert_uint_gt(cluster->guest.read_count, 0);
    end();
}
END_TEST

START_TEST(guest__what_is_static_is_found)
{
    struct guest guest = guest_of(true);
    mistake = COUNTS_FOR_ALL;
    begin(&guest);
    work(1);
    check_found("deterministic replies", "'s state machine replies to entry ");
    end();
}
END_TEST

START_TEST(guest__addresses_are_found)
{
    struct guest guest = guest_of(false);
    mistake = LOOKS_AT_ADDRESSES;
    begin(&guest);
    work(1);
    check_found("deterministic replies", "applied the same commands");
    end();
}
END_TEST

START_TEST(guest__what_restore_forgets_is_found)
{
    struct guest guest = guest_of(true);
    mistake = FORGETS;
    begin(&guest);
    work(2);
    ck_assert_ptr_null(cluster_failure(cluster));
    ck_assert_uint_gt(cluster->guest.taken_count, 0);
    cluster_kill(cluster, 1);
    cluster_restart(cluster, 1);
    work(1);
    check_found("snapshots restore the saved state", "server 1 restored its state machine");
    end();
}
END_TEST

/* It does not start, and says why; nobody takes its snapshot for damaged. */
START_TEST(guest__a_machine_that_refuses_its_own_state_stops_its_server)
{
    struct guest guest = guest_of(true);
    mistake = NEVER_RESTORES;
    begin(&guest);
    work(2);
    cluster_kill(cluster, 1);
    cluster_restart(cluster, 1);
    cluster_run(cluster, NS_PER_S);
    ck_assert_int_eq(cluster_process(cluster, 1), PROCESS_STOPPED);
    ck_assert_int_eq(cluster_stop_reason(cluster, 1)->code, ERROR_MISMATCH);
    end();
}
END_TEST

/* What clients say without mailraft_draw is any bytes, and questions are not empty. */
START_TEST(guest_draw__the_same_for_the_same_number)
{
    struct guest guest = guest_of(false);
    u32 empty = 0;
    for (u64 number = 1; number < 1000; number++) {
        struct buffer first;
        struct buffer second;
        buffer_init(&first);
        buffer_init(&second);
        guest_draw(&guest, number, number % 2 == 0, &first);
        guest_draw(&guest, number, number % 2 == 0, &second);
        ck_assert_uint_eq(first.size, second.size);
        ck_assert(first.size == 0 || memcmp(first.data, second.data, first.size) == 0);
        empty += first.size == 0;
        ck_assert(first.size > 0 || number % 2 == 1);
        buffer_deinit(&first);
        buffer_deinit(&second);
    }
    ck_assert_uint_gt(empty, 0);
    ck_assert_uint_lt(empty, 100);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("sim_guest");
    TCase *tcase = tcase_create("sim_guest");
    tcase_set_timeout(tcase, UNIT_TIMEOUT_S);
    tcase_add_loop_test(tcase, guest__a_deterministic_machine_holds, 0, 2);
    tcase_add_test(tcase, guest__bytes_that_resemble_a_kv_command_are_opaque);
    tcase_add_test(tcase, guest__what_is_static_is_found);
    tcase_add_test(tcase, guest__addresses_are_found);
    tcase_add_test(tcase, guest__what_restore_forgets_is_found);
    tcase_add_test(tcase, guest__a_machine_that_refuses_its_own_state_stops_its_server);
    tcase_add_test(tcase, guest_draw__the_same_for_the_same_number);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
