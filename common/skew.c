/* skew.c - see skew.h. */
#include "common/skew.h"

#include "common/check.h"

void skewed_clock_set_rate(struct skewed_clock *clock, u64 true_ns, u32 rate_ppm)
{
    ASSERT(rate_ppm > 0);
    clock->local_ns = skewed_clock_local_ns(clock, true_ns);
    clock->true_ns = true_ns;
    clock->rate_ppm = rate_ppm;
}

u64 skewed_clock_local_ns(const struct skewed_clock *clock, u64 true_ns)
{
    u64 passed = true_ns - clock->true_ns;
    u64 rate = clock->rate_ppm;
    if (rate == CLOCK_RATE_TRUE)
        return clock->local_ns + passed;
    return clock->local_ns + passed / CLOCK_RATE_TRUE * rate +
           passed % CLOCK_RATE_TRUE * rate / CLOCK_RATE_TRUE;
}

u64 skewed_clock_true_ns(const struct skewed_clock *clock, u64 local_ns)
{
    if (local_ns == UINT64_MAX)
        return UINT64_MAX;
    if (local_ns <= clock->local_ns)
        return clock->true_ns;
    u64 wanted = local_ns - clock->local_ns;
    u64 rate = clock->rate_ppm;
    if (rate == CLOCK_RATE_TRUE && wanted < UINT64_MAX / 2 && clock->true_ns < UINT64_MAX / 2)
        return clock->true_ns + wanted; /* without the divisions */
    if (wanted / rate >= UINT64_MAX / CLOCK_RATE_TRUE - 1)
        return UINT64_MAX;
    u64 rounded_up = (wanted % rate * CLOCK_RATE_TRUE + rate - 1) / rate;
    u64 passed = wanted / rate * CLOCK_RATE_TRUE + rounded_up;
    return passed > UINT64_MAX - clock->true_ns ? UINT64_MAX : clock->true_ns + passed;
}
