/* print_integer.h - prints whole numbers without printf, which takes over 1,000 instructions. */
#ifndef MAILRAFT_KV_LUA_PRINT_INTEGER_H
#define MAILRAFT_KV_LUA_PRINT_INTEGER_H

#include <math.h>
#include <string.h>

#include "common/value.h"

enum { PRINT_INTEGER_DIGITS = 14, PRINT_INTEGER_DIGITS_MAX = 17 };

/* Writes the same bytes as "%g" with this precision, and returns the length. Returns 0 for a
 * fraction, negative zero, or a number that may have more digits. */
static inline int print_integer(char *to, double number, int precision)
{
    double end = precision >= PRINT_INTEGER_DIGITS_MAX ? 1e17
                 : precision >= PRINT_INTEGER_DIGITS   ? 1e14
                                                       : 0;
    if (!(fabs(number) < end) || number != (double)(i64)number || (number == 0 && signbit(number)))
        return 0;
    u8 digits[VALUE_NUMBER_SIZE];
    u32 size = value_format_number((i64)number, digits);
    memcpy(to, digits, size);
    to[size] = '\0';
    return (int)size;
}

#endif
