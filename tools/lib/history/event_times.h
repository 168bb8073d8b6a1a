/* event_times.h - orders the events of a Jepsen history by :time, if the file is not in that order.
 *
 * The joined logs of several clients are not. Refusing them is no solution, because :time also
 * falls by some milliseconds in the files of Jepsen's earlier releases.
 *
 * Events are numbered from 1, in the order of the file. Thread: one at a time. */
#ifndef MAILRAFT_HISTORY_EVENT_TIMES_H
#define MAILRAFT_HISTORY_EVENT_TIMES_H

#include "tools/lib/history/edn.h"
#include "tools/lib/history/history.h"

struct event_times {
    struct buffer values; /* a long double for each event */
    long double latest;   /* of the last event that has a time */
    u32 fall_line;        /* the first at which the time falls; 0: none */
    u32 untimed_line;     /* the first without a time; 0: none */
};

void event_times_init(struct event_times *times);
void event_times_deinit(struct event_times *times);

/* Adds the event that the parser has just read. `time` is its :time, or NULL. Returns whether that
 * is a number or an RFC 3339 date. */
bool event_times_add(struct event_times *times, const struct edn_parser *parser,
                     const struct edn_node *time);

/* Whether the last event has a lower time than this earlier one. Both must have a time. */
bool event_times_fell_since(const struct event_times *times, u32 event);

/* If the time has fallen, replaces the numbers of events in each operation's t0 and t1 by their
 * places in time. Errors: ERROR_FORMAT, if an event then lacks a time. */
WARN_UNUSED enum error_code event_times_apply(const struct event_times *times,
                                              struct history *history, const char *name,
                                              struct error *error);

#endif
