/* link_watch.h - when a writer gives up a connection whose packets are being lost.
 *
 * TCP doubles its pause after each lost retransmission, so a connection stays dead long after its
 * link has healed. Dialling again is faster, but discards a frame that is partly sent. If the new
 * connection comes at once, a short partition may just have ended. If that happens twice, the link
 * is lossy rather than down, and large frames might never complete: the writer then waits for TCP
 * until the link has been clean for a while.
 *
 * Thread: the peer's writer. Never blocks. */
#ifndef MAILRAFT_PEERS_LINK_WATCH_H
#define MAILRAFT_PEERS_LINK_WATCH_H

#include "common/clock.h"

#define LINK_WATCH_INTERVAL_NS (100 * NS_PER_MS)

/* All zeros at first. */
struct link_watch {
    u64 gave_up_ns; /* 0: the last connection ended for another reason */
    u64 suspect_until_ns;
    u64 lossy_until_ns;
};

/* Call this every LINK_WATCH_INTERVAL_NS. A silence shorter than `patience_ns` ends no connection
 * early. */
bool link_watch_gives_up(struct link_watch *watch, int socket, u64 patience_ns, u64 now_ns);

void link_watch_connected(struct link_watch *watch, int socket, u64 now_ns);

#endif
