/* check_kv_real.c - the shortcuts for exp, log and pow give the results of released servers. */
#include <math.h>

#include "common/rng.h"
#include "server/kv/lua/real.h"
#include "server/kv/lua/real_fast.h"
#include "test/unit/support/unit.h"

enum { DRAWS = 200000 };

static double uniform(struct rng *rng, double low, double high)
{
    return low + (high - low) * ldexp((double)(rng_next(rng) >> 11U), -53);
}

static double whole(struct rng *rng, int low, int high)
{
    return low + (int)rng_range(rng, 0, (u64)(high - low));
}

/* Numbers with few bits have results close to the middle between two doubles, or exactly there. */
static double draw(struct rng *rng)
{
    static const double special[] = {0,        -0.0,   1,         -1,        2,      0.5,
                                     0x1p32,   5e-324, 0x1p-1022, 0x1p1023,  709.78, -745.13,
                                     INFINITY, NAN,    0.7,       -INFINITY, 1.4,    10};
    u64 bits = rng_next(rng);
    double few_bits = whole(rng, -99, 99);
    double any;
    memcpy(&any, &bits, sizeof(any));
    switch (rng_range(rng, 0, 9)) {
    case 0:
        return any;
    case 1:
        return special[bits % ARRAY_LENGTH(special)];
    case 2:
        return ldexp(few_bits, (int)whole(rng, -60, 40));
    case 3:
        return 1 + ldexp(few_bits, (int)whole(rng, -53, -8));
    case 4:
        return whole(rng, -1200, 1200);
    case 5:
        return whole(rng, 0, 1 << 19);
    case 6:
        return whole(rng, -12, 12) / 2;
    case 7:
        return uniform(rng, -800, 800);
    default:
        return uniform(rng, 0, 4);
    }
}

static u64 mix(u64 trace, double result)
{
    u64 bits = 0;
    if (!isnan(result))
        memcpy(&bits, &result, sizeof(bits));
    return (trace ^ bits) * 0x100000001b3U + (trace >> 29U);
}

/* The values are those of 0.6.0, which computed everything in quadruple precision. */
START_TEST(real__results_are_those_of_the_released_functions)
{
    u64 traces[5] = {0};
    struct rng rng;
    rng_init(&rng, 1);
    for (u32 i = 0; i < DRAWS; i++) {
        double x = draw(&rng);
        traces[0] = mix(traces[0], real_exp(x));
        traces[1] = mix(traces[1], real_log(x));
        traces[2] = mix(traces[2], real_log10(x));
        traces[3] = mix(traces[3], real_pow(x, draw(&rng)));
        traces[4] = mix(traces[4], real_sqrt(x));
    }
    ck_assert_uint_eq(traces[0], 5486980292180712838U);
    ck_assert_uint_eq(traces[1], 12181954117482863165U);
    ck_assert_uint_eq(traces[2], 5207347797392926886U);
    ck_assert_uint_eq(traces[3], 8810127730929068422U);
    ck_assert_uint_eq(traces[4], 2715332853940587277U);
}
END_TEST

START_TEST(real_fast__declines_few_ordinary_arguments)
{
    u32 declined = 0;
    struct rng rng;
    rng_init(&rng, 1);
    for (u32 i = 0; i < DRAWS; i++) {
        double x = uniform(&rng, 0, 600);
        double result = 0;
        declined += !real_fast_exp(-x, &result);
        declined += !real_fast_log(x, &result);
        declined += !real_fast_log10(x, &result);
        declined += !real_fast_pow(x, uniform(&rng, -9, 9), &result);
    }
    ck_assert_uint_lt(declined, DRAWS / 1000);
}
END_TEST

START_TEST(real_fast__declines_a_tie)
{
    double result = 0;
    ck_assert(!real_fast_pow(262143, 3, &result)); /* an odd number of 54 bits */
    ck_assert(real_fast_pow(131071, 3, &result) && result == 131071.0 * 131071 * 131071);
}
END_TEST

UNIT_MAIN("kv_real")
