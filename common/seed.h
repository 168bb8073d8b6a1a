/* seed.h - unpredictable values on which a server's behaviour depends: hash seeds and salts.
 *
 * SEAM. Production links common/seed.c, which asks the operating system. The simulator derives them
 * from the seed of its run.
 *
 * Thread: any. */
#ifndef MAILRAFT_COMMON_SEED_H
#define MAILRAFT_COMMON_SEED_H

#include "common/types.h"

u64 seed_draw(void);

#endif
