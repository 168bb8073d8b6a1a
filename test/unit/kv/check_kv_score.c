/* check_kv_score.c - scores are read and written as a correctly rounding C library does it. */
#include "server/kv/types/kv_float.h"
#include "server/kv/types/kv_score.h"

#include <math.h>
#include <stdio.h>

#include "common/rng.h"
#include "test/unit/support/unit.h"

enum { ROUNDS = 20000 };

static u64 work;

static struct kv_argument argument_of(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static double draw_score(struct rng *rng)
{
    u64 bits = rng_next(rng) & (UINT64_MAX << rng_range(rng, 0, 52));
    if (rng_chance(rng, 2, 3)) /* an ordinary magnitude */
        bits = (bits & ~((u64)0x7ff << 52)) | (rng_range(rng, 1000, 1090) << 52);
    double score;
    memcpy(&score, &bits, sizeof(score));
    return isnan(score) ? INFINITY : score;
}

static void check_parse(const char *text)
{
    const struct kv_argument argument = argument_of(text);
    double expected = strtod(text, NULL);
    double score;
    if (!kv_score_parse_bound(&argument, &score, &work) || score != expected ||
        !signbit(score) != !signbit(expected))
        ck_abort_msg("'%s' is read as %a instead of %a", text, score, expected);
}

static void check_format(double score)
{
    char expected[64];
    u8 text[KV_SCORE_TEXT_SIZE];
    u32 size = kv_score_format(score, text);
    if ((u32)snprintf(expected, sizeof(expected), "%.17g", score) != size ||
        memcmp(text, expected, size) != 0)
        ck_abort_msg("%s is written as %.*s", expected, (int)size, (const char *)text);
}

static const char *const edges[] = {"0",
                                    "-0",
                                    "inf",
                                    "-Infinity",
                                    ".5",
                                    "5.",
                                    "+1",
                                    "0x1.8p3",
                                    "1e17",
                                    "1e22",
                                    "1e23",
                                    "1e-4",
                                    "1e-5",
                                    "99999999999999999",
                                    "9007199254740993",
                                    "9007199254740995",
                                    "4.9e-324",
                                    "2.5e-324",
                                    "2.2250738585072011e-308",
                                    "2.2250738585072014e-308",
                                    "1.7976931348623158e308",
                                    "1e-14",
                                    "0.99999999999999999",
                                    "1e-305",
                                    "1125899906842624.25",
                                    "1125899906842624.75"};

START_TEST(kv_score_parse__rounds_to_nearest)
{
    struct rng rng;
    rng_init(&rng, 1);
    for (size_t i = 0; i < ARRAY_LENGTH(edges); i++)
        check_parse(edges[i]);
    for (u32 i = 0; i < ROUNDS; i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "%.*g", (int)rng_range(&rng, 1, 25), draw_score(&rng));
        check_parse(text);
    }
}
END_TEST

START_TEST(kv_score_parse__is_stricter_than_a_bound)
{
    static const char *const bounds[] = {"", " 1", "1e400", "-1.7976931348623159e308", "2e-324"};
    static const char *const invalid[] = {"nan", "x", "1 ", " ", "-", ".", "1e", "1.2.3", "0x"};
    double score;
    for (size_t i = 0; i < ARRAY_LENGTH(bounds); i++) {
        const struct kv_argument text = argument_of(bounds[i]);
        ck_assert_msg(!kv_score_parse(&text, &score, &work), "'%s' is accepted", bounds[i]);
        check_parse(bounds[i]);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++) {
        const struct kv_argument text = argument_of(invalid[i]);
        ck_assert_msg(!kv_score_parse(&text, &score, &work) &&
                          !kv_score_parse_bound(&text, &score, &work),
                      "'%s' is accepted", invalid[i]);
    }
}
END_TEST

START_TEST(kv_score_format__prints_17_digits)
{
    struct rng rng;
    rng_init(&rng, 2);
    for (size_t i = 0; i < ARRAY_LENGTH(edges); i++)
        check_format(strtod(edges[i], NULL));
    for (u32 i = 0; i < ROUNDS; i++)
        check_format(draw_score(&rng));
}
END_TEST

START_TEST(kv_score_format__is_exact_around_powers_of_two_and_ten)
{
    for (int power = -20; power <= 60; power++) {
        double scores[] = {ldexp(1, power), pow(10, power)};
        for (size_t i = 0; i < ARRAY_LENGTH(scores); i++) {
            double below = scores[i];
            double above = scores[i];
            for (u32 step = 0; step < 20; step++) {
                check_format(below);
                check_format(-above);
                below = nextafter(below, 0);
                above = nextafter(above, INFINITY);
            }
        }
    }
}
END_TEST

/* The exact value has 750 digits, which would make a large range of such scores take seconds. */
START_TEST(kv_float_double_digits__does_not_expand_a_tiny_number)
{
    u8 digits[KV_FLOAT_DOUBLE_DIGITS];
    int exponent;
    ck_assert_uint_le(kv_float_double_digits(0x001fffffffffffffU, digits, &exponent), 24);
    ck_assert_mem_eq(digits, "44501477170144022721", 20);
    ck_assert_int_eq(exponent, -308);
}
END_TEST

START_TEST(kv_score_store__keeps_value_and_order)
{
    struct rng rng;
    rng_init(&rng, 3);
    u8 stored[2][KV_SCORE_SIZE];
    kv_score_store(0.0, stored[0]);
    kv_score_store(-0.0, stored[1]);
    ck_assert_mem_eq(stored[0], "\x80\0\0\0\0\0\0\0", KV_SCORE_SIZE);
    ck_assert_mem_eq(stored[0], stored[1], KV_SCORE_SIZE);
    ck_assert(kv_score_is_stored(&(const struct kv_argument){stored[0], KV_SCORE_SIZE}));
    /* -0, a NaN, and too few bytes */
    static const char *const invalid[] = {"\x7f\xff\xff\xff\xff\xff\xff\xff", "\xff\xff......",
                                          "short"};
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++) {
        const struct kv_argument bytes = argument_of(invalid[i]);
        ck_assert(!kv_score_is_stored(&bytes));
    }
    for (u32 i = 0; i < ROUNDS; i++) {
        const double scores[2] = {draw_score(&rng), draw_score(&rng)};
        kv_score_store(scores[0], stored[0]);
        kv_score_store(scores[1], stored[1]);
        if (kv_score_load(stored[0]) != scores[0] ||
            (memcmp(stored[0], stored[1], KV_SCORE_SIZE) < 0) != (scores[0] < scores[1]))
            ck_abort_msg("%a and %a", scores[0], scores[1]);
    }
}
END_TEST

UNIT_MAIN("kv_score")
