/* kv_float.c - see kv_float.h.
 *
 * A number is mantissa * 2^exponent, with a mantissa of 64 bits. All that is between two of them is
 * done exactly, with integers as large as they have to be, and rounded once, to the nearest, and in
 * the middle to the even one: that is how IEEE 754 defines it, and what x87, strtold and printf do.
 *
 *     text to number:  digits * 5^n * 2^n            (n < 0: digits / 5^-n * 2^n)
 *     sum:             the mantissas, one shifted to where the other is
 *     number to text:  mantissa * 10^17 * 2^exponent, to an integer */
#include "server/kv/types/kv_float.h"

#include <string.h>

enum {
    MANTISSA_BITS = 64,
    LOWEST_BIT = -16445,  /* 2 to this is the least number above 0 */
    HIGHEST_BIT = 16383,  /* 2 to this is the highest bit that a number can have */
    DECIMAL_MAX = 4933,   /* 10 to this is beyond the largest number */
    DECIMAL_MIN = -4951,  /* 10 to this is nearer to 0 than to the least one */
    EXPONENT_MAX = 99999, /* beyond it, all are the same */
    FRACTION_DIGITS = 17,
    DOUBLE_BITS = 53,
    DOUBLE_LOWEST_BIT = -1074,
    DOUBLE_HIGHEST_BIT = 1023,
    /* 5^10,070, as a number of 5,119 digits may be divided by it, has 23,382 bits. */
    LARGE_WORDS = 768,
    WORD_BITS = 32,
    PART = 1000 * 1000 * 1000, /* what a word takes of a decimal number: nine digits */
    PART_DIGITS = 9
};

/* An integer, 0 and up. */
struct large {
    u32 count; /* the highest word is not 0; no words are 0 */
    u32 words[LARGE_WORDS];
};

struct number {
    bool negative;
    bool infinite;
    u64 mantissa; /* its highest bit is set, but for 0 and the least numbers */
    int exponent;
};

/* What is being done, and how much of that there was. */
struct calculation {
    u64 work;        /* words */
    bool is_double;  /* rounds to binary64 instead of the x87 format */
    bool saturating; /* reads a number out of range as zero or infinity */
};

/* ---- large integers ---- */

static void large_set(struct large *large, u64 value)
{
    large->words[0] = (u32)value;
    large->words[1] = (u32)(value >> WORD_BITS);
    large->count = large->words[1] != 0 ? 2 : large->words[0] != 0 ? 1 : 0;
}

static void large_put_word(struct large *large, u32 word)
{
    if (word == 0)
        return;
    ASSERT(large->count < LARGE_WORDS);
    large->words[large->count++] = word;
}

static void large_trim(struct large *large)
{
    while (large->count > 0 && large->words[large->count - 1] == 0)
        large->count--;
}

static void large_multiply_add(struct calculation *calculation, struct large *large, u32 factor,
                               u32 more)
{
    u64 carry = more;
    for (u32 i = 0; i < large->count; i++) {
        carry += (u64)large->words[i] * factor;
        large->words[i] = (u32)carry;
        carry >>= WORD_BITS;
    }
    large_put_word(large, (u32)carry);
    calculation->work += large->count;
}

/* Returns the rest. */
static u32 large_divide_by_part(struct calculation *calculation, struct large *large)
{
    u64 rest = 0;
    for (u32 i = large->count; i-- > 0;) {
        rest = rest << WORD_BITS | large->words[i];
        large->words[i] = (u32)(rest / PART);
        rest %= PART;
    }
    calculation->work += large->count;
    large_trim(large);
    return (u32)rest;
}

static u32 large_bits(const struct large *large)
{
    if (large->count == 0)
        return 0;
    u32 highest = large->words[large->count - 1];
    return large->count * WORD_BITS - (u32)__builtin_clz(highest);
}

static void large_shift_up(struct calculation *calculation, struct large *large, u32 bits)
{
    u32 words = bits / WORD_BITS;
    u32 rest = bits % WORD_BITS;
    if (large->count == 0 || bits == 0)
        return;
    u32 above = rest == 0 ? 0 : large->words[large->count - 1] >> (WORD_BITS - rest);
    u32 count = large->count + words;
    ASSERT(count <= LARGE_WORDS);
    for (u32 i = large->count; i-- > 0;) {
        u64 both = (u64)large->words[i] << WORD_BITS | (i > 0 ? large->words[i - 1] : 0);
        large->words[i + words] = (u32)(both >> (WORD_BITS - rest));
    }
    for (u32 i = 0; i < words; i++)
        large->words[i] = 0;
    large->count = count;
    large_put_word(large, above);
    calculation->work += large->count;
}

