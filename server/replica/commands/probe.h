/* probe.h - replies to a blocking pop's probe from the applied state, if that shows an element.
 *
 * A probe is a read that counts the keys from which a client could pop. A count above zero is only
 * a hint, because the pop that follows goes through the log and may still find nothing. So it needs
 * no round trip. A count of zero makes the client wait, and must be linearizable.
 *
 * A server that does not hear a leader gives no hint: the pop would wait through the failover, and
 * could then take a job for a worker that has gone. The same applies while the leader holds
 * commands (overdue.h).
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_PROBE_H
#define MAILRAFT_REPLICA_PROBE_H

#include "server/replica/replica.h"

/* Returns whether it has replied to the command, which is consumed then. `leadership` is NULL at a
 * follower. */
bool probe_reply_early(struct server *server, const struct leadership *leadership,
                       struct command *probe);

#endif
