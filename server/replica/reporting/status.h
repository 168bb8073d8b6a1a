/* status.h - what a server knows of itself, as plain data (status/status.h): for INFO, raftctl and
 * whoever asks while the server has stalled.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_ADMIN_STATUS_H
#define MAILRAFT_ADMIN_STATUS_H

#include "server/replica/replica.h"
#include "server/status/status.h"

/* Fills all of it, but for what only others know: that the server has stalled. `lead` is NULL in
 * other states than the leader's. */
void server_take_status(struct server *server, const struct leader_pending *lead,
                        struct server_status *status);

/* The end of a pile: leaves a copy of that in the liveness, if one is due. */
void server_note_status(struct server *server, const struct leader_pending *lead);

#endif
