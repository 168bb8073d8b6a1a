/* real.h - elementary functions whose results are the same on every server.
 *
 * The last bit of libm's results depends on its version and on the CPU's features. These functions
 * use only basic IEEE 754 operations in quadruple precision, and round once at the end. Sine,
 * cosine and tangent lose accuracy for arguments above 2^53. real_fast.h has shortcuts to the same
 * results. */
#ifndef MAILRAFT_KV_LUA_REAL_H
#define MAILRAFT_KV_LUA_REAL_H

#include "common/types.h"

enum { REAL_SERIES_STEPS = 600 }; /* what a script pays for a function that sums a series */

/* Whether real_pow needs at most a few multiplications for this exponent. */
static inline bool real_is_small_integer(double x)
{
    return x >= -1100 && x <= 1100 && x == (int)x;
}

double real_floor(double x);
double real_fmod(double x, double y);
double real_sqrt(double x);
double real_pow(double x, double y);
double real_exp(double x);
double real_log(double x);
double real_log10(double x);
double real_sin(double x);
double real_cos(double x);
double real_tan(double x);
double real_sinh(double x);
double real_cosh(double x);
double real_tanh(double x);
double real_asin(double x);
double real_acos(double x);
double real_atan2(double y, double x);

#endif
