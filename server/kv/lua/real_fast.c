/* real_fast.c - see real_fast.h.
 *
 * "Qn" is an unsigned number with n bits after the point. No step depends on floating-point
 * arithmetic, and so none on the compiler or the CPU. The errors are:
 *
 *   logarithm     2^-84 relative, from its series, plus 8 units of Q116
 *   exponential   2^-78 relative, from its series, plus the absolute error of its argument
 *   that argument 2^-84 for exp. For pow it is y * log(x), with |y| < 2^32 and a product below 700:
 *                 700 * 2^-84 + 2^32 * 2^-113 + 2^-82 < 2^-74
 *
 * With the error of real.c, all stay below the margin of 2^-70. */
#include "server/kv/lua/real_fast.h"

#include <float.h>
#include <math.h>
#include <string.h>

__extension__ typedef unsigned __int128 u128;

#define WIDE(high, low) ((u128)(high) << 64U | (low))
#define INVERSE(n)      (~(u128)0 / (n)) /* Q128 */

#define LN_2          (WIDE(0xb17217f7d1cf79abU, 0xc9e3b39803f2f6afU) >> 12U) /* Q116 */
#define INVERSE_LN_10 WIDE(0x6f2dec549b9438caU, 0x9aadd557d699ee19U)          /* Q128 */

#define HIDDEN_BIT ((u64)1 << 52U)

enum {
    MARGIN_BITS = 70,
    LOGARITHM_MARGIN = 16, /* units of Q116, in addition */
    NORMAL_MAX = 700,      /* e to this power and its inverse are normal doubles */
    FINITE_MAX = 750       /* from this power on, they round to infinity and zero */
};

struct fixed {
    u128 magnitude;
    bool is_negative;
};

/* a * b / 2^128, less than 3 too small. */
static u128 multiply(u128 a, u128 b)
{
    u128 a_high = a >> 64U;
    u128 b_high = b >> 64U;
    return a_high * b_high + (a_high * (u64)b >> 64U) + (b_high * (u64)a >> 64U);
}

static u128 polynomial(const u128 *coefficients, size_t count, u128 x)
{
    u128 sum = coefficients[count - 1];
    for (size_t i = count - 1; i > 0; i--)
        sum = coefficients[i - 1] + multiply(sum, x);
    return sum;
}

/* ---- conversions ---- */

/* Returns m, and stores e, such that a normal |x| is m * 2^(e - 52). */
static u64 split(double x, int *exponent)
{
    u64 bits;
    memcpy(&bits, &x, sizeof(bits));
    *exponent = (int)(bits >> 52U & 0x7ffU) - 1023;
    return bits % HIDDEN_BIT + HIDDEN_BIT;
}

/* |x| with so many bits after the point, truncated. It must fit. */
static u128 magnitude_of(double x, int point)
{
    int exponent = 0;
    u128 mantissa = split(x, &exponent);
    int shift = exponent - 52 + point;
    return shift >= 0 ? mantissa << (u32)shift : shift > -64 ? mantissa >> (u32)-shift : 0;
}

/* Rounds value * 2^scale, which is in the range of normal doubles. Returns false if that is within
 * the margin, plus `units`, of the middle between two doubles. */
static bool round_safely(struct fixed value, int scale, u32 units, double *result)
{
    const u128 half = (u128)1 << 74U;
    u64 high = (u64)(value.magnitude >> 64U);
    if (high == 0)
        return false;
    int shift = __builtin_clzll(high);
    u128 normalised = value.magnitude << (u32)shift;
    u128 margin = ((u128)1 << (128U - MARGIN_BITS)) + ((u128)units << (u32)shift);
    u128 rest = normalised % (2 * half);
    if (rest + margin >= half && rest <= half + margin)
        return false;
    /* The hidden bit, and a carry out of the mantissa, each add 1 to the exponent. */
    u64 bits = ((u64)(127 - shift + scale + 1022) << 52U) + (u64)(normalised >> 75U) +
               (rest > half) + ((u64)value.is_negative << 63U);
    memcpy(result, &bits, sizeof(bits));
    return true;
}

/* ---- the two series ---- */

/* e^x = 2^k * (e^s)^16, with 0 <= s < ln(2)/16. The first omitted term, s^12/12!, is below 2^-83,
 * and each squaring doubles the relative error. `x` is Q84. */
