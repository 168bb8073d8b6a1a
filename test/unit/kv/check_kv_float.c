/* check_kv_float.c - sums as x86-64's long double has them, on any processor. */
#include "server/kv/types/kv_float.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/rng.h"
#include "test/unit/support/unit.h"

#define NO_NUMBER    "no number"
#define INFINITE_SUM "infinite"

static u64 work;

static const char *sum_of(const char *one, const char *other)
{
    static char text[KV_FLOAT_SUM_SIZE + 1];
    const struct kv_argument arguments[2] = {{(const u8 *)one, (u32)strlen(one)},
                                             {(const u8 *)other, (u32)strlen(other)}};
    u8 sum[KV_FLOAT_SUM_SIZE];
    u32 size = 0;
    switch (kv_float_add(&arguments[0], &arguments[1], sum, &size, &work)) {
    case KV_FLOAT_NO_NUMBER:
        return NO_NUMBER;
    case KV_FLOAT_INFINITE:
        return INFINITE_SUM;
    case KV_FLOAT_DONE:
        break;
    }
    memcpy(text, sum, size);
    text[size] = '\0';
    return text;
}

/* What Redis 7.0 answered on x86-64. */
START_TEST(kv_float_add__as_redis_answers)
{
    static const char *const sums[][3] = {
        {"10.50", "0.1", "10.6"},
        {"5.0e3", "2.0e2", "5200"},
        {"0.1", "0.2", "0.3"},
        {"1.23", "1.23", "2.46"},
        {"10000000.1", "1", "10000001.1000000000003638"},
        {"17179869184", "1.5", "17179869185.5"},
        {"0", "-0", "0"},
        {"-0", "-0", "0"},
        {"0", "-1e-30", "0"},
        {"0", "6e-18", "0.00000000000000001"},
        {"0", "0x10", "16"},
        {"0x1.8p1", "0X.8P-1", "3.25"},
        {"1", "+1.", "2"},
        {"1", ".5", "1.5"},
        {"1e4932", "1e4932", INFINITE_SUM},
        {"1", "inf", INFINITE_SUM},
        {"-Infinity", "1", INFINITE_SUM},
        {"inf", "-inf", INFINITE_SUM},
        {"9223372036854775807", "1", "9223372036854775808"},
        {"18446744073709551616", "1", "18446744073709551616"},
        {"18446744073709551616", "3", "18446744073709551620"},
        {"1e30", "-1e30", "0"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(sums); i++) {
        ck_assert_str_eq(sum_of(sums[i][0], sums[i][1]), sums[i][2]);
        ck_assert_str_eq(sum_of(sums[i][1], sums[i][0]), sums[i][2]);
    }
}
END_TEST

START_TEST(kv_float_is_number__what_redis_takes)
{
    static const char *const numbers[] = {"0",      "-0",     "007",     "1.",       ".1",
                                          "+1e+1",  "1E-2",   "0x.8p-1", "iNf",      "-infinity",
                                          "0e9999", "1e4932", "1e-4950", "0x1p16383"};
    static const char *const others[] = {
        "",     ".",   "-",     "e1",  "1e",   "1e+",   "1e4933",    "1e-4951",   "1e99999999999",
        "0x",   "0x.", "0x1p",  " 1",  "1 ",   "1.2.3", "1,5",       "nan",       "-nan(1)",
        "inff", "in",  "1e5.5", "+-1", "0x1g", "1f",    "0x1p16384", "0x1p-16446"};
    for (size_t i = 0; i < ARRAY_LENGTH(numbers); i++) {
        const struct kv_argument text = {(const u8 *)numbers[i], (u32)strlen(numbers[i])};
        ck_assert_msg(kv_float_is_number(&text), "%s", numbers[i]);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++) {
        const struct kv_argument text = {(const u8 *)others[i], (u32)strlen(others[i])};
        ck_assert_msg(!kv_float_is_number(&text), "%s", others[i]);
    }
    const struct kv_argument with_zero = {(const u8 *)"1\0", 2};
    ck_assert(!kv_float_is_number(&with_zero));
}
END_TEST

/* A machine that is asked in few bytes may not be busy for long without saying so. */
START_TEST(kv_float_add__says_what_it_cost)
{
    ck_assert_str_eq(sum_of("1.5", "2"), "3.5");
    ck_assert_uint_lt(work, 2000);
    ck_assert_uint_eq(strlen(sum_of("1e4931", "1")), 4932);
    ck_assert_uint_gt(work, 500000);
    static char nines[KV_FLOAT_TEXT_MAX + 2];
    memset(nines, '9', KV_FLOAT_TEXT_MAX + 1);
    ck_assert_str_eq(sum_of("0", nines), NO_NUMBER);
    nines[0] = '.';
    ck_assert_str_eq(sum_of("0", nines), NO_NUMBER); /* too long by one */
    nines[KV_FLOAT_TEXT_MAX] = '\0';
    ck_assert_str_eq(sum_of("0", nines), "1");
    ck_assert_uint_gt(work, 500000);
}
END_TEST

/* ---- beside the processor's own, where that is the one ---- */

#if defined(__x86_64__)

enum { TEXT_MAX = 5120 };

/* As Redis reads a number. */
static bool read_long_double(const char *text, long double *number)
{
    char *end;
    errno = 0;
    *number = strtold(text, &end);
    bool beyond = errno == ERANGE && (isinf(*number) || fpclassify(*number) == FP_ZERO);
    return text[0] != '\0' && !isspace((unsigned char)text[0]) && *end == '\0' && !beyond &&
           !isnan(*number);
}

/* As Redis writes one. */
static void write_long_double(long double number, char text[TEXT_MAX])
{
    int size = snprintf(text, TEXT_MAX, "%.17Lf", number);
    while (text[size - 1] == '0')
        size--;
    if (text[size - 1] == '.')
        size--;
    text[size] = '\0';
    if (strcmp(text, "-0") == 0)
        memcpy(text, "0", 2);
}

static void draw_digits(struct rng *rng, bool hexadecimal, char *to)
{
    u32 digits = (u32)rng_range(rng, 0, rng_chance(rng, 1, 50) ? 4000 : 25);
    u64 point = rng_range(rng, 0, 2 * (u64)digits);
    u64 kind = rng_range(rng, 0, 9);
    for (u32 i = 0; i < digits; i++) {
        if (i == point)
            *to++ = '.';
        if (kind < 2)
            *to++ = kind == 0 ? '9' : i == 0 ? '1' : '0';
        else
            *to++ = "0123456789abcdef"[rng_range(rng, 0, hexadecimal ? 15 : 9)];
    }
    *to = '\0';
}

static void draw_number(struct rng *rng, char text[TEXT_MAX])
{
    bool hexadecimal = rng_chance(rng, 1, 8);
    text[0] = "+-0"[rng_range(rng, 0, 2)];
    (void)snprintf(text + 1, 3, "%s", hexadecimal ? "0x" : "");
    draw_digits(rng, hexadecimal, text + strlen(text));
    if (!rng_chance(rng, 1, 3))
        return;
    i64 most = rng_chance(rng, 1, 3) ? (hexadecimal ? 16500 : 5000) : 30;
    i64 exponent = (i64)rng_range(rng, 0, 2 * (u64)most) - most;
    size_t size = strlen(text);
    (void)snprintf(text + size, TEXT_MAX - size, "%c%lld", hexadecimal ? 'p' : 'e',
                   (long long)exponent);
}

START_TEST(kv_float_add__random_numbers_as_the_processor_adds)
{
    struct rng rng;
    rng_init(&rng, 1);
    u32 sums = 0;
    for (u32 round = 0; round < 50000; round++) {
        static char one[TEXT_MAX], other[TEXT_MAX], expected[TEXT_MAX];
        draw_number(&rng, one);
        draw_number(&rng, other);
        if (rng_chance(&rng, 1, 4)) { /* so near that little is left */
            memcpy(other, one, sizeof(other));
            other[0] = one[0] == '-' ? '+' : '-';
            other[strlen(other) - 1] = '1';
        }
        long double numbers[2];
        if (!read_long_double(one, &numbers[0]) || !read_long_double(other, &numbers[1])) {
            ck_assert_str_eq(sum_of(one, other), NO_NUMBER);
            continue;
        }
        long double sum = numbers[0] + numbers[1];
        if (isinf(sum) || isnan(sum)) {
            ck_assert_str_eq(sum_of(one, other), INFINITE_SUM);
            continue;
        }
        write_long_double(sum, expected);
        ck_assert_msg(strcmp(sum_of(one, other), expected) == 0, "%s + %s: %s, not %s", one, other,
                      sum_of(one, other), expected);
        sums++;
    }
    ck_assert_uint_gt(sums, 25000);
}
END_TEST

#endif

UNIT_MAIN("kv_float")
