/* check_library.c - mailraft.h: lives, commands, and calls from the wrong place. Three servers in
 * this process, with a machine that adds up and may call back. */
#include "server/include/mailraft.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/unit/support/directory.h"
#include "test/unit/support/peers_unit.h"

enum { SERVERS = 4 };

static char *directory;
static char config[1024];
static struct mailraft *servers[SERVERS + 1];
static struct mailraft_error error = MAILRAFT_ERROR;
static struct mailraft_answer answer = MAILRAFT_ANSWER;

/* ---- the machine: "N" adds, "?N" has it try what a machine may not do ---- */

static void *create(void *context)
{
    (void)context;
    return calloc(1, sizeof(long));
}

/* What a call from within the machine was answered. */
static enum mailraft_result try_within(char what, struct mailraft *server)
{
    struct mailraft_error within = MAILRAFT_ERROR;
    switch (what) {
    case 'd':
        return mailraft_do(server, "1", 1, NULL, &within);
    case 'r':
        return mailraft_read(server, "x", 1, NULL, &within);
    case 's':
        return mailraft_stop(server, &within);
    case 'S':
        return mailraft_start(server, &within);
    default:
        return mailraft_set(server, "heartbeat", "60ms", &within);
    }
}

static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *to)
{
    long *sum = state;
    char text[64];
    ck_assert_uint_gt(entry->index, 0);
    ck_assert_uint_gt(entry->time_ns, 0);
    (void)snprintf(text, sizeof(text), "%.*s", (int)size, (const char *)command);
    if (text[0] == '*') { /* adds one, and says more than anybody hears */
        static const char zeros[64 * 1024];
        for (u32 i = 0; i < 1025; i++)
            to->write(to, zeros, sizeof(zeros));
        ++*sum;
        return;
    }
    if (text[0] == '?')
        (void)snprintf(text, sizeof(text), "%s",
                       mailraft_result_word(try_within(text[1], servers[1])));
    else
        (void)snprintf(text, sizeof(text), "%ld", *sum += atol(text));
    to->write(to, text, strlen(text));
}

static void read_sum(void *state, const struct mailraft_entry *entry, const void *question,
                     size_t size, struct mailraft_writer *to)
{
    char text[64];
    (void)entry;
    (void)snprintf(text, sizeof(text), "%.*s%ld", (int)size, (const char *)question,
                   *(const long *)state);
    to->write(to, text, strlen(text));
}

static const struct mailraft_machine machine = {
    .size = sizeof(machine), .create = create, .destroy = free, .apply = apply, .read = read_sum};

/* ---- a cluster ---- */

static struct mailraft_options options_of(u32 id)
{
    static char data[SERVERS + 1][256];
    struct mailraft_options options = MAILRAFT_OPTIONS;
    (void)snprintf(data[id], sizeof(data[id]), "%s/%u", directory, id);
    options.id = id;
    options.config = config;
    options.data = data[id];
    options.founding = id == 1 ? MAILRAFT_FOUND : MAILRAFT_JOIN;
    options.machine = &machine;
    return options;
}

static void start(u32 id)
{
    struct mailraft_options options = options_of(id);
    ck_assert_msg(mailraft_create(&options, &servers[id], &error) == MAILRAFT_OK, "%s", error.text);
    ck_assert_msg(mailraft_start(servers[id], &error) == MAILRAFT_OK, "%s", error.text);
}

static void begin(u32 count)
{
    directory = directory_make();
    size_t size = 0;
    for (u32 id = 1; id <= count; id++)
        size += (size_t)snprintf(config + size, sizeof(config) - size, "server %u 127.0.0.1:%u\n",
                                 id, free_port());
    (void)snprintf(config + size, sizeof(config) - size,
                   "election-timeout 1s..2s\nstop-timeout 0s\n"
                   "leader-wait 60s\nforward-timeout 60s\n");
    for (u32 id = 1; id <= count; id++)
        start(id);
}

