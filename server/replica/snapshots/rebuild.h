/* rebuild.h - recreates a running server's state from its own snapshot and log.
 *
 * A first pass only reads and verifies the files. The state is freed after that, so there are never
 * two copies in memory, and corrupt files do not cost the only one. Raft's state does not change.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_REBUILD_H
#define MAILRAFT_REPLICA_REBUILD_H

#include "server/replica/replica.h"

/* At the end of each pile: reloads the state if corruption.h asks for it, which blocks. `lead` is
 * NULL unless the server leads. Returns false if the server has no state any more and must stop. */
WARN_UNUSED bool rebuild_work(struct server *server, const struct leader_pending *lead);

#endif
