/* crc32c_join.c - see crc32c_join.h.
 *
 * Each byte that follows multiplies the first checksum by x^8, modulo the CRC's polynomial. The
 * bits are reflected: the highest is the coefficient of x^0. */
#include "common/crc32c_join.h"

#define POLYNOMIAL 0x82F63B78U
#define X_POWER_0  0x80000000U
#define X_POWER_8  0x00800000U

static u32 multiply(u32 left, u32 right)
{
    u32 product = 0;
    for (; left != 0; left <<= 1U) {
        product ^= left / X_POWER_0 * right;
        right = right >> 1U ^ (right & 1U) * POLYNOMIAL;
    }
    return product;
}

u32 crc32c_join(u32 first, u32 second, size_t size)
{
    for (u32 power = X_POWER_8; size > 0; size /= 2, power = multiply(power, power)) {
        if (size % 2 != 0)
            first = multiply(first, power);
    }
    return first ^ second;
}
