/* crowd.c - see crowd.h. */
#include "server/clients/crowd.h"

#include <sched.h>

/* On Linux, process 0 means the calling thread alone. Its nice value is kept. */
static bool change_policy(int from, int to)
{
    const struct sched_param no_priority = {0};
    return sched_getscheduler(0) == from && sched_setscheduler(0, to, &no_priority) == 0;
}

void crowd_look(struct crowd *crowd, u64 now_ns)
{
    u64 passed_ns = now_ns - crowd->window_ns;
    if (passed_ns < CROWD_WINDOW_NS)
        return;
    bool was_silent = passed_ns >= 2 * CROWD_WINDOW_NS; /* for a whole window, at least */
    bool present = !was_silent && crowd->connections >= CROWD_CONNECTIONS_MIN;
    if (present && !crowd->present) {
        crowd->batching = change_policy(SCHED_OTHER, SCHED_BATCH);
    } else if (!present && crowd->batching) {
        (void)change_policy(SCHED_BATCH, SCHED_OTHER);
        crowd->batching = false;
    }
    crowd->present = present;
    crowd->window_ns = now_ns;
    crowd->connections = 0;
}
