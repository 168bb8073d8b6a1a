/* clock_rate.c - see clock_rate.h. */
#include "server/rules/time/clock_rate.h"

#define MILLION 1000000

/* What passed on the own clock, for each million of the same on the leader's. */
static u64 compare(const struct clock_sight *before, const struct clock_sight *now)
{
    i64 own_ns = (i64)(now->own_ns - before->own_ns);
    i64 leader_ns = own_ns - (now->later_ns - before->later_ns);
    /* In microseconds, so that the product fits for some centuries. */
    i64 own_us = own_ns / (i64)NS_PER_US;
    i64 leader_us = leader_ns / (i64)NS_PER_US;
    return own_us > 0 && leader_us > 0 ? (u64)(own_us * MILLION / leader_us) : 0;
}

static u64 deviation(u64 ppm)
{
    return ppm > MILLION ? ppm - MILLION : MILLION - ppm;
}

/* The rate nearest to the last estimate within the range of the recent intervals. A larger
 * deviation than before also needs them to agree, which successive late entries rarely do. */
static u64 estimate(const struct clock_rate *rate)
{
    u64 lowest = UINT64_MAX;
    u64 highest = 0;
    for (u32 i = 0; i < CLOCK_RATE_INTERVALS; i++) {
        lowest = u64_min(lowest, rate->recent_ppm[i]);
        highest = u64_max(highest, rate->recent_ppm[i]);
    }
    u64 last = rate->rate_ppm != 0 ? rate->rate_ppm : MILLION;
    u64 next = u64_min(u64_max(last, lowest), highest);
    return deviation(next) <= deviation(last) || highest - lowest <= deviation(next) ? next : last;
}

static void end_window(struct clock_rate *rate, u64 own_ns)
{
    if (rate->before.own_ns != 0)
        rate->recent_ppm[rate->intervals++ % CLOCK_RATE_INTERVALS] =
            compare(&rate->before, &rate->quickest);
    if (rate->intervals >= CLOCK_RATE_INTERVALS)
        rate->rate_ppm = estimate(rate);
    rate->before = rate->quickest;
    rate->quickest = (struct clock_sight){0};
    rate->began_ns = own_ns;
}

void clock_rate_note(struct clock_rate *rate, u64 term, u64 leader_ns, u64 own_ns)
{
    if (term != rate->term)
        *rate = (struct clock_rate){.term = term, .began_ns = own_ns};
    if (own_ns - rate->began_ns >= CLOCK_RATE_WINDOW_NS && rate->quickest.own_ns != 0)
        end_window(rate, own_ns);
    i64 later_ns = (i64)(own_ns - leader_ns);
    if (rate->quickest.own_ns == 0 || later_ns < rate->quickest.later_ns)
        rate->quickest = (struct clock_sight){own_ns, later_ns};
}
