/* real.c - see real.h. frexp, ldexp and copysign are exact, and part of libc. */
#include "server/kv/lua/real.h"

#include <float.h>
#include <math.h>

#include "server/kv/lua/real_fast.h"

#if LDBL_MANT_DIG == 113
typedef long double quad;
#else
__extension__ typedef __float128 quad;
#endif

/* Each constant is the sum of two doubles. */
#define LN_2    ((quad)0x1.62e42fefa39efp-1 + (quad)0x1.abc9e3b39803fp-56)
#define LN_10   ((quad)0x1.26bb1bbb55516p+1 - (quad)0x1.f48ad494ea3e9p-53)
#define HALF_PI ((quad)0x1.921fb54442d18p+0 + (quad)0x1.1a62633145c07p-54)

enum { EXPONENT_MAX = 800 }; /* e to this power overflows a double, and its inverse underflows */

static double magnitude(double x)
{
    return copysign(x, 1);
}

double real_floor(double x)
{
    if (!(magnitude(x) < 0x1p52) || x == 0)
        return x;
    double whole = (double)(i64)x;
    return whole > x ? whole - 1 : whole;
}

double real_fmod(double x, double y)
{
    if (!isfinite(x) || isnan(y) || y == 0)
        return NAN;
    double rest = magnitude(x);
    double unit = magnitude(y);
    double multiple = unit;
    if (rest < unit)
        return x;
    while (multiple * 2 <= rest)
        multiple *= 2;
    while (multiple >= unit) {
        if (rest >= multiple)
            rest -= multiple;
        multiple /= 2;
    }
    return copysign(rest, x);
}

/* Newton's method. `x` is finite and not negative. */
static quad square_root(quad x)
{
    int exponent = 0;
    if (x == 0)
        return 0;
    (void)frexp((double)x, &exponent);
    quad root = ldexp(1, exponent / 2);
    for (int i = 0; i < 7; i++)
        root = (root + x / root) / 2;
    return root;
}

double real_sqrt(double x)
{
    double result = 0;
    if (real_fast_pow(x, 0.5, &result))
        return result;
    if (!(x >= 0))
        return NAN;
    return x == 0 || isinf(x) ? x : (double)square_root(x);
}

/* ---- powers and logarithms ---- */

static quad integer_power(quad base, int exponent)
{
    quad result = 1;
    for (int left = exponent < 0 ? -exponent : exponent; left > 0; left /= 2) {
        if (left % 2 != 0)
            result *= base;
        base *= base;
    }
    return exponent < 0 ? 1 / result : result;
}

static quad exponential(quad x)
{
    if (x > EXPONENT_MAX || x < -EXPONENT_MAX)
        x = x > 0 ? EXPONENT_MAX : -EXPONENT_MAX;
    int doublings = (int)(x / LN_2);
    quad rest = x - doublings * LN_2;
    quad sum = 1;
    for (int n = 22; n > 0; n--)
        sum = 1 + sum * rest / n;
    return sum * integer_power(2, doublings);
}

/* x * (1 + square/3 + square^2/5 + ...), for |x| up to 0.2. */
static quad odd_series(quad x, quad square)
{
    quad sum = 0;
    for (int n = 35; n > 0; n -= 2)
        sum = (quad)1 / n + sum * square;
    return x * sum;
}

/* `x` is not negative. */
static quad logarithm(double x)
{
    if (x == 0 || isinf(x))
        return x == 0 ? -INFINITY : INFINITY;
    int exponent = 0;
    quad fraction = frexp(x, &exponent);
    if (fraction < 0.7) {
        fraction *= 2;
        exponent--;
    }
    quad ratio = (fraction - 1) / (fraction + 1);
    return 2 * odd_series(ratio, ratio * ratio) + exponent * LN_2;
}

