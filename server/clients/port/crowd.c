/* crowd.c - see crowd.h. */
#include "server/clients/port/crowd.h"

#include "common/sockets.h"

void crowd_look(struct crowd *crowd, u64 now_ns)
{
    u64 passed_ns = now_ns - crowd->window_ns;
    if (passed_ns < CROWD_WINDOW_NS)
        return;
    bool was_silent = passed_ns >= 2 * CROWD_WINDOW_NS; /* for a whole window, at least */
    bool present = !was_silent && crowd->connections >= CROWD_CONNECTIONS_MIN;
    if (present && !crowd->present) {
        crowd->batching = poller_set_batching(true);
    } else if (!present && crowd->batching) {
        (void)poller_set_batching(false);
        crowd->batching = false;
    }
    crowd->present = present;
    crowd->window_ns = now_ns;
    crowd->connections = 0;
}
