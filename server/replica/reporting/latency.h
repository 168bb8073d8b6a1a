/* latency.h - how long it takes from a command's coming to the commit, to a read's confirmation,
 * and to apply what is committed.
 *
 * By samples, so that no command costs anything: one entry at a time is followed, from the round in
 * which it was appended until it is committed, and one confirming round of reads; and of the times
 * in which something is applied, one in sixteen is measured.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_LATENCY_H
#define MAILRAFT_REPLICA_LATENCY_H

#include "common/histogram.h"
#include "server/rules/replication.h"

/* An entry, or a round, and when something was so of it. */
struct latency_mark {
    u64 number; /* 0: none is followed */
    u64 time_ns;
};

/* All zeros: nothing was measured. */
struct latency {
    struct latency_mark write;
    struct latency_mark read;
    u64 last_index; /* the last entry, */
    u64 last_round; /* and the last round of reads, when it was last looked */
    u64 applied;    /* so often something was applied */
    struct histogram writes;
    struct histogram reads;
    struct histogram applying;
};

/* The end of a pile: looks whether what is followed is done, and what to follow next.
 * `leadership` is NULL where it does not lead; the round of this pile began at `began_ns`. */
void latency_look(struct latency *latency, const struct raft *raft,
                  const struct leadership *leadership, u64 began_ns);

/* A batch of entries was applied. */
void latency_note_apply(struct latency *latency, u64 took_ns);

/* Forgets what was measured. */
void latency_reset(struct latency *latency);

#endif
