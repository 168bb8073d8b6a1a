/* pace.h - how fast a snapshot is handed over to its thread: so that clients do not feel it, and so
 * that it ends.
 *
 * The disk that writes the snapshot syncs the log, too, and all servers take theirs at the same
 * entry. So the next piece waits until one of two things has happened:
 * - the log has grown by more than its share: by half of what makes the next snapshot due while as
 *   much is handed over as the last snapshot had, and never by more than what is handed over. So a
 *   snapshot no larger than the last one ends before the log has grown by that half, and any before
 *   the log has grown by its size, as long as the disk takes what it is given;
 * - a rest is over: 10 ms for 128 KiB, less for a machine so large that it would take more than a
 *   minute then, and a quarter when somebody waits for the snapshot.
 * While nothing is applied there is no rest: then nobody's sync is delayed.
 *
 * It knows nothing of servers: a calculation. */
#ifndef MAILRAFT_REPLICA_PACE_H
#define MAILRAFT_REPLICA_PACE_H

#include "common/types.h"

struct snapshot_pace {
    u64 whole_bytes;   /* of the last snapshot; 0: there was none */
    u64 log_share;     /* bytes that the log may grow by while so many are handed over */
    u64 handed_bytes;  /* up to now */
    u64 log_bytes;     /* applied since the snapshot began, when the last piece was handed over */
    u64 rest_until_ns; /* the next piece is due then at the latest; 0: at once */
};

/* Begins a snapshot. `last_bytes`: the size of the last one; `enough_bytes`: of the log, for the
 * next one to be taken. */
void snapshot_pace_begin(struct snapshot_pace *pace, u64 last_bytes, u64 enough_bytes);

/* Whether the log has grown by more than what was handed over allows. `log_bytes`: of the entries
 * applied since the beginning. */
bool snapshot_pace_lags(const struct snapshot_pace *pace, u64 log_bytes);

/* Whether the next piece is due: it lags, or the rest is over. */
bool snapshot_pace_is_due(const struct snapshot_pace *pace, u64 log_bytes, u64 now_ns);

/* How many pieces became due while the server thread was busy for so long. */
u64 snapshot_pace_missed(const struct snapshot_pace *pace, u64 busy_ns);

/* A piece of so many bytes, perhaps none, is handed over. Returns the rest behind it in ns. */
u64 snapshot_pace_hand_over(struct snapshot_pace *pace, u64 bytes, bool is_awaited, u64 log_bytes,
                            u64 now_ns);

#endif
