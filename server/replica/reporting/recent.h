/* recent.h - what has slowed a server down just now, for its status and for `raftctl why`.
 *
 * The histograms cover the server's whole life, which hides a disk that turned slow a moment ago.
 * So their totals are copied twice a second, and the status shows the growth since the older of two
 * copies. Thread: the server's. */
#ifndef MAILRAFT_REPLICA_RECENT_H
#define MAILRAFT_REPLICA_RECENT_H

#include "server/rules/raft.h"

#define RECENT_COPY_NS (500 * NS_PER_MS)

struct recent_totals {
    u64 time_ns;
    u64 syncs;
    u64 sync_ns;
    u64 off_cpu_ns; /* within rounds, neither running nor waiting for the disk */
};

/* All zeros: nothing has happened. */
struct recent {
    struct recent_totals older, newer;
    server_id disconnected; /* the peer whose connection ended last */
    u64 disconnected_ns;
};

#endif