double real_pow(double x, double y)
{
    if (y == 0 || x == 1 || (x == -1 && isinf(y)))
        return 1;
    bool is_whole = real_floor(y) == y;
    if (isnan(x) || isnan(y) || (x < 0 && isfinite(x) && !is_whole))
        return NAN;
    if (y == 2) /* the product is exact in quadruple precision, so this rounds alike */
        return x * x;
    double result = 0;
    bool has_few_factors = is_whole && y > 0 && y < 8;
    if (has_few_factors || !real_fast_pow(magnitude(x), y, &result)) {
        if (real_is_small_integer(y))
            return (double)integer_power(x, (int)y);
        result = (double)exponential(y * logarithm(magnitude(x)));
    }
    return is_whole && real_floor(y / 2) != y / 2 ? copysign(result, x) : result;
}

double real_exp(double x)
{
    double result = 0;
    if (real_fast_exp(x, &result))
        return result;
    return isnan(x) ? NAN : (double)exponential(x);
}

double real_log(double x)
{
    double result = 0;
    if (x == 1 || real_fast_log(x, &result))
        return result;
    return x >= 0 ? (double)logarithm(x) : NAN;
}

double real_log10(double x)
{
    double result = 0;
    if (x == 1 || real_fast_log10(x, &result))
        return result;
    return x >= 0 ? (double)(logarithm(x) / LN_10) : NAN;
}

double real_sinh(double x)
{
    if (!(magnitude(x) > 0x1p-30))
        return x;
    quad power = exponential(x);
    return (double)((power - 1 / power) / 2);
}

double real_cosh(double x)
{
    if (isnan(x))
        return NAN;
    quad power = exponential(x);
    return (double)((power + 1 / power) / 2);
}

double real_tanh(double x)
{
    if (!(magnitude(x) > 0x1p-30))
        return x;
    quad power = exponential(2 * (quad)x);
    return (double)((power - 1) / (power + 1));
}

/* ---- trigonometry ---- */

/* The sine of x plus this many right angles. */
static quad shifted_sine(double x, u64 shift)
{
    if (magnitude(x) > 0x1p60)
        x = real_fmod(x, (double)(4 * HALF_PI));
    i64 turns = (i64)(x / HALF_PI + copysign(0.5, x));
    quad rest = x - (quad)turns * HALF_PI;
    u64 quadrant = ((u64)turns + shift) % 4;
    quad sum = 1;
    for (int n = quadrant % 2 == 0 ? 25 : 24; n > 1; n -= 2)
        sum = 1 - sum * rest * rest / (n * (n - 1));
    if (quadrant % 2 == 0)
        sum *= rest;
    return quadrant < 2 ? sum : -sum;
}

double real_sin(double x)
{
    return isfinite(x) ? (double)shifted_sine(x, 0) : NAN;
}

double real_cos(double x)
{
    return isfinite(x) ? (double)shifted_sine(x, 1) : NAN;
}

double real_tan(double x)
{
    return isfinite(x) ? (double)(shifted_sine(x, 0) / shifted_sine(x, 1)) : NAN;
}

/* The angle of a point in the first quadrant. */
static quad angle(quad y, quad x)
{
    if (y == 0 || y == x)
        return y == 0 ? 0 : HALF_PI / 2;
    quad slope = y < x ? y / x : x / y;
    for (int halvings = 0; halvings < 2; halvings++)
        slope /= 1 + square_root(1 + slope * slope);
    quad result = 4 * odd_series(slope, -slope * slope);
    return y < x ? result : HALF_PI - result;
}

double real_atan2(double y, double x)
{
    if (isnan(x) || isnan(y))
        return NAN;
    quad result = angle(magnitude(y), magnitude(x));
    return copysign((double)(signbit(x) ? 2 * HALF_PI - result : result), y);
}

double real_asin(double x)
{
    if (!(magnitude(x) <= 1))
        return NAN;
    return copysign((double)angle(magnitude(x), square_root(1 - (quad)x * x)), x);
}

double real_acos(double x)
{
    if (!(magnitude(x) <= 1))
        return NAN;
    quad result = angle(square_root(1 - (quad)x * x), magnitude(x));
    return (double)(x < 0 ? 2 * HALF_PI - result : result);
}
