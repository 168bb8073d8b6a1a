/* kv_float.h - INCRBYFLOAT's sum, the same on every processor.
 *
 * Redis adds in C's long double, which is another type on each kind of processor: servers that
 * executed one log would part. So this is that of x86-64 (64 bits of precision, x87's) in integers,
 * and what is answered is what Redis answers there, digit for digit. No floating-point instruction,
 * no compiler option and no locale has a say.
 *
 * Rejected: sums in decimal. They are exact where Redis shows noise (10000000.1 and 1 give
 * 10000001.1000000000003638), but then nothing can be compared with Redis any more.
 *
 * Thread: any. */
#ifndef MAILRAFT_MACHINE_KV_FLOAT_H
#define MAILRAFT_MACHINE_KV_FLOAT_H

#include "server/kv/kv.h"

enum {
    KV_FLOAT_TEXT_MAX = 5119,    /* bytes of a number that is read; longer ones are none */
    KV_FLOAT_SUM_SIZE = 4960,    /* a sign, 4,933 digits, a point, 17 more */
    KV_FLOAT_DOUBLE_DIGITS = 309 /* of the largest double */
};

enum kv_float_result {
    KV_FLOAT_DONE,
    KV_FLOAT_NO_NUMBER, /* one of both is none, or has no place in a long double */
    KV_FLOAT_INFINITE   /* the sum is, or not even that */
};

/* Whether strtold would read all of the text, and Redis take it: "1.5", "-2e3", "0x1p4", "inf". */
bool kv_float_is_number(const struct kv_argument *text);

/* Writes the sum of both, rounded to 17 digits behind the point, without a zero at its end. `*work`
 * gets about as many bytes as were touched: some dozens for ordinary numbers, and some hundred
 * thousand for those with thousands of digits. */
enum kv_float_result kv_float_add(const struct kv_argument *one, const struct kv_argument *other,
                                  u8 sum[KV_FLOAT_SUM_SIZE], u32 *size, u64 *work);

/* Reads the nearest IEEE 754 double, as its bits. A number out of range is invalid, or with
 * `saturating` becomes zero or infinity. Adds to `*work`. */
bool kv_float_read_double(const struct kv_argument *text, bool saturating, u64 *bits, u64 *work);

/* Writes enough decimal digits of a finite, non-zero double to round it correctly to 17, and
 * returns their count. Its magnitude is d.ddd * 10^decimal_exponent. */
u32 kv_float_double_digits(u64 bits, u8 digits[KV_FLOAT_DOUBLE_DIGITS], int *decimal_exponent);

#endif
