/* backup_date.h - the date that a backup stores in its header.
 *
 * It takes the last ten bytes of the padding after the cluster ID (server/storage/snapshot.c),
 * which no release reads:
 *
 *   offset size
 *      102    6  milliseconds since 1970, little-endian; 0: none
 *      108    4  crc32c of those bytes, XOR the crc32c of six zeros
 *
 * The ten bytes are a multiple of the CRC's polynomial, so they leave the checksums of the header
 * and the file unchanged, and these still detect damage to the date. A backup thus keeps the
 * identity of the server's snapshot. A cluster ID of over 53 characters leaves no space for a date.
 *
 * Thread: any. */
#ifndef MAILRAFT_COMMON_BACKUP_DATE_H
#define MAILRAFT_COMMON_BACKUP_DATE_H

#include "common/types.h"

enum { BACKUP_DATE_END = 112 }; /* the offset after the date */

/* Stores the date in the first `size` bytes of a snapshot, if they have space for it. */
void backup_date_store(u8 *start, size_t size, u64 date_ms);

struct backup_date {
    u64 date_ms;    /* since 1970; 0: unknown */
    bool is_stored; /* otherwise it is the file's modification time */
};

/* Returns false and sets errno if the file cannot be opened. Blocks. */
bool backup_date_read(const char *path, struct backup_date *date);

enum { BACKUP_DATE_TEXT_SIZE = 128 };

/* Such as "as of 2026-01-31T12:00:00Z (3 h 5 min ago)". Returns `text`. */
const char *backup_date_describe(const struct backup_date *date, u64 now_ms,
                                 char text[BACKUP_DATE_TEXT_SIZE]);

#endif
