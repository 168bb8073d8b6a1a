/* check_flow_window.c - the window against a sender that always has more commands. */
#include "server/clients/flow/flow_window.h"

#include "test/unit/support/unit.h"

#define PERIOD_NS (100 * NS_PER_MS)

static struct flow_window window;
static u64 now_ns;

static void begin(void)
{
    flow_window_init(&window, 16 * MIB);
    now_ns = 0;
}

/* Returns the number of commands in flight. */
static u64 fill(u64 size)
{
    while (flow_window_is_open(&window)) {
        window.sent.commands++;
        window.sent.bytes += size;
    }
    return window.sent.commands - window.done.commands;
}

/* In each step the server completes up to `most` commands. */
static u64 run(u32 steps, u64 step_ns, u64 most, u64 size)
{
    for (u32 i = 0; i < steps; i++) {
        u64 count = u64_min(fill(size), most);
        struct window_load done = {window.done.commands + count, window.done.bytes + count * size};
        now_ns += step_ns;
        flow_window_update(&window, done, true, PERIOD_NS, now_ns);
    }
    return fill(size);
}

START_TEST(window__doubles_per_round_trip_up_to_its_bytes)
{
    begin();
    ck_assert_uint_eq(run(3, NS_PER_MS, UINT64_MAX, KIB), (u64)8 * WINDOW_COMMANDS_IDLE);
    ck_assert_uint_eq(run(20, NS_PER_MS, UINT64_MAX, KIB), 16 * KIB);
}
END_TEST

START_TEST(window__holds_a_few_periods_of_costly_commands)
{
    begin();
    (void)run(5, NS_PER_MS, UINT64_MAX, 100);
    u64 in_flight = run(20000, NS_PER_MS, 1, 100);
    ck_assert_uint_ge(in_flight, 200);
    ck_assert_uint_le(in_flight, 300);
    ck_assert_uint_eq(run(400, NS_PER_S, 1, 100), WINDOW_COMMANDS_MIN);
}
END_TEST

START_TEST(window__does_not_shrink_for_a_slow_disk)
{
    begin();
    for (u32 i = 0; i < 3; i++) {
        (void)run(10, PERIOD_NS, 0, 100);
        (void)run(1, PERIOD_NS, UINT64_MAX, 100);
    }
    ck_assert_uint_eq(fill(100), (u64)8 * WINDOW_COMMANDS_IDLE);
}
END_TEST

START_TEST(window__takes_one_command_that_exceeds_it)
{
    begin();
    ck_assert_uint_eq(run(5, NS_PER_MS, UINT64_MAX, 32 * MIB), 1);
}
END_TEST

START_TEST(window__starts_again_after_a_rest)
{
    begin();
    (void)run(5, NS_PER_MS, UINT64_MAX, 100);
    flow_window_update(&window, window.sent, false, PERIOD_NS, now_ns + NS_PER_S);
    ck_assert_uint_eq(fill(100), WINDOW_COMMANDS_IDLE);
}
END_TEST

UNIT_MAIN("flow_window")
