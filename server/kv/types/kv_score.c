/* kv_score.c - see kv_score.h. */
#include "server/kv/types/kv_score.h"

#include <float.h>
#include <math.h>

#include "common/value.h"
#include "server/kv/types/kv_float.h"

#if FLT_EVAL_METHOD == 2 || FLT_EVAL_METHOD < 0 || defined(__FAST_MATH__)
#error "scores need IEEE 754 double arithmetic: no -ffast-math; on x86, use -msse2 -mfpmath=sse"
#endif

#define SIGN_BIT ((u64)1 << 63)

enum {
    SIGNIFICANT_DIGITS = 17,
    FRACTION_BITS = 60, /* of a fixed-point number; ten times the fraction fits in 64 bits */
    PLAIN_SIZE_MAX = 32,
    EXACT_DIGITS = 15 /* every integer with so many digits is a double */
};

static u64 bits_of(double score)
{
    u64 bits;
    memcpy(&bits, &score, sizeof(bits));
    return bits;
}

static double score_of(u64 bits)
{
    double score;
    memcpy(&score, &bits, sizeof(score));
    return score;
}

/* The usual case, such as 12.5: one division of two exact numbers rounds correctly. */
static bool parse_short(const struct kv_argument *text, double *score)
{
    bool negative = text->size > 0 && text->data[0] == '-';
    bool point = false;
    u32 count = 0;
    u64 digits = 0;
    u64 divisor = 1;
    for (u32 i = negative; i < text->size; i++) {
        u8 c = text->data[i];
        if (c == '.' && !point) {
            point = true;
        } else if (c >= '0' && c <= '9' && ++count <= EXACT_DIGITS) {
            digits = digits * 10 + (u64)(c - '0');
            divisor *= point ? 10 : 1;
        } else {
            return false;
        }
    }
    *score = (negative ? -(double)digits : (double)digits) / (double)divisor;
    return count > 0;
}

static bool parse(const struct kv_argument *text, bool saturating, double *score, u64 *work)
{
    u64 bits;
    if (parse_short(text, score))
        return true;
    if (!kv_float_read_double(text, saturating, &bits, work))
        return false;
    *score = score_of(bits);
    return true;
}

bool kv_score_parse(const struct kv_argument *text, double *score, u64 *work)
{
    return parse(text, false, score, work);
}

bool kv_score_is_plain(const struct kv_argument *text)
{
    if (text->size > PLAIN_SIZE_MAX)
        return false;
    for (u32 i = 0; i < text->size; i++)
        if ((text->data[i] | 0x20) == 'e' || (text->data[i] | 0x20) == 'p')
            return false;
    return true;
}

bool kv_score_parse_bound(const struct kv_argument *text, double *score, u64 *work)
{
    struct kv_argument rest = {text->data, 0};
    while (rest.size < text->size && text->data[rest.size] != '\0')
        rest.size++;
    *score = 0;
    if (rest.size == 0)
        return true;
    while (rest.size > 0 && (*rest.data == ' ' || (*rest.data >= '\t' && *rest.data <= '\r')))
        rest = (struct kv_argument){rest.data + 1, rest.size - 1};
    return parse(&rest, true, score, work);
}

/* Rounds half to even, drops trailing zeros and returns the new count. */
static u32 round_digits(u8 *digits, u32 count, int *exponent)
{
    while (count > 1 && digits[count - 1] == '0')
        count--;
    if (count <= SIGNIFICANT_DIGITS)
        return count;
    u8 next = digits[SIGNIFICANT_DIGITS];
    bool tie = next == '5' && count == SIGNIFICANT_DIGITS + 1;
    bool up = tie ? digits[SIGNIFICANT_DIGITS - 1] % 2 == 1 : next >= '5';
    count = SIGNIFICANT_DIGITS;
    while (count > 0 && digits[count - 1] == (up ? '9' : '0'))
        count--;
    if (count == 0) {
        digits[0] = '1';
        ++*exponent;
        return 1;
    }
    digits[count - 1] = (u8)(digits[count - 1] + up);
    return count;
}

