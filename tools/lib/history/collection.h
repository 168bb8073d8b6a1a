/* collection.h - checks the history of a queue or a set, without a search.
 *
 * A queue's messages are unique. One is *consumed* once it is received and, if the history has
 * acknowledgements, one was attempted for it. A receive that is `final` and finds nothing ends a
 * drain, unless a later receive returns a message. A message is
 *
 *   lost        if it was confirmed before the end of the drain began, and never consumed. Without
 *               acknowledgements, each receive of unknown outcome excuses one;
 *   unexpected  if it was received, but not sent by then, or refused;
 *   duplicate   if it was received after a confirmed consumption, or consumed twice with a
 *               confirmation;
 *   reordered   if it was confirmed before its sender sent another, whose first receive ended
 *               before its own began. Each earlier receive of unknown outcome excuses one.
 *
 * An element of a set is *known* once its add was confirmed, or a read has returned it. It is
 *
 *   lost        if the last read began after that, and lacks it;
 *   stale       if only earlier such reads lack it;
 *   unexpected  if it was read, but not added by then, or refused;
 *   duplicate   if one read has it twice.
 *
 * Each key is a collection of its own. Thread: one at a time for one history. */
#ifndef MAILRAFT_HISTORY_COLLECTION_H
#define MAILRAFT_HISTORY_COLLECTION_H

#include "common/bytes.h"
#include "tools/lib/history/history.h"

/* The kinds of operations in such a history. */
constexpr enum operation_kind COLLECTION_ADD = OPERATION_APPEND;      /* or send; of `value` */
constexpr enum operation_kind COLLECTION_ACKNOWLEDGE = OPERATION_DEL; /* of `value` */
/* Or receive. For a queue, `out` is the message or NULL; one that is `final` and of unknown outcome
 * may have taken any number. For a set, `out` has the IDs of the elements' texts, 4 bytes each. */
constexpr enum operation_kind COLLECTION_READ = OPERATION_GET;

struct collection_promise {
    bool is_exactly_once; /* a queue has no duplicates */
    bool is_ordered;      /* a queue reorders no message */
    bool is_fresh;        /* a set has no stale element */
};

enum collection_verdict : u8 {
    COLLECTION_KEPT,
    COLLECTION_VIOLATED,
    COLLECTION_UNDECIDED,
    COLLECTION_NOT_UNIQUE /* a message is sent twice */
};

/* Appends the report: the verdict, a line "name: count" for each figure, and an example of each
 * anomaly. For COLLECTION_NOT_UNIQUE it appends "LINE: what is wrong". `memory_max` is in bytes,
 * without the history; 0: no limit. */
enum collection_verdict collection_check(const struct history *history,
                                         struct collection_promise promise, size_t memory_max,
                                         struct buffer *report);

#endif
