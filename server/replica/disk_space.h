/* disk_space.h - keeps the next snapshot's space free (storage/budget.h).
 *
 * The server reports the largest state that its disk can carry, from which the leader derives the
 * replicated quota. As the log nears the reserve, snapshots are taken early and trailing entries
 * are dropped. At the reserve, writes wait for that snapshot, or are rationed if it fails
 * (rules/safeguards/reserve.h).
 *
 * There is one exception: the log borrows a segment from the reserve if waiting is futile and the
 * cluster has needed that segment for two seconds.
 *
 * A follower that a quorum has left behind does not borrow. The leader sends it a snapshot as soon
 * as the state fits its disk.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_DISK_SPACE_H
#define MAILRAFT_REPLICA_DISK_SPACE_H

#include "server/replica/replica.h"

/* Called at the end of each pile, before snapshots are started or removed. */
void server_manage_disk_space(struct server *server);

/* Requests a measurement as soon as no file is being written or removed. */
void server_disk_outdate(struct server *server);
bool server_disk_is_outdated(const struct server *server);

/* Whether a repair has space for a copy of the newest snapshot and for the leader's. */
bool server_disk_fits_repair(const struct server *server);

/* Whether the quota would still cover the data if a copy of the newest snapshot stayed on the disk.
 */
bool server_disk_spares_copy(const struct server *server);

#endif
