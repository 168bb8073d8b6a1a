/* waits.c - a histogram of times: 128 columns for each doubling. */
#include "load.h"

/* Up to 255 ns a column is one nanosecond wide, then twice as wide for each doubling. */
static u32 column_of(u64 ns)
{
    u32 shift = ns >> (WAITS_FINE + 1) == 0 ? 0 : 63 - (u32)__builtin_clzll(ns) - WAITS_FINE;
    return (shift << WAITS_FINE) + (u32)(ns >> shift);
}

/* The longest time that falls into a column. */
static u64 end_of(u32 column)
{
    u32 shift = column >> (WAITS_FINE + 1) == 0 ? 0 : (column >> WAITS_FINE) - 1;
    return ((u64)(column - (shift << WAITS_FINE) + 1) << shift) - 1;
}

void waits_add(struct waits *waits, u64 ns)
{
    waits->columns[column_of(ns)]++;
    waits->count++;
    waits->longest_ns = ns > waits->longest_ns ? ns : waits->longest_ns;
}

double waits_part_ms(const struct waits *waits, double part)
{
    u64 wanted = (u64)((double)waits->count * part), seen = 0;
    for (u32 column = 0; column < WAITS_COLUMNS; column++) {
        seen += waits->columns[column];
        if (seen > wanted)
            return (double)u64_min(end_of(column), waits->longest_ns) / 1e6;
    }
    return waits_longest_ms(waits);
}

double waits_longest_ms(const struct waits *waits)
{
    return (double)waits->longest_ns / 1e6;
}