static void end(void)
{
    for (u32 id = 1; id <= SERVERS; id++) {
        mailraft_destroy(servers[id]);
        servers[id] = NULL;
    }
    mailraft_answer_free(&answer);
    directory_remove(directory);
}

/* While there is no leader nothing is executed, and all may be asked again. */
static const char *done(u32 id, const char *command)
{
    enum mailraft_result result;
    do
        result = mailraft_do(servers[id], command, strlen(command), &answer, &error);
    while (result == MAILRAFT_NO_LEADER);
    ck_assert_msg(result == MAILRAFT_OK, "%s", error.text);
    return answer.data;
}

/* ---- lives ---- */

START_TEST(mailraft_start__goes_on_where_it_stopped)
{
    begin(3);
    ck_assert_str_eq(done(1, "5"), "5");
    ck_assert_str_eq(done(2, "6"), "11");
    ck_assert(mailraft_running(servers[1]));
    ck_assert_int_eq(mailraft_start(servers[1], &error), MAILRAFT_MISUSE); /* it runs */
    ck_assert_int_eq(mailraft_stop(servers[1], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_stop(servers[1], &error), MAILRAFT_OK); /* a no-op */
    ck_assert(!mailraft_running(servers[1]));
    ck_assert_int_eq(mailraft_do(servers[1], "1", 1, NULL, &error), MAILRAFT_STOPPED);
    ck_assert_ptr_nonnull(strstr(error.text, "nothing was executed"));
    ck_assert_str_eq(done(3, "7"), "18");
    ck_assert_int_eq(mailraft_start(servers[1], &error), MAILRAFT_OK);
    ck_assert_str_eq(done(1, "1"), "19");
    ck_assert_int_eq(mailraft_read(servers[1], "=", 1, &answer, &error), MAILRAFT_OK);
    ck_assert_str_eq(answer.data, "=19");
    end();
}
END_TEST

static void *stop(void *server)
{
    ck_assert_int_eq(mailraft_stop(server, NULL), MAILRAFT_OK);
    return NULL;
}

static void *add_until_stopped(void *server)
{
    u32 count = 0;
    enum mailraft_result result;
    while ((result = mailraft_do(server, "1", 1, NULL, NULL)) == MAILRAFT_OK)
        count++;
    ck_assert_msg(result == MAILRAFT_STOPPED || result == MAILRAFT_UNKNOWN ||
                      result == MAILRAFT_NO_LEADER,
                  "%s after %u", mailraft_result_word(result), count);
    return NULL;
}

START_TEST(mailraft_stop__answers_all_who_wait_and_may_be_called_by_many)
{
    pthread_t adding[4];
    pthread_t stopping[3];
    begin(3);
    (void)done(1, "1");
    for (u32 i = 0; i < 4; i++)
        ck_assert_int_eq(pthread_create(&adding[i], NULL, add_until_stopped, servers[1]), 0);
    usleep(100000);
    for (u32 i = 0; i < 3; i++)
        ck_assert_int_eq(pthread_create(&stopping[i], NULL, stop, servers[1]), 0);
    for (u32 i = 0; i < 3; i++)
        (void)pthread_join(stopping[i], NULL);
    for (u32 i = 0; i < 4; i++)
        (void)pthread_join(adding[i], NULL);
    end();
}
END_TEST

enum { CALLERS = 16, CALLS = 100 };

static atomic_bool sum_was_heard[CALLERS * CALLS + 1];

/* A lost wake-up would outlast the test. */
static void *add_and_note(void *server)
{
    struct mailraft_answer own = MAILRAFT_ANSWER;
    for (u32 i = 0; i < CALLS; i++) {
        ck_assert_int_eq(mailraft_do_within(server, 3600 * NS_PER_S, "1", 1, &own, NULL),
                         MAILRAFT_OK);
        long sum = atol(own.data);
        ck_assert(sum >= 1 && sum <= CALLERS * CALLS &&
                  !atomic_exchange(&sum_was_heard[sum], true));
    }
    mailraft_answer_free(&own);
    return NULL;
}

START_TEST(mailraft_do__wakes_each_thread_with_its_own_answer)
{
    pthread_t callers[CALLERS];
    begin(1);
    (void)done(1, "0");
    for (u32 i = 0; i < CALLERS; i++)
        ck_assert_int_eq(pthread_create(&callers[i], NULL, add_and_note, servers[1]), 0);
    for (u32 i = 0; i < CALLERS; i++)
        (void)pthread_join(callers[i], NULL);
    end();
}
END_TEST

START_TEST(mailraft_create__says_what_is_wrong)
{
    struct mailraft *server;
    begin(1);
    struct mailraft_options options = options_of(1);
    options.size = 8;
    ck_assert_int_eq(mailraft_create(&options, &server, &error), MAILRAFT_MISUSE);
    ck_assert_ptr_null(server);
    options = options_of(2);
    ck_assert_int_eq(mailraft_create(&options, &server, &error), MAILRAFT_WRONG);
    ck_assert_ptr_nonnull(strstr(error.text, "server 2"));
    options = options_of(1);
    options.config = "server 1 127.0.0.1:7001\nheartbeat often\n";
    ck_assert_int_eq(mailraft_create(&options, &server, &error), MAILRAFT_WRONG);
    ck_assert_ptr_nonnull(strstr(error.text, "heartbeat"));
    options.config = NULL;
    ck_assert_int_eq(mailraft_create(&options, &server, &error), MAILRAFT_WRONG);
    end();
}
END_TEST

START_TEST(mailraft_start__may_fail_and_be_tried_again)
{
    begin(1);
    struct mailraft_options options = options_of(1);
    ck_assert_int_eq(mailraft_create(&options, &servers[2], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_start(servers[2], &error), MAILRAFT_LOCKED); /* 1 has the directory */
    ck_assert_int_eq(mailraft_stop(servers[1], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_start(servers[2], &error), MAILRAFT_OK);
    char other[256];
    (void)snprintf(other, sizeof(other), "%s/other", directory);
    options.data = other;
    options.founding = MAILRAFT_EXISTING;
    ck_assert_int_eq(mailraft_create(&options, &servers[3], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_start(servers[3], &error), MAILRAFT_MISSING);
    mailraft_destroy(servers[3]);
    options.founding = MAILRAFT_FOUND;
    ck_assert_int_eq(mailraft_create(&options, &servers[3], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_start(servers[3], &error), MAILRAFT_UNAVAILABLE); /* 2 has the port */
    end();
}
END_TEST

START_TEST(mailraft_options__without_a_directory_all_is_in_memory)
{
    directory = directory_make();
    (void)snprintf(config, sizeof(config), "server 1 127.0.0.1:%u\n", free_port());
    struct mailraft_options options = options_of(1);
    options.data = NULL;
    ck_assert_int_eq(mailraft_create(&options, &servers[1], &error), MAILRAFT_OK);
    ck_assert_msg(mailraft_start(servers[1], &error) == MAILRAFT_OK, "%s", error.text);
    ck_assert_str_eq(done(1, "8"), "8");
    ck_assert_int_eq(mailraft_stop(servers[1], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_start(servers[1], &error), MAILRAFT_OK);
    ck_assert_str_eq(done(1, "1"), "1"); /* it has forgotten */
    end();
}
END_TEST

/* ---- commands ---- */

START_TEST(mailraft_do__is_refused_within_a_machine)
{
    begin(1);
    ck_assert_str_eq(done(1, "?d"), "misuse");
    ck_assert_str_eq(done(1, "?r"), "misuse");
    ck_assert_str_eq(done(1, "?s"), "misuse");
    ck_assert_str_eq(done(1, "?S"), "misuse");
    ck_assert_str_eq(done(1, "?="), "misuse");
    ck_assert_str_eq(done(1, "3"), "3");
    end();
}
END_TEST

struct order {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    u32 count;
    long last;
};

static void note(void *context, enum mailraft_result result, const struct mailraft_answer *got,
                 const struct mailraft_error *why)
{
    struct order *order = context;
    ck_assert_msg(result == MAILRAFT_OK, "%s", why->text);
    pthread_mutex_lock(&order->lock);
    ck_assert_int_eq(atol(got->data), order->last + 1);
    order->last++;
    order->count++;
    pthread_cond_signal(&order->changed);
    pthread_mutex_unlock(&order->lock);
}

static void wait_within(void *context, enum mailraft_result result,
                        const struct mailraft_answer *got, const struct mailraft_error *why)
{
    _Atomic int *found = context;
    struct mailraft_error within = MAILRAFT_ERROR;
    (void)got;
    ck_assert_msg(result == MAILRAFT_OK, "%s", why->text);
    atomic_store(found, (int)mailraft_do(servers[1], "1", 1, NULL, &within));
}

START_TEST(mailraft_do__is_refused_where_an_answer_is_heard)
{
    _Atomic int found = -1;
    begin(1);
    (void)done(1, "1");
    ck_assert_int_eq(mailraft_submit(servers[1], "1", 1, wait_within, &found), MAILRAFT_OK);
    while (atomic_load(&found) == -1)
        usleep(1000);
    ck_assert_int_eq(atomic_load(&found), MAILRAFT_MISUSE);
    ck_assert_str_eq(done(1, "1"), "3");
    end();
}
END_TEST

/* To call it refused would have it given again. */
START_TEST(mailraft_do__does_not_call_refused_what_was_executed)
{
    begin(1);
    ck_assert_str_eq(done(1, "5"), "5");
    ck_assert_int_eq(mailraft_do(servers[1], "*", 1, &answer, &error), MAILRAFT_UNKNOWN);
    ck_assert_ptr_nonnull(strstr(error.text, "executed, but its reply is larger than 64 MiB"));
    ck_assert_str_eq(done(1, "0"), "6");
    end();
}
END_TEST

START_TEST(mailraft_submit__keeps_the_order_of_a_thread)
{
    struct order order = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, 0, 1};
    enum { COUNT = 2000 };
    begin(3);
    (void)done(2, "1");
    for (u32 i = 0; i < COUNT; i++)
        ck_assert_int_eq(mailraft_submit(servers[2], "1", 1, note, &order), MAILRAFT_OK);
    pthread_mutex_lock(&order.lock);
    while (order.count < COUNT)
        pthread_cond_wait(&order.changed, &order.lock);
    pthread_mutex_unlock(&order.lock);
    end();
}
END_TEST

START_TEST(mailraft_set__reaches_a_server_that_runs)
{
    char value[64];
    begin(1);
    (void)done(1, "1");
    ck_assert_int_eq(mailraft_set(servers[1], "heartbeat", "70ms", &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_get(servers[1], "heartbeat", value, sizeof(value), &error),
                     MAILRAFT_OK);
    ck_assert_str_eq(value, "70ms");
    ck_assert_int_eq(mailraft_set(servers[1], "heartbeat", "1h", &error), MAILRAFT_WRONG);
    ck_assert_int_eq(mailraft_set(servers[1], "hartbeat", "70ms", &error), MAILRAFT_WRONG);
    ck_assert_int_eq(mailraft_get(servers[1], "hartbeat", value, sizeof(value), &error),
                     MAILRAFT_WRONG);
    ck_assert_int_eq(mailraft_reload(servers[1], &error), MAILRAFT_MISUSE); /* there is no file */
    end();
}
END_TEST

static void save(void *state, struct mailraft_writer *to)
{
    to->write(to, state, sizeof(long));
}

static bool restore(void *state, struct mailraft_reader *from)
{
    return from->read(from, state, sizeof(long)) == sizeof(long);
}

START_TEST(mailraft_snapshot__is_what_the_next_start_begins_with)
{
    begin(1);
    ck_assert_str_eq(done(1, "4"), "4");
    ck_assert_int_eq(mailraft_snapshot(servers[1], &error), MAILRAFT_REFUSED); /* it has none */
    ck_assert_str_ne(error.text, "");
    mailraft_destroy(servers[1]);
    struct mailraft_machine able = machine;
    able.save = save;
    able.restore = restore;
    struct mailraft_options options = options_of(1);
    options.machine = &able;
    ck_assert_int_eq(mailraft_create(&options, &servers[1], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_start(servers[1], &error), MAILRAFT_OK);
    ck_assert_str_eq(done(1, "5"), "9");
    ck_assert_msg(mailraft_snapshot(servers[1], &error) == MAILRAFT_OK, "%s", error.text);
    ck_assert_str_eq(done(1, "1"), "10");
    ck_assert_int_eq(mailraft_stop(servers[1], &error), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_start(servers[1], &error), MAILRAFT_OK);
    ck_assert_str_eq(done(1, "1"), "11");
    end();
}
END_TEST

START_TEST(mailraft_add__and_remove_change_the_members)
{
    char address[64];
    begin(3);
    ck_assert_str_eq(done(1, "4"), "4");
    size_t size = strlen(config);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", free_port());
    (void)snprintf(config + size, sizeof(config) - size, "server 4 %s\n", address);
    start(4);
    enum mailraft_result result;
    while ((result = mailraft_add(servers[2], 4, address, &error)) == MAILRAFT_BUSY)
        usleep(10000); /* a voter is still catching up */
    ck_assert_msg(result == MAILRAFT_OK, "%s", error.text);
    ck_assert_str_eq(done(4, "5"), "9");
    while ((result = mailraft_remove(servers[2], 1, &error)) == MAILRAFT_BUSY)
        usleep(10000); /* the change before it goes on */
    ck_assert_msg(result == MAILRAFT_OK, "%s", error.text);
    while (mailraft_running(servers[1]))
        usleep(10000);
    ck_assert_int_eq(mailraft_stop(servers[1], &error), MAILRAFT_REMOVED);
    ck_assert_str_eq(done(4, "1"), "10");
    end();
}
END_TEST

static bool is_voter(u32 id)
{
    struct mailraft_status status = MAILRAFT_STATUS;
    ck_assert_int_eq(mailraft_barrier(servers[2], NULL), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_status(servers[2], &status, NULL), MAILRAFT_OK);
    ck_assert_uint_eq(status.members[id - 1].id, id);
    return status.members[id - 1].voter;
}

START_TEST(mailraft_add_learner__has_no_vote_until_it_is_promoted)
{
    char address[64];
    begin(3);
    ck_assert_str_eq(done(1, "4"), "4");
    size_t size = strlen(config);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", free_port());
    (void)snprintf(config + size, sizeof(config) - size, "server 4 %s\n", address);
    start(4);
    enum mailraft_result result;
    while ((result = mailraft_add_learner(servers[2], 4, address, &error)) == MAILRAFT_BUSY)
        usleep(10000);
    ck_assert_msg(result == MAILRAFT_OK, "%s", error.text);
    ck_assert_str_eq(done(4, "5"), "9");
    usleep(500000); /* mailraft_add would promote it now */
    ck_assert(!is_voter(4));
    ck_assert_int_eq(mailraft_promote(servers[2], 0, NULL), MAILRAFT_REFUSED);
    while ((result = mailraft_promote(servers[2], 4, &error)) == MAILRAFT_BUSY)
        usleep(10000);
    ck_assert_msg(result == MAILRAFT_OK, "%s", error.text);
    while (!is_voter(4))
        usleep(10000);
    end();
}
END_TEST

UNIT_MAIN("library")
