/* check_requests.c - the embedding program's requests, and the wait for their replies. */
#include "server/library/requests.h"

#include <signal.h>
#include <unistd.h>

#include "common/clock.h"
#include "test/unit/support/unit.h"

static void reply_with_text(struct wait *wait)
{
    char text[] = "reply";
    const struct mailraft_answer reply = {.size = sizeof(reply), .data = text, .data_size = 5};
    const struct mailraft_error none = MAILRAFT_ERROR;
    wait_done(wait, MAILRAFT_OK, &reply, &none);
}

START_TEST(wait_end__returns_an_earlier_error_even_after_the_deadline)
{
    const struct mailraft_error busy = {.size = sizeof(busy), .server = 3, .text = "busy"};
    struct mailraft_error error = {.size = sizeof(error), .text = "an older, longer text"};
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    answer_put(&reply, "older", 5);
    struct wait *wait = wait_create();
    wait_done(wait, MAILRAFT_BUSY, nullptr, &busy);
    ck_assert_int_eq(wait_end(wait, 0, &reply, &error), MAILRAFT_BUSY);
    ck_assert_int_eq(error.result, MAILRAFT_BUSY);
    ck_assert_uint_eq(error.server, 3);
    ck_assert_str_eq(error.text, "busy");
    ck_assert_ptr_null(reply.data);
}
END_TEST

START_TEST(wait_end__drops_a_reply_that_comes_later)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    struct wait *wait = wait_create();
    u64 deadline_ns = clock_monotonic_ns() + NS_PER_MS;
    ck_assert_int_eq(wait_end(wait, deadline_ns, &reply, &error), MAILRAFT_UNKNOWN);
    ck_assert_uint_ge(clock_monotonic_ns(), deadline_ns);
    reply_with_text(wait);
    ck_assert_int_eq(error.result, MAILRAFT_UNKNOWN);
    ck_assert_ptr_nonnull(strstr(error.text, "may still complete"));
    ck_assert_ptr_null(reply.data);
}
END_TEST

struct interrupter {
    pthread_t waiter;
    struct wait *wait;
};

static void ignore_signal([[maybe_unused]] int number)
{
}

static void interrupt_then_reply(void *argument)
{
    const struct interrupter *interrupter = argument;
    for (int i = 0; i < 10; i++) {
        (void)usleep(1000);
        (void)pthread_kill(interrupter->waiter, SIGUSR1);
    }
    reply_with_text(interrupter->wait);
}

START_TEST(wait_end__outlasts_the_signals_of_the_program)
{
    const struct sigaction action = {.sa_handler = ignore_signal};
    ck_assert_int_eq(sigaction(SIGUSR1, &action, nullptr), 0);
    struct interrupter interrupter = {pthread_self(), wait_create()};
    struct thread thread;
    struct error error;
    ck_assert_int_eq(thread_start(&thread, "signals", interrupt_then_reply, &interrupter, &error),
                     ERROR_NONE);
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    u64 deadline_ns = clock_monotonic_ns() + 3600 * NS_PER_S;
    ck_assert_int_eq(wait_end(interrupter.wait, deadline_ns, &reply, nullptr), MAILRAFT_OK);
    ck_assert_str_eq(reply.data, "reply");
    mailraft_answer_free(&reply);
    thread_join(&thread);
}
END_TEST

UNIT_MAIN("requests")
