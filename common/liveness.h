/* liveness.h - what the thread that everybody waits for is doing, for those who must not wait for
 * it.
 *
 * The thread (in the dispatch design: whoever holds the server's lock) notes when a round of work
 * begins and ends, and when it begins to wait for the disk; that costs a few stores a round. A
 * watcher on another thread reads that, and says here whether the thread has stalled; whoever would
 * have to wait for the thread can look at that first. Now and then the thread also leaves a copy of
 * its status here: what is known of it while it says nothing.
 *
 * Fields that say when are monotonic, in ns; 0: not so. Thread: any, but where a function says
 * otherwise. */
#ifndef MAILRAFT_COMMON_LIVENESS_H
#define MAILRAFT_COMMON_LIVENESS_H

#include <stdatomic.h>

#include "common/bytes.h"
#include "common/sync.h"

struct liveness {
    _Atomic u64 round_ns;    /* when the round that goes on began */
    _Atomic u64 disk_ns;     /* since when it waits for the disk */
    _Atomic u64 batch_ns;    /* since when the log writer waits for the disk */
    _Atomic u64 load_ns;     /* disk_ns of the latest wait that loaded a snapshot */
    _Atomic u64 slow_ns;     /* setting: waiting longer for the disk is worth a line; 0: never */
    _Atomic u64 patience_ns; /* setting: how long a client waits for an answer from elsewhere */
    _Atomic u64 election_ns_min; /* setting: the range of the election timeout */
    _Atomic u64 election_ns_max;
    _Atomic u64 stalled_ns;   /* the watcher's: since when it has stalled */
    _Atomic u64 stale_ns;     /* from then on the applied state counts as stale; 0: never */
    _Atomic u64 fresh_ns;     /* all that was known to be committed by then is applied */
    _Atomic u64 recovered_ns; /* when `stale_ns` last moved after it had passed; 0: never */
    _Atomic u64 confirmed_ns; /* the applied state has all writes that completed before then */
    _Atomic u64 paused_ns;    /* total time that did not count against clients' timeouts */
    _Atomic u64 acknowledged; /* the highest log index that a reply to a client may reflect */
    _Atomic bool logs_reads;  /* clients may send reads through the log */
    _Atomic bool has_waiters; /* the port's: clients wait for what others write */
    _Atomic bool is_stopping; /* a planned stop has begun: the server should not become leader */
    _Atomic bool on_disk;     /* the watcher's: it is the disk that it waits for */
    _Atomic bool loading;     /* the watcher's: that wait loads a snapshot */
    _Atomic bool watched;     /* somebody looks: copies of the status are wanted */
    struct mutex lock;        /* a leaf */
    struct buffer status;     /* a copy, as bytes. Guarded by lock. */
    u64 status_ns;            /* of when that is. Guarded by lock. */
    bool status_due;          /* the thread's: much has changed since */
};

void liveness_init(struct liveness *liveness);
void liveness_deinit(struct liveness *liveness);

/* Thread: the one whose liveness it is. */
void liveness_begin_round(struct liveness *liveness, u64 began_ns);
void liveness_end_round(struct liveness *liveness);
/* `liveness` may be NULL: nobody cares. */
void liveness_begin_wait(struct liveness *liveness, u64 now_ns);
/* A wait that is expected to be long, because it loads a snapshot. */
void liveness_begin_load(struct liveness *liveness, u64 now_ns);
void liveness_end_wait(struct liveness *liveness);
/* The log writer began a batch at that time; 0: it has finished. `liveness` may be NULL. Thread:
 * the writer's. */
void liveness_note_batch(struct liveness *liveness, u64 began_ns);

/* Whether a copy of the status is wanted, and the last one is older than LIVENESS_STATUS_NS.
 * Thread: the one whose liveness it is. */
bool liveness_wants_status(const struct liveness *liveness, u64 now_ns);
/* It is, however old. Thread: the same. */
void liveness_outdate_status(struct liveness *liveness);
void liveness_put_status(struct liveness *liveness, const void *status, size_t size, u64 now_ns);

/* Since when the thread has stalled, as far as the watcher knows; 0: it has not. `liveness` may be
 * NULL. */
u64 liveness_stalled_ns(const struct liveness *liveness);

/* What is known of a thread that has stalled. */
struct liveness_stall {
    u64 lasts_ms; /* at least 1: less than a millisecond is a stall, too */
    bool on_disk; /* it waits for the disk */
    bool loading; /* that wait loads a snapshot */
    u64 age_ms;   /* of its last status */
};
/* Tells that, and copies its last status to `status`, which has `room` for all of it. Returns the
 * status' size; 0: it has left none. */
size_t liveness_look(struct liveness *liveness, u64 now_ns, struct liveness_stall *stall,
                     void *status, size_t room);

#endif
