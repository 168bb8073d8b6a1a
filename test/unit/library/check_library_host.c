/* check_library_host.c - the library neither kills nor hangs its host. Runs once per design. */
#include <semaphore.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "server/include/mailraft_transport.h"
#include "test/unit/support/library_unit.h"

static _Atomic u32 results[MAILRAFT_REMOVED + 1];
static _Atomic u32 completed;
static sem_t entered;
static sem_t proceed;

static void count(void *context, enum mailraft_result result, const struct mailraft_answer *answer,
                  const struct mailraft_error *error)
{
    (void)context, (void)answer, (void)error;
    results[result]++;
    completed++;
}

/* The command "w" blocks the server until the test posts `proceed`. */
static void gated_apply(void *state, const struct mailraft_entry *entry, const void *command,
                        size_t size, struct mailraft_writer *answer)
{
    if (*(const char *)command == 'w') {
        sem_post(&entered);
        sem_wait(&proceed);
    }
    told_apply(state, entry, command, size, answer);
}

static void begin(int design, u32 servers)
{
    sem_init(&entered, 0, 0);
    sem_init(&proceed, 0, 0);
    cluster_first_design = (u32)design;
    cluster_machine.apply = gated_apply;
    cluster_begin(servers);
    cluster_do(0, "a");
}

static void expect_wrong(const struct mailraft_options *options, const char *name)
{
    struct mailraft *server = NULL;
    struct mailraft_error error = MAILRAFT_ERROR;
    ck_assert_int_eq(mailraft_create(options, &server, &error), MAILRAFT_WRONG);
    ck_assert_msg(strstr(error.text, name) != NULL, "%s", error.text);
}

START_TEST(create__rejects_incomplete_options)
{
    struct mailraft_machine machines[] = {cluster_machine, cluster_machine, cluster_machine};
    const struct mailraft_transport transport = {.size = sizeof(transport)};
    struct mailraft_options options = {
        .size = sizeof(options), .id = 1, .config = "server 1 127.0.0.1:1\nadmin-port yes\n"};
    machines[0].size = 0;
    machines[1].destroy = NULL;
    machines[2].restore = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(machines); i++) {
        options.machine = &machines[i];
        expect_wrong(&options, "options.machine");
    }
    options.machine = &cluster_machine;
    expect_wrong(&options, "client=HOST:PORT");
    options.founding = (enum mailraft_founding)99;
    expect_wrong(&options, "options.founding");
    options.transport = &transport;
    expect_wrong(&options, "options.transport");
}
END_TEST

START_TEST(calls__reject_null_and_bad_addresses)
{
    static const char *const addresses[] = {
        "", "127.0.0.1", "127.0.0.1:", ":1", "[::1]", "127.0.0.1:70000", "127.0.0.1:1,127.0.0.1"};
    struct mailraft *made = NULL;
    begin(_i, 1);
    struct mailraft *server = cluster[0];
    const enum mailraft_result got[] = {
        mailraft_create(NULL, &made, NULL),
        mailraft_make(NULL, NULL, NULL),
        mailraft_start(NULL, NULL),
        mailraft_stop(NULL, NULL),
        mailraft_do(NULL, "a", 1, NULL, NULL),
        mailraft_do(server, NULL, 1, NULL, NULL),
        mailraft_submit(server, "a", 1, NULL, NULL),
        mailraft_ask(server, NULL, 1, count, NULL),
        mailraft_listen(server, 0, NULL, NULL, NULL),
        mailraft_status(server, NULL, NULL),
        mailraft_health(server, NULL, NULL),
        mailraft_set(server, "heartbeat", NULL, NULL),
        mailraft_get(server, "heartbeat", NULL, 8, NULL),
        mailraft_add(server, 2, NULL, NULL),
        mailraft_backup(server, NULL, NULL),
        mailraft_log(server, 0, NULL, NULL, NULL),
    };
    for (size_t i = 0; i < ARRAY_LENGTH(got); i++)
        ck_assert_msg(got[i] == MAILRAFT_MISUSE, "call %zu", i);
    for (size_t i = 0; i < ARRAY_LENGTH(addresses); i++)
        ck_assert_int_eq(mailraft_add(server, 2, addresses[i], NULL), MAILRAFT_WRONG);
    cluster_do(0, "b");
    ck_assert_str_eq(cluster_told[0]->text, "ab");
    cluster_end();
}
END_TEST

static void submit_next(void *context, enum mailraft_result result,
                        const struct mailraft_answer *answer, const struct mailraft_error *error)
{
    (void)result, (void)answer, (void)error;
    ck_assert_int_eq(mailraft_submit(context, "c", 1, count, NULL), MAILRAFT_OK);
}

