/* batch.h - how many entries are applied, or reads answered, before the loop handles mail again.
 *
 * A long row of commands is executed in batches, so that it never silences a server. Each batch of
 * entries can cost a sync, so it must not be needlessly short either. A batch ends when:
 *
 * - its records and replies reach the limit, which bounds memory;
 * - its work reaches the limit, and it has taken as long as that much work should; or
 * - it has taken WORK_BATCH_NS_MAX.
 *
 * Work is those bytes plus the state machine's estimate (machine.h). An estimate can be far too
 * high: a cached script is charged for compiling, so that all servers agree on its cost. So the
 * estimate decides when the clock is read, and the clock decides whether the batch ends. A batch of
 * reads ends as soon as its work reaches the limit. The first command is always executed, and a
 * batch can be too large by one.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_BATCH_H
#define MAILRAFT_REPLICA_BATCH_H

#include "common/clock.h"

enum {
    WORK_BATCH_LOOK_BYTES = 64 * 1024, /* work between two looks at the clock, */
    WORK_BATCH_LOOK_COUNT = 64,        /* or commands */
    WORK_BATCH_NS_PER_BYTE = 1         /* what a byte of work takes for plain commands */
};

/* A batch that has taken so long is over. A fifth of a heartbeat, and as long as a sync. */
#define WORK_BATCH_NS_MAX (10 * NS_PER_MS)

/* What some commands have cost. */
struct work_cost {
    u64 bytes;    /* of their records and replies; for reads, the estimate too */
    u64 estimate; /* of the state machine, in bytes touched */
};

struct work_batch {
    u64 limit;
    u64 bytes;    /* of records and replies so far */
    u64 work;     /* those, and the estimates */
    u64 looked;   /* work when the clock was last read */
    u32 unlooked; /* commands since then */
    bool late;    /* the clock has ended the batch */
    u64 began_ns;
};

static inline void work_batch_begin(struct work_batch *batch, u64 limit)
{
    *batch = (struct work_batch){.limit = limit, .began_ns = clock_monotonic_ns()};
}

static inline bool work_batch_is_over(const struct work_batch *batch)
{
    return batch->late || batch->bytes >= batch->limit;
}

/* The work that may be done before the next look, if it is done in one go. */
static inline u64 work_batch_at_once(const struct work_batch *batch)
{
    u64 used = batch->work < batch->limit ? batch->work : batch->bytes;
    return u64_min(batch->limit - used, WORK_BATCH_LOOK_BYTES);
}

/* A clock that has not advanced cannot correct an estimate. That is so with a coarse clock source,
 * and in the simulator, whose batches therefore end by their work. */
static inline bool work_batch_is_late(const struct work_batch *batch, u64 took_ns)
{
    return took_ns >= WORK_BATCH_NS_MAX ||
           (batch->work >= batch->limit &&
            (took_ns == 0 || took_ns / WORK_BATCH_NS_PER_BYTE >= batch->limit));
}

/* So many commands have been executed. */
static inline void work_batch_add_row(struct work_batch *batch, struct work_cost cost, u32 count)
{
    batch->bytes += cost.bytes;
    batch->work += cost.bytes + cost.estimate;
    batch->unlooked += count;
    if (batch->work < batch->limit && batch->work - batch->looked < WORK_BATCH_LOOK_BYTES &&
        batch->unlooked < WORK_BATCH_LOOK_COUNT)
        return;
    batch->looked = batch->work;
    batch->unlooked = 0;
    batch->late = work_batch_is_late(batch, clock_monotonic_ns() - batch->began_ns);
}

/* A command has been executed. */
static inline void work_batch_add(struct work_batch *batch, struct work_cost cost)
{
    work_batch_add_row(batch, cost, 1);
}

#endif