static u8 *put(u8 *to, const void *data, size_t size)
{
    memcpy(to, data, size);
    return to + size;
}

static u8 *put_fraction(u8 *to, const u8 *digits, u32 count, u32 before_point)
{
    if (count > before_point)
        return put(put(put(to, digits, before_point), ".", 1), digits + before_point,
                   count - before_point);
    memset(put(to, digits, count), '0', before_point - count);
    return to + before_point;
}

/* As kv_float_double_digits, for a score from 2^-8 to 2^52, whose fraction has FRACTION_BITS at
 * most. One digit follows the significant ones, and then a 1 if the rest is not zero. */
static u32 fixed_point_digits(double score, u8 *digits, int *exponent)
{
    const u64 one = (u64)1 << FRACTION_BITS;
    i64 whole = (i64)score;
    u64 fraction = (u64)(i64)((score - (double)whole) * (double)one); /* each step is exact */
    u32 count = whole > 0 ? value_format_number(whole, digits) : 0;
    *exponent = (int)count - 1;
    for (; whole == 0 && fraction * 10 < one; fraction *= 10)
        --*exponent;
    for (; fraction != 0 && count <= SIGNIFICANT_DIGITS; fraction %= one) {
        fraction *= 10;
        digits[count++] = (u8)('0' + fraction / one);
    }
    if (fraction != 0)
        digits[count++] = '1';
    return count;
}

static u8 *put_finite(u8 *to, double score)
{
    u8 digits[KV_FLOAT_DOUBLE_DIGITS];
    int exponent;
    u32 count = score >= 0x1p-8 && score < 0x1p52
                    ? fixed_point_digits(score, digits, &exponent)
                    : kv_float_double_digits(bits_of(score), digits, &exponent);
    count = round_digits(digits, count, &exponent);
    if (exponent >= 0 && exponent < SIGNIFICANT_DIGITS)
        return put_fraction(to, digits, count, (u32)exponent + 1);
    if (exponent < 0 && exponent >= -4)
        return put(put(to, "0.000", (size_t)(1 - exponent)), digits, count);
    to = put(put_fraction(to, digits, count, 1), exponent < 0 ? "e-" : "e+", 2);
    u32 size = value_format_number(exponent < 0 ? -exponent : exponent, digits);
    return put(put(to, "0", size == 1), digits, size);
}

u32 kv_score_format(double score, u8 text[KV_SCORE_TEXT_SIZE])
{
    u8 *to = put(text, "-", (bits_of(score) & SIGN_BIT) != 0);
    double magnitude = score_of(bits_of(score) & ~SIGN_BIT);
    if (isinf(magnitude))
        to = put(to, "inf", 3);
    else if (magnitude < 1e17 && magnitude == (double)(i64)magnitude)
        to += value_format_number((i64)magnitude, to);
    else
        to = put_finite(to, magnitude);
    return (u32)(to - text);
}

double kv_score_multiply(double score, double weight)
{
    volatile double product = score * weight; /* prevents a fused multiply-add */
    return product;
}

void kv_score_store(double score, u8 to[KV_SCORE_SIZE])
{
    u64 bits = score < 0 ? ~bits_of(score) : bits_of(score) | SIGN_BIT;
    store_u64(to, __builtin_bswap64(bits));
}

double kv_score_load(const u8 from[KV_SCORE_SIZE])
{
    u64 bits = __builtin_bswap64(load_u64(from));
    return score_of((bits & SIGN_BIT) != 0 ? bits & ~SIGN_BIT : ~bits);
}

bool kv_score_is_stored(const struct kv_argument *bytes)
{
    if (bytes->size != KV_SCORE_SIZE)
        return false;
    double score = kv_score_load(bytes->data);
    return !isnan(score) && bits_of(score) != SIGN_BIT;
}
