/* disk_space.h - keeps a server within its disk budget (storage/budget.h).
 *
 * The server reports the largest state that its disk can carry, from which the leader derives the
 * replicated quota. As the log approaches its limit, snapshots are taken early and trailing entries
 * are dropped. At the limit, writes wait for that snapshot.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_DISK_SPACE_H
#define MAILRAFT_REPLICA_DISK_SPACE_H

#include "server/replica/replica.h"

/* Called at the end of each pile, before snapshots are started or removed. */
void server_manage_disk_space(struct server *server);

#endif
