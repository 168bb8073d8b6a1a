/* clock_rate.h - how fast a follower's clock goes beside its leader's.
 *
 * Leases and keys that end by themselves are promised for clocks that go nearly alike (ticks.h). A
 * new entry has the leader's time, and comes a little later: how much later differs, but never less
 * than the quickest way. So of the entries of some seconds the quickest one counts, and it is
 * compared with the quickest one of before.
 *
 * One comparison proves nothing: a quiet window holds a single entry, which may be late, and a
 * route or the log's time can change in a step. Only a wrong clock drifts alike in every interval,
 * so the reported rate changes only as far as all recent intervals demand.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_CLOCK_RATE_H
#define MAILRAFT_RULES_CLOCK_RATE_H

#include "common/types.h"

/* So long the quickest entry is looked for. */
#define CLOCK_RATE_WINDOW_NS (4 * NS_PER_S)

enum { CLOCK_RATE_INTERVALS = 4 };

/* When an entry came, and how much later that was by two clocks that have nothing in common. */
struct clock_sight {
    u64 own_ns; /* 0: there was none */
    i64 later_ns;
};

/* All zeros: nothing was compared yet. */
struct clock_rate {
    u64 term;                             /* of the leader whose clock it is */
    u64 began_ns;                         /* the window that goes on */
    struct clock_sight quickest;          /* in it, */
    struct clock_sight before;            /* and in the last one */
    u64 intervals;                        /* measured in this term */
    u64 recent_ppm[CLOCK_RATE_INTERVALS]; /* their rates, as a ring */
    u64 rate_ppm; /* 1000000: as fast as the leader's; more: faster; 0: not known */
};

/* An entry that the leader of `term` has just appended, at `leader_ns` of its clock, was there at
 * `own_ns` of the own one. */
void clock_rate_note(struct clock_rate *rate, u64 term, u64 leader_ns, u64 own_ns);

#endif
