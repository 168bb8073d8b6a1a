/* waits.c - a histogram of times: 128 columns for each doubling. */
#include "load.h"

enum { FINE = 7, COLUMNS = (64 - FINE + 1) << FINE };

static u32 columns[COLUMNS];
static u64 count, longest_ns;

/* Up to 255 ns a column is one nanosecond wide, then twice as wide for each doubling. */
static u32 column_of(u64 ns)
{
    u32 shift = ns >> (FINE + 1) == 0 ? 0 : 63 - (u32)__builtin_clzll(ns) - FINE;
    return (shift << FINE) + (u32)(ns >> shift);
}

/* The longest time that falls into a column. */
static u64 end_of(u32 column)
{
    u32 shift = column >> (FINE + 1) == 0 ? 0 : (column >> FINE) - 1;
    return ((u64)(column - (shift << FINE) + 1) << shift) - 1;
}

void waits_add(u64 ns)
{
    columns[column_of(ns)]++;
    count++;
    longest_ns = ns > longest_ns ? ns : longest_ns;
}

double waits_part_ms(double part)
{
    u64 wanted = (u64)((double)count * part), seen = 0;
    for (u32 column = 0; column < COLUMNS; column++) {
        seen += columns[column];
        if (seen > wanted)
            return (double)(end_of(column) < longest_ns ? end_of(column) : longest_ns) / 1e6;
    }
    return waits_longest_ms();
}

double waits_longest_ms(void)
{
    return (double)longest_ns / 1e6;
}