static int large_compare(const struct large *one, const struct large *other)
{
    if (one->count != other->count)
        return one->count < other->count ? -1 : 1;
    for (u32 i = one->count; i-- > 0;)
        if (one->words[i] != other->words[i])
            return one->words[i] < other->words[i] ? -1 : 1;
    return 0;
}

/* Takes away what is not larger. */
static void large_subtract(struct calculation *calculation, struct large *from,
                           const struct large *what)
{
    u64 borrow = 0;
    for (u32 i = 0; i < from->count; i++) {
        u64 word = (u64)from->words[i] - (i < what->count ? what->words[i] : 0) - borrow;
        from->words[i] = (u32)word;
        borrow = word >> 63;
    }
    ASSERT(borrow == 0);
    large_trim(from);
    calculation->work += from->count;
}

static void large_add(struct calculation *calculation, struct large *to, const struct large *what)
{
    u64 carry = 0;
    for (u32 i = 0; i < to->count || i < what->count; i++) {
        carry += (u64)(i < to->count ? to->words[i] : 0) + (i < what->count ? what->words[i] : 0);
        to->words[i] = (u32)carry;
        carry >>= WORD_BITS;
    }
    to->count = to->count > what->count ? to->count : what->count;
    large_put_word(to, (u32)carry);
    calculation->work += to->count;
}

/* Divides by 2^bits and discards the remainder. The number has at least so many bits. Leading zero
 * words may remain. */
static void large_truncate(struct large *large, u32 bits)
{
    u32 words = bits / WORD_BITS;
    large->count -= words;
    for (u32 i = 0; i < large->count; i++) {
        u64 both = large->words[i + words];
        if (i + 1 < large->count)
            both |= (u64)large->words[i + words + 1] << WORD_BITS;
        large->words[i] = (u32)(both >> (bits % WORD_BITS));
    }
}

/* Divides by 2^bits, and rounds as all is rounded here. */
static void large_shift_down(struct calculation *calculation, struct large *large, u32 bits)
{
    if (bits == 0)
        return;
    struct large half;
    large_set(&half, 1);
    large_shift_up(calculation, &half, bits - 1);
    large_add(calculation, large, &half);
    u32 words = bits / WORD_BITS;
    u32 rest = bits % WORD_BITS;
    bool middle = true; /* what goes away was a half */
    for (u32 i = 0; i < words && i < large->count; i++)
        middle &= large->words[i] == 0;
    if (words >= large->count) {
        large->count = 0;
        return;
    }
    middle &= (large->words[words] & (((u32)1 << rest) - 1)) == 0;
    large_truncate(large, bits);
    if (middle)
        large->words[0] &= ~(u32)1;
    large_trim(large);
}

static void large_multiply_by_5(struct calculation *calculation, struct large *large, u32 times)
{
    enum { POWER = 1220703125, POWER_TIMES = 13 }; /* 5^13 fits in a word */
    for (; times >= POWER_TIMES; times -= POWER_TIMES)
        large_multiply_add(calculation, large, POWER, 0);
    for (; times > 0; times--)
        large_multiply_add(calculation, large, 5, 0);
}

/* ---- rounding ---- */

/* The number nearest to above / below * 2^exponent, both of which are changed. 0 when it is nearer
 * to that than to the least one, infinite when it is beyond the largest. */
