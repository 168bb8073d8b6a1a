/* again.h - the same runs once more, in another process: what comes of them must be the same.
 *
 * Within one process servers share more than they ever will in production: the clock's second, the
 * environment, where things lie in memory, what is static in a shared object. A machine that looks
 * at such things may answer alike on all of them, and otherwise tomorrow.
 *
 * Thread: main. */
#ifndef MAILRAFT_TEST_SIM_AGAIN_H
#define MAILRAFT_TEST_SIM_AGAIN_H

#include <stdio.h>

#include "common/types.h"

/* A run has held. `what`: the command line that repeats it. */
void again_note(const char *what, u64 digest);

/* For the second process: prints what was noted. */
void again_print(FILE *to);

/* Runs this program with these arguments and --once, and compares what it prints with what was
 * noted here. Says what differs, and returns whether nothing does. Blocks. */
bool again_run(char *const *arguments, int count, FILE *to);

#endif
