/* date_marks.c - see date_marks.h. */
#include "server/rules/time/date_marks.h"

#include "server/rules/time/dates.h"

/* A smaller difference may be an error in the estimate of the majority's date. */
enum { JUMP_MS = 1000 };

u64 date_marks_now_ms(const struct raft *raft, const struct leadership *leadership)
{
    if (raft->configuration.feature < FEATURE_REFUSALS || raft->date_ms == 0)
        return 0;
    struct clock_offset offset = dates_own_offset(raft, leadership);
    return raft_date_ms(raft, leadership->awake_ns) + offset.behind_ms - offset.ahead_ms;
}

bool date_marks_due(const struct raft *raft, const struct leadership *leadership)
{
    const struct date_mark *mark = &leadership->date_mark;
    if (mark->entries_since == 0 || raft->commit_index == raft->log.last_index)
        return false;
    u64 date_ms = date_marks_now_ms(raft, leadership);
    if (date_ms == 0)
        return false;
    u64 elapsed_ms = (leadership_time_ns(leadership) - mark->time_ns) / NS_PER_MS;
    u64 expected_ms = mark->date_ms + elapsed_ms;
    return mark->entries_since >= DATE_MARK_ENTRIES || mark->bytes_since >= DATE_MARK_BYTES ||
           elapsed_ms >= DATE_MARK_MS || date_ms > expected_ms + JUMP_MS ||
           date_ms + JUMP_MS < expected_ms;
}
