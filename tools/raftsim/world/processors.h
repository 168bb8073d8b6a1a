/* processors.h - work takes time, and there are only so many who do it.
 *
 * Pieces of work wait in one queue for the first of a machine's processors that is free. Who has a
 * processor keeps it as long as he has more to do, as a scheduler leaves threads alone that others
 * are woken beside, but not for longer than a slice: that is why commands gather while threads
 * share processors. A *worker* is a thread that the simulator has no coroutine for: it does one
 * thing after the other, and must be woken when it had nothing to do. */
#ifndef MAILRAFT_TEST_SIM_PROCESSORS_H
#define MAILRAFT_TEST_SIM_PROCESSORS_H

#include "tools/raftsim/world/world.h"

/* A thread's time on a processor. */
struct stay {
    u64 began_ns;
    u64 ended_ns; /* of its last piece of work: who goes on in the same instant stays */
};

struct work {
    struct work *next;
    struct stay *stay;
    struct processors *on;
    u64 duration_ns;
    void (*done)(void *object, u64 argument);
    void *object;
    u64 argument;
};

struct work_list {
    struct work *first;
    struct work *last;
};

struct processors {
    struct world *world;
    u32 count;
    u32 busy;
    u64 worked_ns; /* by all of them so far, what has been begun included */
    struct work_list waiting;
};

struct worker {
    struct processors *on;
    u64 wake_ns;      /* how long it takes to wake it, */
    u64 wake_work_ns; /* and the work of that */
    struct stay stay;
    bool busy;
    struct work_list waiting; /* the first is being done */
};

void processors_init(struct processors *processors, struct world *world, u32 count);
/* Nothing of it is done any more. To be called while the world's events are still there. */
void processors_deinit(struct processors *processors);

/* The thread of this stay works so long; then done(object, argument) is called. */
void processors_work(struct processors *processors, struct stay *stay, u64 duration_ns,
                     void (*done)(void *object, u64 argument), void *object, u64 argument);
/* The coroutine that runs does so itself: time passes. */
void processors_work_here(struct processors *processors, struct stay *stay, u64 duration_ns);

/* As processors_work, behind what the worker was given before. */
void worker_do(struct worker *worker, u64 duration_ns, void (*done)(void *object, u64 argument),
               void *object, u64 argument);
void worker_deinit(struct worker *worker);

#endif
