/* readmit_reply.h - delays the reply to a readmission until the member votes again.
 *
 * The next step of an operator is often to stop another server. So if the member is connected and
 * has caught up, the reply waits for the last step (rules/identity/readmission.h), for a bounded
 * time. Otherwise it is sent when the first entry is applied, as for any membership change.
 *
 * Thread: the one that runs the server's rules. */
#ifndef MAILRAFT_REPLICA_COMMANDS_READMIT_REPLY_H
#define MAILRAFT_REPLICA_COMMANDS_READMIT_REPLY_H

#include "server/replica/commands/pending.h"

struct server;

/* Replies to lead->readmission, if there is one and it need not wait any longer. */
void readmit_reply_check(struct server *server, struct leader_pending *lead, u64 now_ns);

/* Replies at once, because the leadership ends. */
void readmit_reply_end(struct server *server, struct leader_pending *lead);

#endif
