/* crc32c_arm.c - compares crc32c with its tables. It needs no test library, so that a cross
 * compiler alone can build it (test_platforms.py). */
#include <stdio.h>

#include "common/crc32c.h"

enum { DATA_SIZE = 600, OFFSETS = 9 };

static const u32 published = 0xe3069283;

int main(void)
{
    u8 bytes[DATA_SIZE];
    u32 crc = crc32c(0, "123456789", sizeof("123456789") - 1);
    bool agree = crc == published;
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (u8)crc32c_by_table(0, &i, sizeof(i));
    for (size_t offset = 0; offset < OFFSETS; offset++) {
        for (size_t size = 0; offset + size <= sizeof(bytes); size++) {
            u32 expected = crc32c_by_table(crc, bytes + offset, size);
            agree = agree && crc32c(crc, bytes + offset, size) == expected;
            crc = expected;
        }
    }
    (void)puts(agree ? "agree" : "differ");
    return agree ? 0 : 1;
}
