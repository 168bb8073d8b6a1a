/* check_clock_rate.c - how fast a follower's clock goes, told by entries that come more or less
 * late.
 */
#include "server/rules/time/clock_rate.h"

#include "test/unit/support/rules_unit.h"

/* `seconds` with an entry every 100 ms, of which each third one takes 2 ms and the others up to
 * 90; the own clock goes at `ppm`, and began elsewhere. Returns when the leader's clock is. */
static u64 let_pass(struct clock_rate *rate, u64 term, u64 from_ns, u64 seconds, u64 ppm)
{
    u64 leader_ns = from_ns;
    for (u64 i = 0; i < 10 * seconds; i++, leader_ns += 100 * T_MS) {
        u64 way_ns = i % 3 == 0 ? 2 * T_MS : (2 + i * 7919 % 88) * T_MS;
        u64 true_us = (leader_ns + way_ns) / NS_PER_US;
        clock_rate_note(rate, term, leader_ns, 17 * NS_PER_S + true_us * ppm / 1000);
    }
    return leader_ns;
}

/* Nearly; the more a clock is off, the less it matters how much. */
static void ck_rate(const struct clock_rate *rate, u64 ppm)
{
    u64 near = 500 + (ppm > 1000000 ? ppm - 1000000 : 1000000 - ppm) / 20;
    ck_assert_uint_ge(rate->rate_ppm, ppm - near);
    ck_assert_uint_le(rate->rate_ppm, ppm + near);
}

START_TEST(clock_rate_note__the_quickest_entries_tell)
{
    static const u64 rates[] = {1000000, 1010000, 980000, 2000000, 500000};
    for (size_t i = 0; i < ARRAY_LENGTH(rates); i++) {
        struct clock_rate rate = {0};
        u64 now_ns = let_pass(&rate, 1, 1000 * NS_PER_S, 9, rates[i]);
        ck_assert_uint_eq(rate.rate_ppm, 0); /* there is nothing to compare with yet */
        (void)let_pass(&rate, 1, now_ns, 60, rates[i]);
        ck_rate(&rate, rates[i]);
    }
}
END_TEST

START_TEST(clock_rate_note__a_pause_is_no_difference)
{
    struct clock_rate rate = {0};
    u64 now_ns = let_pass(&rate, 1, 1000 * NS_PER_S, 30, 1000000);
    (void)let_pass(&rate, 1, now_ns + 3600 * NS_PER_S, 30, 1000000);
    ck_rate(&rate, 1000000);
}
END_TEST

START_TEST(clock_rate_note__another_leader_has_another_clock)
{
    struct clock_rate rate = {0};
    (void)let_pass(&rate, 1, 1000 * NS_PER_S, 60, 1200000);
    ck_rate(&rate, 1200000);
    (void)let_pass(&rate, 2, 5 * NS_PER_S, 1, 1000000);
    ck_assert_uint_eq(rate.rate_ppm, 0);
    (void)let_pass(&rate, 2, 6 * NS_PER_S, 60, 1000000);
    ck_rate(&rate, 1000000);
}
END_TEST

/* Entry `n` of a cluster that takes a write every 12 s. */
static void note_rare_entry(struct clock_rate *rate, u64 n, u64 late_ms, u64 ppm)
{
    u64 leader_ms = 12000 * (n + 1);
    clock_rate_note(rate, 1, leader_ms * T_MS, (leader_ms + late_ms) * ppm);
}

START_TEST(clock_rate_note__late_entries_are_no_drift)
{
    static const u64 late_ms[][12] = {
        {1000},
        {0, 0, 1000, 0, 1000, 0, 1000, 0, 1000},
        {0, 0, 0, 0, 0, 0, 900, 900, 900, 900, 900, 900}, /* a longer route */
        {0, 0, 0, 0, 1000, 2000, 3000, 2000, 1000},
        {0, 0, 0, 0, 200, 1000, 1300, 4000, 4500},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(late_ms); i++) {
        struct clock_rate rate = {0};
        for (u64 n = 0; n < ARRAY_LENGTH(late_ms[i]); n++) {
            note_rare_entry(&rate, n, late_ms[i][n], 1000000);
            ck_assert_uint_eq(rate.rate_ppm, n > CLOCK_RATE_INTERVALS ? 1000000 : 0);
        }
    }
}
END_TEST

START_TEST(clock_rate_note__late_entries_hide_no_known_drift)
{
    for (u64 ppm = 980000; ppm <= 1020000; ppm += 40000) {
        struct clock_rate rate = {0};
        for (u64 n = 0; n < 20; n++) {
            note_rare_entry(&rate, n, n % 7 == 6 ? 1000 : 0, ppm);
            if (n > CLOCK_RATE_INTERVALS)
                ck_rate(&rate, ppm);
        }
    }
}
END_TEST

START_TEST(clock_rate_note__a_step_is_no_drift_and_a_corrected_clock_is_noticed)
{
    struct clock_rate rate = {0};
    u64 own_ns = NS_PER_S;
    for (u64 second = 0; second < 120; second++) {
        own_ns += (second < 30 ? 1050 : second == 80 ? 6000 : 1000) * T_MS;
        clock_rate_note(&rate, 1, second * NS_PER_S, own_ns);
        if (second == 25 || second >= 55)
            ck_rate(&rate, second == 25 ? 1050000 : 1000000);
    }
}
END_TEST

UNIT_MAIN("clock_rate")
