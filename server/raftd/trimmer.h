/* trimmer.h - returns freed memory to the system while raftd runs.
 *
 * glibc keeps the pages of freed blocks that lie between live ones. When values grow over time, the
 * gaps are too small to be reused, and resident memory would pass the limit from which the quota
 * was derived. */
#ifndef MAILRAFT_SERVER_RAFTD_TRIMMER_H
#define MAILRAFT_SERVER_RAFTD_TRIMMER_H

#include "common/sync.h"
#include "server/include/mailraft.h"

struct trimmer {
    uintptr_t heap_start; /* the heap's end at trimmer_init, when it held next to nothing */
    struct mutex lock;
    struct condition changed;
    bool stopped; /* guarded by lock */
};

void trimmer_init(struct trimmer *trimmer);
void trimmer_deinit(struct trimmer *trimmer);

/* Blocks until trimmer_stop is called, before or meanwhile, from another thread. */
void trimmer_run(struct trimmer *trimmer, struct mailraft *server);
void trimmer_stop(struct trimmer *trimmer);

#endif
