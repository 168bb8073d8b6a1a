/* watch.h - clients that want to miss no change (RAFT.WATCH): places in the machine's history.
 *
 * Who watches has no queue: it is told what stands behind its place, as its socket takes it. So a
 * thousand watchers cost the writers nothing but the port's time, of which they get no more than a
 * part while others want something. One whose place the history has forgotten is told so, with the
 * oldest revision that can still be had, and watches no more.
 *
 * What a client is told is a push, an array for RESP2, that begins with "raft.watch" and a word:
 *   state    then key, value and revision of each key: a piece of what is there at the beginning.
 *            The value of a collection is [type].
 *   now      then a revision: from here on the client knows the state as it was then
 *   changes  then a revision, and all that it has changed: [set, key, value], [del, key],
 *            [expired, key], [flushall], and [modified, key, type] for a collection
 *   progress then a revision: all changes through it were sent (only with PROGRESS)
 * Between the first piece and `now` a key may come more than once, also in changes: the last
 * counts. The end is an error, COMPACTED or another, as such for RESP2, and in a push for RESP3.
 *
 * Each piece of the state is a read like any other, RAFT.SCAN: linearizable, and bounded. While one
 * is under way no changes are told, so that none is older than what was told before it.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_WATCH_H
#define MAILRAFT_CLIENTS_WATCH_H

#include "server/kv/kv_history.h"

struct connection;

enum watch_list {
    WATCH_READY,   /* may have something to hear */
    WATCH_IDLE,    /* has heard everything */
    WATCH_BLOCKED, /* has not read what it was told */
    WATCH_LISTS
};

struct watch {
    struct connection *connection;
    struct watch *next; /* in its list */
    struct watch *previous;
    enum watch_list list;
    struct kv_mark mark;
    u64 revision;       /* changes through this one were told, or are not wanted */
    bool state_wanted;  /* the next piece of the state is to be asked for */
    bool state_asked;   /* and has not come yet */
    u64 state_cursor;   /* where it goes on */
    u64 state_revision; /* through this one changes belong to the beginning; 0: it is over */
    bool progress;      /* the client asked for progress notifications */
    u8 database;        /* selected when the watch began */
    u32 prefix_size;
    u8 prefix[];
};

struct watches {
    struct watch *first[WATCH_LISTS];
    struct watch *last[WATCH_LISTS];
    u32 count;
    u64 through;           /* of the history, when it was last looked at */
    bool awaits;           /* the history wakes the port when there is more */
    u64 look_ns;           /* when the blocked ones are looked at again */
    u64 slice_ns;          /* when the current slice began; 0: none */
    u64 progress_ns;       /* when progress notifications are due; 0: none are wanted */
    u64 rest_ns;           /* until then others go first */
    struct buffer changes; /* scratch: those of one revision */
};

#endif
