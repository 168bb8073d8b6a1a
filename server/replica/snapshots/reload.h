/* reload.h - installs a snapshot without holding two copies of the state.
 *
 * A snapshot is normally loaded while it arrives, next to the state that it replaces. When memory
 * is short it is only verified and stored. The server thread then frees the old state and loads the
 * file, as it would at a restart. It handles no mail meanwhile, so it neither reads nor campaigns.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_RELOAD_H
#define MAILRAFT_REPLICA_RELOAD_H

#include "server/replica/replica.h"

/* Whether a snapshot file of this size might not fit in memory next to the current state. */
bool reload_is_needed(const struct server *server, u64 snapshot_bytes);

/* Frees the server's state and loads the stored snapshot into `empty`. If the file cannot be
 * opened, returns false with the state intact. A later error also sets server->failure. Blocks. */
WARN_UNUSED bool reload_state(struct server *server, struct entry_id last, struct machine *empty);

#endif
