/* checkpoint.h - tries something in the simulated worlds of this thread, and then undoes it.
 *
 * A checkpoint copies all memory from sim_alloc and the stacks of all coroutines. Returning to it
 * is several times faster than a fork, which pays a page fault for each page that the child
 * touches. Sanitizers keep state of their own, so their builds do fork.
 *
 * Thread: the only one of its process. */
#ifndef MAILRAFT_SIM_CHECKPOINT_H
#define MAILRAFT_SIM_CHECKPOINT_H

#include "common/types.h"

/* Call once, before any world exists. Memory from earlier calls of sim_alloc must not be freed or
 * resized afterwards. */
void checkpoint_prepare(void);

/* All zeros is an empty one. */
struct checkpoint {
    u8 *bytes; /* for each region its address, its size and its contents */
    size_t size;
    size_t capacity;
    struct fiber_stack *newest_stack;
};

/* Between two steps. Also saves the `size` bytes at `extra`. Replaces what the checkpoint held. */
void checkpoint_take(struct checkpoint *checkpoint, void *extra, size_t size);
void checkpoint_deinit(struct checkpoint *checkpoint);

/* Calls `work` and returns to the checkpoint, which must be the present state. Of what `work`
 * writes, only shared memory is sure to be kept. */
void checkpoint_try(const struct checkpoint *checkpoint, void (*work)(void *context),
                    void *context);

#endif
