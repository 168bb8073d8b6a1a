/* logged_reads.h - reads that go through the log (clients/connection/ordering.h), from
 * FEATURE_REFUSALS on.
 *
 * A logged read is a COMMAND_WRITE that changes nothing. It has a sequence number, is forwarded and
 * resent as a write is, and takes effect at its first entry. Nothing stores its reply: the leader
 * and the origin server compute it when they apply that entry, and all other servers skip it.
 *
 * Thread: the server's. Never blocks. */
#ifndef MAILRAFT_REPLICA_LOGGED_READS_H
#define MAILRAFT_REPLICA_LOGGED_READS_H

#include "server/replica/replica.h"

/* Whether this server's clients should log reads now. Reads must keep working on a full disk, so
 * logging stops when growing writes do. The reads that are in flight by then are admitted as
 * deletes are. Connection order never depends on this result, so it may be out of date. */
bool logged_reads_are_allowed(const struct server *server);

/* Whether the leader should leave this reply to the origin server's own state machine. A logged
 * read cannot wait for room in the send queue, as other forwarded reads do (way_back.h). */
bool logged_read_is_left_to_origin(const struct server *server, const struct command *command,
                                   size_t reply_size);

#endif
