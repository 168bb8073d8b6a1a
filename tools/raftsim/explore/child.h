/* child.h - runs simulations in child processes.
 *
 * A fork is how the search returns to a state, and it turns a failed assertion in a server into a
 * result. Children report through shared memory. */
#ifndef MAILRAFT_SIM_EXPLORE_CHILD_H
#define MAILRAFT_SIM_EXPLORE_CHILD_H

#include <sys/types.h>

#include "common/types.h"

/* Zeroed memory that later children share. Pages are allocated when they are first used. */
void *child_share(size_t size);
void child_unshare(void *memory, size_t size);

/* The child calls `work` and exits. It is killed if its parent ends, or if it uses a minute of CPU
 * time. Exits with status 71 if no process can be created. */
pid_t child_start(void (*work)(void *context), void *context);

/* Waits for this child, or for any if `*pid` is -1. Returns the signal that ended it, or 0. If the
 * child has exited with an error, such as a lack of memory, this process exits likewise. */
int child_wait(pid_t *pid);

/* Both of these. */
int child_run(void (*work)(void *context), void *context);

#endif
