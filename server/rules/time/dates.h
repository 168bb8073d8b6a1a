/* dates.h - the date that a majority's wall clocks have reached.
 *
 * Followers report their clocks in every reply. A report is already old when it arrives, so the
 * leader keeps the best one of the last one to two seconds and advances it by its own monotonic
 * clock. That is a lower bound of the follower's clock. Ticks and reads use the majority's date,
 * and the leader stamps it into commands, so a minority of wrong clocks expires nothing early.
 *
 * Scripts use TIME as a unique ID, so each stamp of a term is at least a microsecond after the
 * previous one. Stamps get ahead of the date in a burst, and when slower replies lower the
 * estimate. Commands then wait for the date. Stamps step back only if it falls by 250 ms or more.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_DATES_H
#define MAILRAFT_RULES_DATES_H

#include "server/rules/replication.h"

/* A reply from the peer carried this date; 0: none, as from an older release. */
void dates_note_report(const struct raft *raft, struct leadership *leadership,
                       struct progress *progress, u64 date_ms, u64 now_ns);

/* In milliseconds since 1970; 0: too few voters have reported. */
u64 dates_majority_ms(const struct raft *raft, const struct leadership *leadership);
/* The same for a date that a majority's clocks have not passed, however late their reports were. */
u64 dates_majority_ceiling_ms(const struct raft *raft, const struct leadership *leadership);
/* Whether a quorum has replied in this term, with or without dates. */
bool dates_quorum_has_replied(const struct raft *raft, const struct leadership *leadership);

/* Whether a command that carries a date may be appended now. It waits for a new leader's first
 * round trip, and while its stamp would be 2 ms ahead of the majority's date. */
bool dates_can_stamp(const struct raft *raft, const struct leadership *leadership);

/* Takes the next stamp, in microseconds since 1970. Returns 0 if the command must keep its origin's
 * clock, because servers of older releases do not report theirs. */
u64 dates_stamp_us(const struct raft *raft, struct leadership *leadership);

/* The offset of this server's clock. `leadership` is NULL unless it leads. */
struct clock_offset dates_own_offset(const struct raft *raft, const struct leadership *leadership);

#endif