START_TEST(submit__works_inside_a_callback)
{
    begin(_i, 1);
    ck_assert_int_eq(mailraft_submit(cluster[0], "b", 1, submit_next, cluster[0]), MAILRAFT_OK);
    CLUSTER_AWAIT(completed == 1);
    ck_assert_str_eq(cluster_told[0]->text, "abc");
    cluster_end();
}
END_TEST

START_TEST(do__returns_when_a_stalled_server_has_a_full_mailbox)
{
    static const char large[40 * 1024] = "b";
    cluster_settings = "client-mail-bytes 64KiB\nleader-wait 10ms\nforward-timeout 500ms\n";
    begin(_i, 1);
    ck_assert_int_eq(mailraft_submit(cluster[0], "w", 1, count, NULL), MAILRAFT_OK);
    sem_wait(&entered);
    ck_assert_int_eq(mailraft_submit(cluster[0], large, sizeof(large), count, NULL), MAILRAFT_OK);
    CLUSTER_AWAIT(mailraft_do(cluster[0], large, sizeof(large), NULL, NULL) == MAILRAFT_BUSY);
    sem_post(&proceed);
    cluster_end();
}
END_TEST

static _Atomic enum mailraft_result stop_in_callback;

static void try_to_stop(void *context)
{
    (void)context;
    stop_in_callback = mailraft_stop(cluster[0], NULL);
}

START_TEST(disk_error__completes_every_request_without_a_signal)
{
    enum { REQUESTS = 40 };
    static const char large[32 * 1024] = "b";
    struct rlimit limit;
    cluster_settings = "round-bytes 64KiB\n"; /* leaves most requests in the mailbox */
    cluster_ended = try_to_stop;
    begin(_i, 1);
    ck_assert_int_eq(mailraft_submit(cluster[0], "w", 1, count, NULL), MAILRAFT_OK);
    sem_wait(&entered);
    for (u32 i = 1; i < REQUESTS; i++)
        ck_assert_int_eq(mailraft_submit(cluster[0], large, sizeof(large), count, NULL),
                         MAILRAFT_OK);
    ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &limit), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){sizeof(large), limit.rlim_max}), 0);
    (void)signal(SIGXFSZ, SIG_DFL);
    sem_post(&proceed);
    CLUSTER_AWAIT(completed == REQUESTS && stop_in_callback == MAILRAFT_MISUSE);
    ck_assert_uint_eq(results[MAILRAFT_OK], 1);
    ck_assert_int_ne(mailraft_stop(cluster[0], NULL), MAILRAFT_OK);
    cluster_wipe(0); /* a new directory is written on this thread */
    ck_assert_int_ne(mailraft_start(cluster[0], NULL), MAILRAFT_OK);
    ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    cluster_end();
}
END_TEST

START_TEST(stop__drains_a_follower_and_does_not_call_ended)
{
    enum { REQUESTS = 200 };
    cluster_ended = try_to_stop;
    begin(_i, 3);
    cluster_do(1, "a");
    struct mailraft *follower = cluster[cluster_status(0).leader == 1 ? 1 : 0];
    for (u32 i = 0; i < REQUESTS; i++)
        ck_assert_int_eq(mailraft_submit(follower, "b", 1, count, NULL), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_stop(follower, NULL), MAILRAFT_OK);
    ck_assert_uint_eq(results[MAILRAFT_OK], REQUESTS);
    ck_assert_int_eq(stop_in_callback, MAILRAFT_OK);
    cluster_end();
}
END_TEST

START_TEST(say_stderr__survives_a_closed_pipe)
{
    int ends[2];
    sigset_t mask;
    (void)signal(SIGPIPE, SIG_DFL);
    ck_assert_int_eq(pipe(ends), 0);
    ck_assert_int_eq(close(ends[0]), 0);
    ck_assert_int_eq(dup2(ends[1], STDERR_FILENO), STDERR_FILENO);
    mailraft_say_stderr(NULL, MAILRAFT_SAY_ERROR, "lost");
    ck_assert_int_eq(pthread_sigmask(SIG_BLOCK, NULL, &mask), 0);
    ck_assert_int_eq(sigismember(&mask, SIGPIPE), 0);
}
END_TEST

START_TEST(fork__the_child_gets_errors_and_the_parent_continues)
{
    int status = -1;
    begin(_i, 1);
    pid_t child = fork();
    if (child == 0) {
        bool refused = mailraft_do(cluster[0], "x", 1, NULL, NULL) == MAILRAFT_MISUSE;
        mailraft_destroy(cluster[0]);
        _exit(refused ? 0 : 1);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, 0);
    cluster_do(0, "b");
    cluster_end();
}
END_TEST

UNIT_MAIN_TIMES(3, "library_host")
