/* check_library_divergence.c - a user's state machine that is not deterministic. */
#include <unistd.h>

#include "test/unit/support/library_unit.h"

static _Atomic(void *) faulty_state;
static _Atomic u64 divergence;

static void apply_faultily(void *state, const struct mailraft_entry *entry, const void *command,
                           size_t size, struct mailraft_writer *answer)
{
    told_apply(state, entry, state == atomic_load(&faulty_state) ? "?" : command, size, answer);
}

static void hear(void *context, const struct mailraft_event *event)
{
    (void)context;
    atomic_store(&divergence, event->now);
}

static void await_event(enum mailraft_divergence expected)
{
    u64 deadline_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS;
    while (atomic_load(&divergence) != expected && clock_monotonic_ns() < deadline_ns)
        (void)usleep(10 * 1000);
    ck_assert_uint_eq(atomic_load(&divergence), expected);
}

/* Starts three servers and makes the third diverge. */
static void diverge(bool stops)
{
    struct mailraft_listener *listener;
    cluster_stops_when_diverged = stops;
    cluster_machine.apply = apply_faultily;
    cluster_begin(3);
    cluster_do(2, "a");
    ck_assert_int_eq(mailraft_repair(cluster[2], NULL), MAILRAFT_REFUSED);
    ck_assert_int_eq(
        mailraft_listen(cluster[2], 1U << MAILRAFT_EVENT_DIVERGED, hear, NULL, &listener),
        MAILRAFT_OK);
    atomic_store(&faulty_state, cluster_told[2]);
    cluster_do(0, "b");
    await_event(MAILRAFT_DIVERGENCE_MINORITY);
    atomic_store(&faulty_state, NULL);
}

START_TEST(divergence__is_only_reported_by_default)
{
    diverge(false);
    cluster_do(2, "c");
    cluster_end();
}
END_TEST

START_TEST(divergence__stops_the_server_on_request_until_it_is_repaired)
{
    diverge(true);
    ck_assert_int_eq(mailraft_do(cluster[2], "x", 1, NULL, NULL), MAILRAFT_REFUSED);
    while (mailraft_repair(cluster[2], NULL) != MAILRAFT_OK) /* it may still be the leader */
        (void)usleep(10 * 1000);
    await_event(MAILRAFT_DIVERGENCE_NONE);
    cluster_do(2, "c");
    ck_assert_int_eq(mailraft_barrier(cluster[2], NULL), MAILRAFT_OK);
    ck_assert_str_eq(cluster_told[2]->text, "abc");
    cluster_end();
}
END_TEST

UNIT_MAIN("library_divergence")
