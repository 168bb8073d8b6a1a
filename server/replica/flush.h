/* flush.h - contract 4, "a message waits only for what it promises": the end of every pile.
 *
 * Thread: the one that runs the server's rules. */
#ifndef MAILRAFT_REPLICA_FLUSH_H
#define MAILRAFT_REPLICA_FLUSH_H

#include "server/replica/replica.h"

/* The end of every pile, in every state. The order is: (1) early messages,
 * if the term is on disk; (2) commit what a quorum holds, apply, answer; (3) metadata if
 * it changed, then new entries as one batch with one sync; (4) all other messages; (5) as (2).
 * With the log writer, (3) only starts the batch, and it and (4) come before (2).
 * `lead` is NULL in other states. Returns false when the disk failed: server->failure says why,
 * and the loop returns DISK_FAILED. Blocks. */
WARN_UNUSED bool server_flush(struct server *server, struct leader_pending *lead);

/* The last part of server_flush, which the step design shares: advances snapshots and repairs, and
 * publishes events and the status. */
void server_maintain(struct server *server, const struct leader_pending *lead);

#endif
