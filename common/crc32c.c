/* crc32c.c - CRC-32C, polynomial 0x1edc6f41, bits reflected, complemented before and after.
 *
 * Three roads to the same value: the crc32 instructions of x86-64 and of ARMv8 (chosen at run time,
 * because the program is built for any of them), and tables that take eight bytes a step.
 *
 * The tables are constants, not filled at the first call: rooms have no mutable globals. They need
 * not be listed either. The checksum is linear, so an entry is the exclusive or of the entries of
 * its single bits, and 64 numbers say all 2,048. */
#include "common/crc32c.h"

#include <string.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#include <wmmintrin.h>
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

#include "common/bytes.h"

/* ---- by table ---- */

/* X(table, entry 1, entry 2, entry 4, ... entry 128). Table n holds what one byte does to the
 * checksum when n zero bytes follow it. */
#define CRC32C_BITS(X)                                                                       \
    X(0, 0xf26b8303, 0xe13b70f7, 0xc79a971f, 0x8ad958cf, 0x105ec76f, 0x20bd8ede, 0x417b1dbc, \
      0x82f63b78)                                                                            \
    X(1, 0x13a29877, 0x274530ee, 0x4e8a61dc, 0x9d14c3b8, 0x3fc5f181, 0x7f8be302, 0xff17c604, \
      0xfbc3faf9)                                                                            \
    X(2, 0xa541927e, 0x4f6f520d, 0x9edea41a, 0x38513ec5, 0x70a27d8a, 0xe144fb14, 0xc76580d9, \
      0x8b277743)                                                                            \
    X(3, 0xdd45aab8, 0xbf672381, 0x7b2231f3, 0xf64463e6, 0xe964b13d, 0xd725148b, 0xaba65fe7, \
      0x52a0c93f)                                                                            \
    X(4, 0x38116fac, 0x7022df58, 0xe045beb0, 0xc5670b91, 0x8f2261d3, 0x1ba8b557, 0x37516aae, \
      0x6ea2d55c)                                                                            \
    X(5, 0xef306b19, 0xdb8ca0c3, 0xb2f53777, 0x6006181f, 0xc00c303e, 0x85f4168d, 0x0e045beb, \
      0x1c08b7d6)                                                                            \
    X(6, 0x68032cc8, 0xd0065990, 0xa5e0c5d1, 0x4e2dfd53, 0x9c5bfaa6, 0x3d5b83bd, 0x7ab7077a, \
      0xf56e0ef4)                                                                            \
    X(7, 0x493c7d27, 0x9278fa4e, 0x211d826d, 0x423b04da, 0x847609b4, 0x0d006599, 0x1a00cb32, \
      0x34019664)

/* Each level doubles the entries: first without the highest bit, then with it. */
#define ENTRIES_2(sum, bit)        sum, sum ^ bit
#define ENTRIES_4(sum, bit, ...)   ENTRIES_2(sum, __VA_ARGS__), ENTRIES_2(sum ^ bit, __VA_ARGS__)
#define ENTRIES_8(sum, bit, ...)   ENTRIES_4(sum, __VA_ARGS__), ENTRIES_4(sum ^ bit, __VA_ARGS__)
#define ENTRIES_16(sum, bit, ...)  ENTRIES_8(sum, __VA_ARGS__), ENTRIES_8(sum ^ bit, __VA_ARGS__)
#define ENTRIES_32(sum, bit, ...)  ENTRIES_16(sum, __VA_ARGS__), ENTRIES_16(sum ^ bit, __VA_ARGS__)
#define ENTRIES_64(sum, bit, ...)  ENTRIES_32(sum, __VA_ARGS__), ENTRIES_32(sum ^ bit, __VA_ARGS__)
#define ENTRIES_128(sum, bit, ...) ENTRIES_64(sum, __VA_ARGS__), ENTRIES_64(sum ^ bit, __VA_ARGS__)
#define TABLE(n, b0, b1, b2, b3, b4, b5, b6, b7)        \
    [n] = {ENTRIES_128(0u, b6, b5, b4, b3, b2, b1, b0), \
           ENTRIES_128(b7, b6, b5, b4, b3, b2, b1, b0)},

static const u32 tables[8][256] = {CRC32C_BITS(TABLE)};

u32 crc32c_by_table(u32 crc, const void *data, size_t size)
{
    const u8 *at = data;
    crc = ~crc;
    for (; size >= 8; size -= 8, at += 8) {
        u32 low = load_u32(at) ^ crc;
        u32 high = load_u32(at + 4);
        crc = tables[7][low & 0xff] ^ tables[6][low >> 8 & 0xff] ^ tables[5][low >> 16 & 0xff] ^
              tables[4][low >> 24] ^ tables[3][high & 0xff] ^ tables[2][high >> 8 & 0xff] ^
              tables[1][high >> 16 & 0xff] ^ tables[0][high >> 24];
    }
    for (; size > 0; size--, at++)
        crc = crc >> 8 ^ tables[0][(crc ^ *at) & 0xff];
    return ~crc;
}

