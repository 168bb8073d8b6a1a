/* import_tracker.h - learns which keys of a Redis server change, from CLIENT TRACKING BCAST.
 *
 * Redis reports names, without their database, and flushes. It does not report SWAPDB, XSETID or
 * changes to consumer groups, so the tracker also watches the counters of INFO commandstats.
 *
 * It uses RESP3 on a connection of its own. With RESP2 it would have to subscribe, and Redis
 * disconnects a subscriber that falls behind, as during a failover of the cluster. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_TRACKER_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_TRACKER_H

#include "tools/raftctl/migrate/import_source.h"
#include "tools/raftctl/migrate/name_set.h"

/* All zeros: closed. */
struct tracker {
    struct endpoint endpoint;
    u64 patience_ns;
    struct name_set changed; /* the caller takes names out */
    u64 synced_ns;           /* every change before this time has been reported */
    struct answer *info;     /* INFO all, from just after that time */
    u64 group_calls;         /* of the commands that change streams unreported, from that INFO */
    bool is_lost;            /* changes may have been missed, so all keys must be copied again */
};

/* Every change after this call is reported. Errors: ERROR_UNAVAILABLE if the source refuses a
 * command, and as source_connect. Blocks. */
WARN_UNUSED enum error_code tracker_open(struct tracker *tracker, const struct server_url *source,
                                         u64 patience_ns, struct error *error);
void tracker_close(struct tracker *tracker);

/* Collects the changes up to now. Errors: ERROR_UNAVAILABLE, and the tracker is lost. Blocks. */
WARN_UNUSED enum error_code tracker_sync(struct tracker *tracker, struct error *error);

#endif
