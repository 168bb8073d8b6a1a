/* check_library_founding.c - embedded servers that are all given the same options. */
#include <glob.h>
#include <pthread.h>
#include <time.h>

#include "common/caller.h"
#include "test/unit/support/library_unit.h"

/* Reads fail while there is no leader, and while a server that has yielded reopens. */
static void await_state(u32 place, const char *expected)
{
    struct mailraft_answer answer = MAILRAFT_ANSWER;
    u64 deadline_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS;
    const struct timespec pause = {.tv_nsec = NS_PER_MS};
    while (mailraft_read(cluster[place], "?", 1, &answer, NULL) != MAILRAFT_OK) {
        ck_assert(mailraft_running(cluster[place]) && clock_monotonic_ns() < deadline_ns);
        (void)nanosleep(&pause, NULL);
    }
    ck_assert_str_eq(answer.data, expected);
    mailraft_answer_free(&answer);
}

START_TEST(auto__bootstraps_in_every_design_and_survives_a_restart)
{
    cluster_founding = MAILRAFT_AUTO;
    cluster_machine.save = NULL;
    cluster_machine.restore = NULL;
    for (cluster_first_design = 0; cluster_first_design < 3; cluster_first_design++) {
        cluster_begin(3);
        await_state(2, "");
        cluster_do(0, "a");
        ck_assert_int_eq(mailraft_stop(cluster[0], NULL), MAILRAFT_OK);
        cluster_start(0);
        for (u32 place = 0; place < 3; place++)
            await_state(place, "a");
        cluster_end();
    }
}
END_TEST

START_TEST(restore__on_every_server_in_memory)
{
    char pattern[1200];
    glob_t found;
    cluster_begin(1);
    cluster_do(0, "a");
    ck_assert_int_eq(mailraft_snapshot(cluster[0], NULL), MAILRAFT_OK);
    mailraft_destroy(cluster[0]);
    char *old_root = cluster_root;
    (void)snprintf(pattern, sizeof(pattern), "%s/1/snapshots/*.snap", old_root);
    ck_assert_int_eq(glob(pattern, 0, NULL, &found), 0);
    cluster_founding = MAILRAFT_RESTORE;
    cluster_from = found.gl_pathv[0];
    cluster_in_memory = true;
    cluster_begin(3);
    for (u32 place = 0; place < 3; place++)
        await_state(place, "a");
    cluster_end();
    globfree(&found);
    directory_remove(old_root);
}
END_TEST

/* Runs a script that needs about 300 KiB of stack, and returns how often it has run. */
static i64 run_deep_script(void)
{
    static const char *const words[] = {"EVAL",
                                        "local t = {} t[1] = t local function f() "
                                        "pcall(cjson.encode, t) string.gsub('a', 'a', f) end "
                                        "pcall(f) return redis.call('incr', 'runs')",
                                        "0"};
    char address[32];
    struct caller *caller = NULL;
    struct answer *answer = NULL;
    struct error error = {0};
    CLUSTER_AWAIT(mailraft_barrier(cluster[0], NULL) == MAILRAFT_OK);
    ck_assert_int_eq(sscanf(strstr(cluster_config, "client="), "client=%31s", address), 1);
    ck_assert_int_eq(caller_begin(address, CLUSTER_PATIENCE_NS, &caller, &error), ERROR_NONE);
    ck_assert_int_eq(caller_ask(caller, 3, words, &answer, &error), ERROR_NONE);
    ck_assert_msg(answer->kind == VALUE_INTEGER, "%s", answer->text);
    i64 runs = answer->integer;
    answer_free(answer);
    caller_end(caller);
    return runs;
}

static void *start_first(void *unused)
{
    cluster_start(0);
    return unused;
}

START_TEST(start__replays_scripts_although_the_caller_has_a_small_stack)
{
    pthread_attr_t attributes;
    pthread_t thread;
    cluster_make(1, NULL);
    cluster_start(0);
    for (i64 runs = 1; runs <= 2; runs++) /* the second entry records that the first is committed */
        ck_assert_int_eq(run_deep_script(), runs);
    ck_assert_int_eq(mailraft_stop(cluster[0], NULL), MAILRAFT_OK);
    ck_assert_int_eq(pthread_attr_init(&attributes), 0);
    ck_assert_int_eq(pthread_attr_setstacksize(&attributes, 192 * KIB), 0);
    ck_assert_int_eq(pthread_create(&thread, &attributes, start_first, NULL), 0);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert_int_eq(pthread_attr_destroy(&attributes), 0);
    ck_assert_int_eq(run_deep_script(), 3);
    cluster_end();
}
END_TEST

UNIT_MAIN("library_founding")
