/* exec_submission.h - submits a connection's transaction, and repeats one that the store could not
 * judge (KV_WATCH_UNSURE).
 *
 * From FEATURE_DUE_KEYS on, a transaction that only reads is ordered like any other read.
 *
 * An unsure transaction was not executed. After a barrier this server has applied every removal
 * that made the store unsure, and knows whether the watched keys were written
 * (push/watched_keys.h). The client gets that error only if this server cannot tell either.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_EXEC_SUBMISSION_H
#define MAILRAFT_CLIENTS_EXEC_SUBMISSION_H

#include "server/clients/commands/commands.h"

/* Whether order and flow control allow the connection's EXEC now (checks.h). Chooses its path. */
bool exec_may_submit(struct clients *clients, struct connection *connection);
/* May take over `watched` and the transaction's commands, and leave them empty. */
void exec_submit(struct call *call, struct buffer *watched);

#endif
