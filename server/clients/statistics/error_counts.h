/* error_counts.h - counts error replies by their code, for INFO errorstats.
 *
 * Thread: any. It takes no lock, because its callers hold a connection's. */
#ifndef MAILRAFT_CLIENTS_ERROR_COUNTS_H
#define MAILRAFT_CLIENTS_ERROR_COUNTS_H

#include <stdatomic.h>

#include "common/bytes.h"

/* Scripts can invent codes. The slots after the shared ones are for the server's own. */
enum { ERROR_CODES_SHARED = 128, ERROR_CODES_MAX = ERROR_CODES_SHARED + 32 };

/* All zeros is the initial state. */
struct error_counts {
    _Atomic u64 total;
    _Atomic(char *) codes[ERROR_CODES_MAX]; /* in order of first use; then NULL */
    _Atomic u64 counts[ERROR_CODES_MAX];
};

void error_counts_deinit(struct error_counts *errors);
/* Sets all counts to 0. The codes keep their slots. */
void error_counts_reset(struct error_counts *errors);

/* Counts a RESP error. A malformed code, or one that finds no free slot, adds to the total only. */
void error_counts_add(struct error_counts *errors, const u8 *reply, size_t size);
/* Appends the lines of INFO errorstats. */
void error_counts_write(const struct error_counts *errors, struct buffer *to);

#endif