static struct number nearest(struct calculation *calculation, struct large *above,
                             struct large *below, int exponent)
{
    struct number number = {0};
    if (above->count == 0)
        return number;
    /* With both as long, the quotient is between a half and 2; then it is between 1 and 2. */
    int longer = (int)large_bits(above) - (int)large_bits(below);
    large_shift_up(calculation, longer < 0 ? above : below, (u32)(longer < 0 ? -longer : longer));
    int highest = exponent + longer;
    if (large_compare(above, below) < 0) {
        large_shift_up(calculation, above, 1);
        highest--;
    }
    int precision = calculation->is_double ? DOUBLE_BITS : MANTISSA_BITS;
    int bits = highest - (calculation->is_double ? DOUBLE_LOWEST_BIT : LOWEST_BIT) + 1;
    bits = bits > precision ? precision : bits;
    if (bits < 0)
        return number;
    for (int i = 0; i < bits; i++) {
        bool one = large_compare(above, below) >= 0;
        if (one)
            large_subtract(calculation, above, below);
        number.mantissa = number.mantissa << 1 | one;
        large_shift_up(calculation, above, 1);
    }
    number.exponent = highest - bits + 1;
    int rest = large_compare(above, below); /* with a half */
    if (rest > 0 || (rest == 0 && number.mantissa % 2 == 1)) {
        number.mantissa++;
        if ((number.mantissa << (MANTISSA_BITS - precision)) == 0) {
            number.mantissa = (u64)1 << (precision - 1);
            number.exponent++;
            highest++;
        }
    }
    number.infinite = highest > (calculation->is_double ? DOUBLE_HIGHEST_BIT : HIGHEST_BIT);
    return number;
}

/* ---- reading ---- */

/* What is still to be read. */
struct reading {
    const u8 *at;
    const u8 *end;
};

/* Skips the word, in any case, if it comes next. */
static bool skip_word(struct reading *reading, const char *word)
{
    size_t size = strlen(word);
    if ((size_t)(reading->end - reading->at) < size)
        return false;
    const struct kv_argument next = {reading->at, (u32)size};
    if (!kv_word_is(&next, word))
        return false;
    reading->at += size;
    return true;
}

