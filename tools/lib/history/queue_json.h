/* queue_json.h - the fast path of history_json.c for a queue, whose history has millions of lines.
 *
 * Otherwise Jansson takes most of the time. Thread: one at a time. */
#ifndef MAILRAFT_HISTORY_QUEUE_JSON_H
#define MAILRAFT_HISTORY_QUEUE_JSON_H

#include "tools/lib/history/history.h"

/* Whether the word names an operation of a queue. If so, sets its kind. */
bool queue_json_kind(const char *word, size_t size, enum operation_kind *kind);

/* Adds the operation if the line is a successful one of a queue, with only the usual names, and
 * with only printable ASCII and no escapes in its strings. Otherwise adds none, and returns false.
 */
WARN_UNUSED bool queue_json_scan(struct history *history, const char *data, size_t size, u32 line);

#endif