static bool exponential(struct fixed x, double *result)
{
    enum { SQUARINGS = 4, BIAS = 1024 };
    static const u128 coefficients[] = {
        INVERSE(2),    INVERSE(6),     INVERSE(24),     INVERSE(120),     INVERSE(720),
        INVERSE(5040), INVERSE(40320), INVERSE(362880), INVERSE(3628800), INVERSE(39916800)};
    if (x.magnitude >> 84U >= NORMAL_MAX) {
        *result = x.is_negative ? 0 : INFINITY;
        return x.magnitude >> 84U >= FINITE_MAX;
    }
    u128 rest = BIAS * LN_2 + (x.is_negative ? -(x.magnitude << 32U) : x.magnitude << 32U);
    u64 doublings = (u64)(rest >> 64U) / ((u64)(LN_2 >> 64U) + 1); /* at most 1 too few */
    rest -= doublings * LN_2;
    if (rest >= LN_2) {
        rest -= LN_2;
        doublings++;
    }
    u128 s = rest << (12U - SQUARINGS);
    /* e^s - 1 in Q128. Every step rounds down, so it stays below 1. */
    u128 excess =
        s + multiply(multiply(s, s), polynomial(coefficients, ARRAY_LENGTH(coefficients), s));
    for (int i = 0; i < SQUARINGS; i++)
        excess = 2 * excess + multiply(excess, excess);
    const struct fixed power = {(u128)1 << 127U | excess >> 1U, false};
    return round_safely(power, (int)doublings - BIAS - 127, 0, result);
}

/* log(m * 2^e) = e * ln(2) + 2r * (1 + r^2/3 + r^4/5 + ...), with 0.7 <= m < 1.4 and
 * r = (m - 1)/(m + 1). As |r| < 2^-2.5, the omitted terms from r^32/33 on are below 2^-85. Unless e
 * is 0, the result is above 0.33, so the error of e * ln(2) is relatively small. Returns Q116. */
static struct fixed logarithm(double x)
{
    static const u128 coefficients[] = {INVERSE(3),  INVERSE(5),  INVERSE(7),  INVERSE(9),
                                        INVERSE(11), INVERSE(13), INVERSE(15), INVERSE(17),
                                        INVERSE(19), INVERSE(21), INVERSE(23), INVERSE(25),
                                        INVERSE(27), INVERSE(29), INVERSE(31)};
    int exponent = 0;
    u64 mantissa = split(x, &exponent);
    bool is_below_one = mantissa >= HIDDEN_BIT / 5 * 7;
    u64 one = is_below_one ? 2 * HIDDEN_BIT : HIDDEN_BIT;
    exponent += is_below_one;
    u128 dividend = WIDE(is_below_one ? one - mantissa : mantissa - one, 0U);
    u64 divisor = mantissa + one;
    u64 high = (u64)(dividend / divisor);
    u128 ratio = WIDE(high, (u64)(((dividend - (u128)high * divisor) << 64U) / divisor));
    u128 square = multiply(ratio, ratio);
    u128 sum = polynomial(coefficients, ARRAY_LENGTH(coefficients), square);
    u128 part = (ratio + multiply(multiply(ratio, square), sum)) >> 11U;
    if (exponent == 0)
        return (struct fixed){part, is_below_one};
    bool is_negative = exponent < 0;
    u128 whole = (u32)(is_negative ? -exponent : exponent) * LN_2;
    return (struct fixed){is_negative == is_below_one ? whole + part : whole - part, is_negative};
}

/* ---- the functions ---- */

static bool is_base(double x)
{
    return x >= DBL_MIN && x <= DBL_MAX;
}

static bool is_exponent(double x)
{
    return fabs(x) < 0x1p32;
}

bool real_fast_exp(double x, double *result)
{
    return is_exponent(x) && exponential((struct fixed){magnitude_of(x, 84), x < 0}, result);
}

bool real_fast_log(double x, double *result)
{
    return is_base(x) && round_safely(logarithm(x), -116, LOGARITHM_MARGIN, result);
}

bool real_fast_log10(double x, double *result)
{
    if (!is_base(x))
        return false;
    struct fixed value = logarithm(x);
    value.magnitude = multiply(value.magnitude, INVERSE_LN_10);
    return round_safely(value, -116, LOGARITHM_MARGIN, result);
}

bool real_fast_pow(double x, double y, double *result)
{
    if (!is_base(x) || !is_exponent(y))
        return false;
    struct fixed power = logarithm(x);
    power.magnitude = multiply(power.magnitude, magnitude_of(y, 96));
    power.is_negative ^= y < 0;
    return exponential(power, result);
}
