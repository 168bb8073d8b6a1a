/* repair.h - what a server does about a diverged state (rules/safeguards/divergence.h): it logs and
 * stores the verdict, and replaces the state when an operator orders that.
 *
 * A repair takes a snapshot, keeps a copy of it, and then asks the leader for the leader's. Term
 * and vote are untouched. A restart cancels the repair but keeps the verdict.
 *
 * Before a disputed snapshot replaces the state, the server stores that it is a copy. If it is in
 * dispute itself, its state may be the only correct one, so it first tries to keep that too.
 * A forced repair stores the mark as well, and lifts it only after it has installed a snapshot from
 * the term of the order. A repair that fails therefore creates no witness.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_REPAIR_H
#define MAILRAFT_REPLICA_REPAIR_H

#include "server/replica/replica.h"

/* At start: restores the stored verdict. Errors: those of the vfs. */
WARN_UNUSED enum error_code repair_load(struct server *server, struct error *error);

/* Begins a repair, unless one is running. With `force` it accepts a dispute, and decides it in
 * favour of this server's leader. Returns NULL, or why that is not possible. */
const char *repair_begin(struct server *server, bool force);

/* At the end of each pile. Blocks on the disk when the verdict has changed. */
void repair_work(struct server *server);

#endif
