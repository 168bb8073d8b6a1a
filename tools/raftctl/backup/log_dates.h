/* log_dates.h - the dates of log entries, derived from the marks among them
 * (rules/time/date_marks.h).
 *
 * An entry is dated by the nearest mark of its own term. Log time omits elections and outages, so
 * marks of other terms say nothing about it. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_LOG_DATES_H
#define MAILRAFT_TOOLS_RAFTCTL_LOG_DATES_H

#include "server/rules/entry.h"

enum { DATE_TEXT_SIZE = 40 };

#define DATE_EXAMPLE "2026-01-31T12:00:00Z"

struct log_mark {
    u64 term;
    u64 time_ns;
    u64 date_ms; /* since 1970; 0: there is no mark */
};

/* Marks in log order. All zeros is empty. */
struct log_dates {
    struct date_run *runs;
    size_t count;
};

/* Its date is 0 if the entry is no mark. */
struct log_mark log_mark_of(const struct entry *entry);

/* Ignores a mark without a date, and one that precedes the last one added. */
void log_dates_add(struct log_dates *dates, struct log_mark mark);
/* In milliseconds since 1970; 0: the term has no mark. */
u64 log_dates_find(const struct log_dates *dates, u64 term, u64 time_ns);
void log_dates_deinit(struct log_dates *dates);

/* RFC 3339 in UTC, or "undated" for 0. Returns `text`. */
const char *date_format(u64 date_ms, char text[DATE_TEXT_SIZE]);
/* RFC 3339, which requires a zone. Digits after the milliseconds are ignored. */
bool date_parse(const char *text, u64 *date_ms);

#endif
