/* crc32c_join.h - the CRC-32C of two byte strings in a row, from their checksums. Thread: any. */
#ifndef MAILRAFT_COMMON_CRC32C_JOIN_H
#define MAILRAFT_COMMON_CRC32C_JOIN_H

#include "common/types.h"

/* Equals crc32c(first, data, size), if `second` is crc32c(0, data, size). Takes O(log size). */
u32 crc32c_join(u32 first, u32 second, size_t size);

#endif
