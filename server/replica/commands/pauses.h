/* pauses.h - the periods that do not count against clients' timeouts.
 *
 * A timeout is meant for a cluster that makes no progress. While a long command or a backlog
 * executes here or on a peer, or large messages arrive, other commands are only late.
 *
 * Thread: the one that runs the server's rules. */
#ifndef MAILRAFT_REPLICA_PAUSES_H
#define MAILRAFT_REPLICA_PAUSES_H

#include "common/types.h"

/* No timeout is extended by more, and no command gets keep-alives for longer. */
#define PAUSE_NS_MAX (60 * NS_PER_S)

enum { PAUSES_KEPT = 32 };

/* All zeros: there was none. */
struct pauses {
    u32 count;
    struct pause {
        u64 begin_ns;
        u64 end_ns;
    } items[PAUSES_KEPT]; /* disjoint, oldest first */
};

/* Adds the period that ends now. Returns how much of it was not paused already. */
u64 pauses_add(struct pauses *pauses, u64 duration_ns, u64 now_ns);

/* The paused time after `since_ns`, up to PAUSE_NS_MAX. `pauses` may be NULL. */
u64 pauses_since(const struct pauses *pauses, u64 since_ns);

#endif