/* The next digit's value, or -1. */
static int digit_of(const struct reading *reading, u32 base)
{
    if (reading->at == reading->end)
        return -1;
    u8 c = *reading->at;
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return base == 16 && c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Reads digits with perhaps a point among them. Says how many were behind it, and whether there was
 * any. */
static bool read_digits(struct calculation *calculation, struct reading *reading, u32 base,
                        struct large *digits, int *behind_point)
{
    bool any = false;
    bool point = false;
    *behind_point = 0;
    large_set(digits, 0);
    for (;; reading->at++) {
        int digit = digit_of(reading, base);
        if (digit < 0) {
            if (point || reading->at == reading->end || *reading->at != '.')
                return any;
            point = true;
            continue;
        }
        any = true;
        *behind_point += point;
        large_multiply_add(calculation, digits, base, (u32)digit);
    }
}

/* Reads what stands behind 'e' or 'p', if that is next. */
static bool read_exponent(struct reading *reading, const char *letter, int *exponent)
{
    *exponent = 0;
    if (!skip_word(reading, letter))
        return true;
    bool negative = skip_word(reading, "-");
    if (!negative)
        (void)skip_word(reading, "+");
    if (digit_of(reading, 10) < 0)
        return false;
    for (int digit; (digit = digit_of(reading, 10)) >= 0; reading->at++)
        *exponent = *exponent > EXPONENT_MAX ? *exponent : *exponent * 10 + digit;
    if (negative)
        *exponent = -*exponent;
    return true;
}

static struct number from_decimal(struct calculation *calculation, struct large *digits,
                                  int exponent)
{
    struct large below;
    large_set(&below, 1);
    /* The digits are less than 10^size, and not less than 10^(size - 2). */
    int size = (int)((u64)large_bits(digits) * 30103 / 100000) + 1;
    if (digits->count == 0 || exponent + size <= DECIMAL_MIN)
        return (struct number){0};
    if (exponent + size - 2 >= DECIMAL_MAX)
        return (struct number){.infinite = true};
    large_multiply_by_5(calculation, exponent < 0 ? &below : digits,
                        (u32)(exponent < 0 ? -exponent : exponent));
    return nearest(calculation, digits, &below, exponent);
}

static bool read_finite(struct calculation *calculation, struct reading *reading,
                        struct number *number)
{
    struct large digits;
    int behind_point;
    int exponent;
    bool hexadecimal = skip_word(reading, "0x");
    if (!read_digits(calculation, reading, hexadecimal ? 16 : 10, &digits, &behind_point) ||
        !read_exponent(reading, hexadecimal ? "p" : "e", &exponent))
        return false;
    bool is_zero = digits.count == 0;
    if (hexadecimal) {
        struct large one;
        large_set(&one, 1);
        *number = nearest(calculation, &digits, &one, exponent - 4 * behind_point);
    } else {
        *number = from_decimal(calculation, &digits, exponent - behind_point);
    }
    /* Redis takes neither what is too large nor what is too near to 0. */
    return calculation->saturating || (!number->infinite && (number->mantissa != 0 || is_zero));
}

static bool read_number(struct calculation *calculation, const struct kv_argument *text,
                        struct number *number)
{
    if (text->size == 0 || text->size > KV_FLOAT_TEXT_MAX)
        return false;
    struct reading reading = {text->data, text->data + text->size};
    bool negative = skip_word(&reading, "-");
    if (!negative)
        (void)skip_word(&reading, "+");
    if (skip_word(&reading, "infinity") || skip_word(&reading, "inf"))
        *number = (struct number){.infinite = true};
    else if (!read_finite(calculation, &reading, number))
        return false;
    number->negative = negative;
    return reading.at == reading.end;
}

/* ---- adding and writing ---- */

/* Neither is infinite. */
static struct number add(struct calculation *calculation, const struct number *one,
                         const struct number *other)
{
    /* What is so far below the other one's lowest bit only says that there is something. */
    enum { APART_MAX = 2 * MANTISSA_BITS + 2 };
    if (one->mantissa == 0 || other->mantissa == 0)
        return one->mantissa == 0 ? *other : *one;
    const struct number *high = one->exponent >= other->exponent ? one : other;
    const struct number *low = high == one ? other : one;
    int apart = high->exponent - low->exponent;
    bool far = apart > APART_MAX;
    apart = far ? APART_MAX : apart;

    struct large sum;
    struct large more;
    large_set(&sum, high->mantissa);
    large_set(&more, far ? 1 : low->mantissa);
    large_shift_up(calculation, &sum, (u32)apart);
    bool negative = high->negative;
    struct large *result = &sum;
    if (high->negative == low->negative) {
        large_add(calculation, &sum, &more);
    } else if (large_compare(&sum, &more) >= 0) {
        large_subtract(calculation, &sum, &more);
    } else {
        large_subtract(calculation, &more, &sum);
        result = &more;
        negative = low->negative;
    }
    struct large *unit = result == &sum ? &more : &sum;
    large_set(unit, 1);
    struct number number = nearest(calculation, result, unit, high->exponent - apart);
    number.negative = negative;
    return number;
}

/* Writes the number's digits, FRACTION_DIGITS of them behind the point, to the end of `digits`.
 * Returns how many there are, one before the point at least. */
static u32 write_digits(struct calculation *calculation, const struct number *number,
                        u8 digits[KV_FLOAT_SUM_SIZE])
{
    struct large large;
    large_set(&large, number->mantissa);
    large_multiply_by_5(calculation, &large, FRACTION_DIGITS);
    int exponent = number->exponent + FRACTION_DIGITS; /* 10^n = 5^n * 2^n */
    if (exponent >= 0)
        large_shift_up(calculation, &large, (u32)exponent);
    else if ((u32)-exponent <= large_bits(&large))
        large_shift_down(calculation, &large, (u32)-exponent);
    else
        large.count = 0; /* less than a half */
    u32 count = 0;
    while (large.count > 0 || count <= FRACTION_DIGITS) {
        u32 part = large_divide_by_part(calculation, &large);
        for (u32 i = 0; i < PART_DIGITS; i++, part /= 10)
            digits[KV_FLOAT_SUM_SIZE - ++count] = (u8)('0' + part % 10);
    }
    while (count > FRACTION_DIGITS + 1 && digits[KV_FLOAT_SUM_SIZE - count] == '0')
        count--;
    return count;
}

/* Without zeros at the end of the fraction, and without a point that nothing stands behind. */
static u32 write_number(struct calculation *calculation, const struct number *number,
                        u8 text[KV_FLOAT_SUM_SIZE])
{
    u8 digits[KV_FLOAT_SUM_SIZE];
    u32 count = write_digits(calculation, number, digits);
    const u8 *first = digits + KV_FLOAT_SUM_SIZE - count;
    u32 before_point = count - FRACTION_DIGITS;
    while (count > before_point && first[count - 1] == '0')
        count--;
    u32 size = 0;
    if (number->negative && (count > 1 || first[0] != '0'))
        text[size++] = '-';
    memcpy(text + size, first, before_point);
    size += before_point;
    if (count == before_point)
        return size;
    text[size++] = '.';
    memcpy(text + size, first + before_point, count - before_point);
    return size + count - before_point;
}

/* ---- the sum ---- */

bool kv_float_is_number(const struct kv_argument *text)
{
    struct calculation calculation = {0};
    struct number number;
    return read_number(&calculation, text, &number);
}

enum kv_float_result kv_float_add(const struct kv_argument *one, const struct kv_argument *other,
                                  u8 sum[KV_FLOAT_SUM_SIZE], u32 *size, u64 *work)
{
    struct calculation calculation = {0};
    struct number numbers[2];
    enum kv_float_result result = KV_FLOAT_DONE;
    if (!read_number(&calculation, one, &numbers[0]) ||
        !read_number(&calculation, other, &numbers[1]))
        result = KV_FLOAT_NO_NUMBER;
    else if (numbers[0].infinite || numbers[1].infinite)
        result = KV_FLOAT_INFINITE;
    if (result == KV_FLOAT_DONE) {
        const struct number number = add(&calculation, &numbers[0], &numbers[1]);
        if (number.infinite)
            result = KV_FLOAT_INFINITE;
        else
            *size = write_number(&calculation, &number, sum);
    }
    *work = calculation.work * sizeof(u32);
    return result;
}

/* ---- doubles ---- */

bool kv_float_read_double(const struct kv_argument *text, bool saturating, u64 *bits, u64 *work)
{
    struct calculation calculation = {.is_double = true, .saturating = saturating};
    struct number number;
    bool valid = read_number(&calculation, text, &number);
    *work += calculation.work * sizeof(u32);
    if (!valid)
        return false;
    /* A normal number's leading bit carries into the exponent field, which supplies its bias. */
    *bits = number.mantissa;
    if (number.infinite)
        *bits = (u64)0x7ff << (DOUBLE_BITS - 1);
    else if (number.mantissa != 0)
        *bits += (u64)(number.exponent - DOUBLE_LOWEST_BIT) << (DOUBLE_BITS - 1);
    *bits |= (u64)number.negative << 63;
    return true;
}

/* Multiplies odd * 2^-bits by a power of 10 that makes it an integer, and returns the exponent. Of
 * a long expansion it keeps at least 19 digits and appends a 1, since the rest is not zero. */
static int scale_fraction(struct calculation *calculation, struct large *odd, u32 bits)
{
    u32 leading_zero_bits = bits + 1 - (u32)u64_min(large_bits(odd), bits + 1);
    u32 places = (u32)u64_min(bits, 20 + leading_zero_bits * 302 / 1000);
    large_multiply_by_5(calculation, odd, places);
    if (places == bits)
        return (int)places;
    large_truncate(odd, bits - places);
    large_trim(odd);
    large_multiply_add(calculation, odd, 10, 1);
    return (int)places + 1;
}

u32 kv_float_double_digits(u64 bits, u8 digits[KV_FLOAT_DOUBLE_DIGITS], int *decimal_exponent)
{
    const u64 leading_bit = (u64)1 << (DOUBLE_BITS - 1);
    int field = (int)(bits / leading_bit & 0x7ff);
    u64 mantissa = bits % leading_bit + (field != 0 ? leading_bit : 0);
    ASSERT(mantissa != 0 && field != 0x7ff);
    int zeros = __builtin_ctzll(mantissa);
    int exponent = DOUBLE_LOWEST_BIT + (field != 0 ? field - 1 : 0) + zeros;
    struct calculation calculation = {0};
    struct large large;
    large_set(&large, mantissa >> zeros);
    int places = 0;
    if (exponent >= 0)
        large_shift_up(&calculation, &large, (u32)exponent);
    else
        places = scale_fraction(&calculation, &large, (u32)-exponent);
    u32 first = KV_FLOAT_DOUBLE_DIGITS;
    while (large.count > 0) {
        u32 part = large_divide_by_part(&calculation, &large);
        for (u32 i = 0; i < PART_DIGITS && (part != 0 || large.count > 0); i++, part /= 10)
            digits[--first] = (u8)('0' + part % 10);
    }
    u32 count = KV_FLOAT_DOUBLE_DIGITS - first;
    memmove(digits, digits + first, count);
    *decimal_exponent = (int)count - 1 - places;
    return count;
}