/* ---- by instruction ---- */

#if defined(__x86_64__)

/* The instruction's answer takes three cycles, but a new one can begin in each. So three lanes of
 * the same length are summed side by side, and then put together: what zeros behind a lane would do
 * to its sum is a product without carries with a constant, x^(8n-33) modulo the polynomial for n
 * bytes. */
struct lanes {
    size_t size;  /* of one, bytes */
    u32 one, two; /* the constants for so many zeros, and twice as many */
};

static const struct lanes long_lanes = {512, 0xdd7e3b0c, 0x170076fa};
static const struct lanes short_lanes = {64, 0x9e4addf8, 0x0d3b6092};

__attribute__((target("sse4.2,pclmul"))) static inline u64 behind(u64 crc, u32 constant)
{
    __m128i product = _mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)crc),
                                           _mm_cvtsi32_si128((int)constant), 0);
    return _mm_crc32_u64(0, (u64)_mm_cvtsi128_si64(product));
}

__attribute__((target("sse4.2,pclmul"))) static inline u64 sum_lanes(u64 crc, const u8 *at,
                                                                     const struct lanes *lanes)
{
    size_t size = lanes->size;
    u64 second = 0;
    u64 third = 0;
#pragma GCC unroll 8
    for (const u8 *end = at + size; at < end; at += 8) {
        crc = _mm_crc32_u64(crc, load_u64(at));
        second = _mm_crc32_u64(second, load_u64(at + size));
        third = _mm_crc32_u64(third, load_u64(at + 2 * size));
    }
    return behind(crc, lanes->two) ^ behind(second, lanes->one) ^ third;
}

__attribute__((target("sse4.2"))) static inline u32 finish(u64 wide, const u8 *at, size_t size)
{
    for (; size >= 8; size -= 8, at += 8)
        wide = _mm_crc32_u64(wide, load_u64(at));
    u32 narrow = (u32)wide;
    if (size >= 4) {
        narrow = _mm_crc32_u32(narrow, load_u32(at));
        size -= 4;
        at += 4;
    }
    for (; size > 0; size--, at++)
        narrow = _mm_crc32_u8(narrow, *at);
    return ~narrow;
}

/* Not inlined, so that the checksum of a short header need not save its registers. */
__attribute__((target("sse4.2,pclmul"), noinline)) static u32 by_lanes(u64 wide, const u8 *at,
                                                                       size_t size)
{
    for (; size >= 3 * long_lanes.size; size -= 3 * long_lanes.size, at += 3 * long_lanes.size)
        wide = sum_lanes(wide, at, &long_lanes);
    for (; size >= 3 * short_lanes.size; size -= 3 * short_lanes.size, at += 3 * short_lanes.size)
        wide = sum_lanes(wide, at, &short_lanes);
    return finish(wide, at, size);
}

__attribute__((target("sse4.2,pclmul"))) static u32 by_instruction(u32 crc, const void *data,
                                                                   size_t size)
{
    u64 wide = (u32)~crc;
    return size >= 3 * short_lanes.size ? by_lanes(wide, data, size) : finish(wide, data, size);
}

static bool instruction_exists(void)
{
    return __builtin_cpu_supports("sse4.2") && __builtin_cpu_supports("pclmul");
}

#elif defined(__aarch64__)

/* Before version 16, clang declares the intrinsics only if the whole file may use them. */
#if defined(__clang__)
#define WITH_CRC __attribute__((target("crc")))
#define CRC_OF_8 __builtin_arm_crc32cd
#define CRC_OF_1 __builtin_arm_crc32cb
#else
#define WITH_CRC __attribute__((target("+crc")))
#define CRC_OF_8 __crc32cd
#define CRC_OF_1 __crc32cb
#endif

WITH_CRC static u32 by_instruction(u32 crc, const void *data, size_t size)
{
    const u8 *at = data;
    crc = ~crc;
    for (; size >= 8; size -= 8, at += 8)
        crc = CRC_OF_8(crc, load_u64(at));
    for (; size > 0; size--, at++)
        crc = CRC_OF_1(crc, *at);
    return ~crc;
}

static bool instruction_exists(void)
{
    return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}

#else

static u32 by_instruction(u32 crc, const void *data, size_t size)
{
    return crc32c_by_table(crc, data, size);
}

static bool instruction_exists(void)
{
    return false;
}

#endif

u32 crc32c(u32 crc, const void *data, size_t size)
{
    return instruction_exists() ? by_instruction(crc, data, size)
                                : crc32c_by_table(crc, data, size);
}
