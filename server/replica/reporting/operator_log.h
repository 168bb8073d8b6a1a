/* operator_log.h - logs what an operator asks about afterwards: the feature level, applied
 * membership changes, dead voters, exceeded quotas and deleted files. Like news.h, it compares the
 * server with its previous look, so all designs log the same. Simulated servers log none of it.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_OPERATOR_LOG_H
#define MAILRAFT_REPLICA_OPERATOR_LOG_H

#include "server/replica/replica.h"

/* Updates server->observed. Cheap enough for every round. */
void operator_log_look(struct server *server, u64 now_ns);

#endif
