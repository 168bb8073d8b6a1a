/* kv_hll_estimate.c - the improved raw estimator of Otmar Ertl, "New cardinality estimation
 * algorithms for HyperLogLog sketches", which Redis uses too.
 *
 * A script can store an estimate, so it must be the same on every server. This file therefore uses
 * only the basic operations of IEEE 754, and no maths library. */
#include "server/kv/types/kv_hll.h"

enum { RANK_MAX = 51 /* that an element can have */ };

/* Rounds the result, so that no compiler can fuse it with a following addition. */
static double product(double one, double other)
{
    volatile double result = one * other;
    return result;
}

/* Correctly rounded, for 0 < x <= 1. Computes one bit of the root from two of the radicand. */
static double square_root(double x)
{
    double unit = 0x1p-53;
    if (x >= 1)
        return 1;
    while (x < 0.25) {
        x *= 4;
        unit /= 2;
    }
    u64 radicand = (u64)(x * 0x1p64);
    u64 root = 0;
    u64 remainder = 0;
    for (u32 bit = 0; bit < 53; bit++, radicand <<= 2) {
        remainder = (remainder << 2) | (radicand >> 62);
        u64 trial = (root << 2) | 1;
        root <<= 1;
        if (remainder >= trial) {
            remainder -= trial;
            root++;
        }
    }
    return (double)(remainder > root ? root + 1 : root) * unit;
}

/* The correction for the share of empty registers, which is below 1. */
static double sigma(double share)
{
    double sum = share;
    double weight = 1;
    for (;;) {
        share = product(share, share);
        double next = sum + product(share, weight);
        if (next <= sum)
            return sum;
        sum = next;
        weight *= 2;
    }
}

/* The correction for saturated registers, from the share of the others. */
static double tau(double share)
{
    if (share <= 0 || share >= 1)
        return 0;
    double sum = 1 - share;
    double weight = 1;
    for (;;) {
        share = square_root(share);
        weight /= 2;
        double next = sum - product(product(1 - share, 1 - share), weight);
        if (next >= sum)
            return sum / 3;
        sum = next;
    }
}

i64 kv_hll_estimate(const struct kv_hll_histogram *histogram)
{
    const double registers = KV_HLL_REGISTERS;
    const double alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
    const u32 *counts = histogram->counts;
    if (counts[0] == KV_HLL_REGISTERS)
        return 0;
    double sum = product(registers, tau((registers - counts[RANK_MAX]) / registers));
    for (u32 rank = RANK_MAX - 1; rank > 0; rank--)
        sum = product(sum + counts[rank], 0.5);
    sum += product(registers, sigma(counts[0] / registers));
    double estimate = sum > 0 ? alpha * registers * registers / sum : 0x1p63;
    if (estimate >= 0x1p63)
        return INT64_MIN;
    i64 whole = (i64)estimate;
    return estimate - (double)whole >= 0.5 ? whole + 1 : whole;
}
