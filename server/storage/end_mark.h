/* end_mark.h - how far the log got, recorded in `metadata` so that a start notices a lost end.
 *
 * A log whose newest segments were deleted or zeroed is still a valid log. Without the mark, its
 * server would vote for a candidate that lacks entries which it has acknowledged.
 *
 * The mark names a batch that is already durable, so no crash can leave the log short of it. It is
 * saved at each start, after a segment's first batch and before that is acknowledged, shortly
 * after any other batch (end_marker.h), and at a clean stop. Sequence numbers also rise through
 * truncations and resets, so the mark never falls. It follows the fields of a metadata slot,
 * little-endian:
 *
 *   offset size
 *      272    8  sequence number
 *      280    8  after a clean stop: term of the log's last entry
 *      288    8  after a clean stop: its index
 *      296    4  1: saved by a clean stop; otherwise 0
 *      300    4  crc32c of bytes 16 .. 23 (the slot's version), then of bytes 272 .. 299
 *
 * With another checksum the slot has no mark, and is still valid. Releases before 0.6.0 ignore
 * these bytes, and zero them at each start. */
#ifndef MAILRAFT_STORAGE_END_MARK_H
#define MAILRAFT_STORAGE_END_MARK_H

#include "server/rules/entry.h"

enum { END_MARK_LIMIT = 304 }; /* the bytes of a slot through the mark */

struct end_mark {
    u64 sequence;         /* the log holds this batch or a later one; 0: nothing is known */
    bool is_final;        /* saved by a clean stop: no later batch exists */
    struct entry_id last; /* if final: the log's last entry */
};

/* `slot` already holds its version. */
void end_mark_encode(const struct end_mark *mark, u8 slot[END_MARK_LIMIT]);
struct end_mark end_mark_decode(const u8 slot[END_MARK_LIMIT]);

#endif
