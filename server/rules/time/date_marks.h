/* date_marks.h - dates in the log, so that recovery can find the entries of a time of day.
 *
 * Within a term, log time and the wall clock differ by a constant (ticks.h), so one mark dates all
 * entries of its term. From FEATURE_REFUSALS on, every no-op is a mark: its serial field holds the
 * date in milliseconds since 1970. Apply never reads that field of a no-op, so a wrong date changes
 * no state.
 *
 * A term begins with a no-op. The leader adds further ones so that each part of the log has a mark,
 * and after its clock has jumped. It adds them only to entries that are still uncommitted, so an
 * idle cluster writes none.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_DATE_MARKS_H
#define MAILRAFT_RULES_DATE_MARKS_H

#include "server/rules/replication.h"

/* A mark is due after any of these. Compaction keeps as many entries by default. */
enum { DATE_MARK_ENTRIES = 4096, DATE_MARK_BYTES = 16 * 1024 * 1024, DATE_MARK_MS = 60 * 1000 };

/* The leader's clock, or the majority's if the two clearly differ; 0: marks are not written. */
u64 date_marks_now_ms(const struct raft *raft, const struct leadership *leadership);

/* Whether the leader should append a no-op now. */
bool date_marks_due(const struct raft *raft, const struct leadership *leadership);

#endif
