/* real_fast.h - exp, log and pow in 128-bit integers, for most arguments. Private to this folder.
 *
 * The quadruple-precision code of real.c defines the results of scripts. Before its last rounding,
 * it is within 2^-83 of the exact value, relatively. These functions compute that value with a
 * known error too. They return true, and store the result, only if all numbers within both errors
 * round to the same double. So the result is always that of real.c, and is correctly rounded.
 *
 * They return false for about one argument in 65,000, and for zeros, infinities, NaNs, subnormal
 * or negative bases, exponents from 2^32, and results near the ends of a double's range. */
#ifndef MAILRAFT_KV_LUA_REAL_FAST_H
#define MAILRAFT_KV_LUA_REAL_FAST_H

#include "common/types.h"

bool real_fast_exp(double x, double *result);
bool real_fast_log(double x, double *result);
bool real_fast_log10(double x, double *result);
bool real_fast_pow(double x, double y, double *result);

#endif
