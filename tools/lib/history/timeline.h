/* timeline.h - the few operations that people are shown, drawn as intervals over time.
 *
 *     client 1              10 .. 90           [=========]  put "1"
 *     client 2              20 .. 30             [=]        get: "1"
 *
 * Each instant at which one of them begins or ends has a column, whatever lies between: two overlap
 * in the drawing exactly when they are concurrent. Private to the checker. Thread: any. */
#ifndef MAILRAFT_TEST_HISTORY_TIMELINE_H
#define MAILRAFT_TEST_HISTORY_TIMELINE_H

#include "common/bytes.h"
#include "tools/lib/history/history.h"

struct timeline {
    u64 *times; /* all of them, rising, each once */
    size_t count;
};

/* Of all operations that will be shown. The caller deinits it. */
void timeline_init(struct timeline *timeline, const struct operation *operations, size_t count);
void timeline_deinit(struct timeline *timeline);

/* Appends who did the operation and when, and draws that. What it was, and a newline, are the
 * caller's to add. */
void timeline_show(const struct timeline *timeline, const struct operation *operation,
                   struct buffer *text);

#endif
