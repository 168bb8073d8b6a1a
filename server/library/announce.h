/* announce.h - a server that has moved records its new addresses in the replicated configuration,
 * as `raftctl member move` would, so that redirects and tools follow it.
 *
 * It does so once after a start: with MAILRAFT_AUTO, or if its own `server` line has changed
 * since it was last recorded. Otherwise a difference was made by an operator, and stays.
 *
 * Thread: one of its own, until the addresses are recorded. */
#ifndef MAILRAFT_LIBRARY_ANNOUNCE_H
#define MAILRAFT_LIBRARY_ANNOUNCE_H

#include "server/library/inside.h"

/* Call before the server thread starts. Errors: ERROR_SYSTEM. */
WARN_UNUSED enum error_code announce_start(struct mailraft *server, struct error *error);

/* Call after the server has failed its pending commands. Blocks briefly. */
void announce_stop(struct mailraft *server);

#endif
