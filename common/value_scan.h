/* value_scan.h - a fast path for loops that walk a value (value.h), most of which is strings. */
#ifndef MAILRAFT_VALUE_SCAN_H
#define MAILRAFT_VALUE_SCAN_H

#include <string.h>

#include "common/types.h"

enum { VALUE_SCAN_DIGITS = 4 };

/* What value_read returns for a valid string whose length has at most VALUE_SCAN_DIGITS digits.
 * 0 for any other bytes, which only value_read can judge. */
static inline size_t value_short_string_size(const u8 *from, size_t size)
{
    if (size < 1 + VALUE_SCAN_DIGITS + 1 || from[0] != '$')
        return 0;
    size_t at = 1;
    size_t length = 0;
    for (; at <= VALUE_SCAN_DIGITS && from[at] >= '0' && from[at] <= '9'; at++)
        length = length * 10 + (size_t)(from[at] - '0');
    size_t whole = at + 2 + length + 2;
    bool valid = at > 1 && whole <= size && memcmp(from + at, "\r\n", 2) == 0 &&
                 memcmp(from + whole - 2, "\r\n", 2) == 0;
    return valid ? whole : 0;
}

#endif
