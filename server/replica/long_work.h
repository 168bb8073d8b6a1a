/* long_work.h - keeps a server alive while its state machine executes a long entry or read.
 *
 * The state machine reports progress from inside the command (machine.h). Each heartbeat interval,
 * that thread then sends keep-alives (rules/safeguards/keep_alive.h), resets the watchdog and
 * pauses clients' timeouts. A thread that is stuck reports nothing, and so falls silent.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_LONG_WORK_H
#define MAILRAFT_REPLICA_LONG_WORK_H

#include "server/replica/replica.h"

/* These enclose a batch of entries or reads. `lead` is NULL unless the server leads. */
void long_work_begin(struct server *server, struct leader_pending *lead);
void long_work_end(struct server *server);

/* Follows each batch. `remains`: it has left commands that only await their execution. Many short
 * commands then pause clients' timeouts as a long one does, here and at the leader's followers. */
void long_work_note_backlog(struct server *server, struct leader_pending *lead, bool remains);

/* Whether long work ended less than an election timeout ago, so that messages from the leader may
 * still be unread. */
bool long_work_is_recent(const struct server *server, u64 now_ns);

/* Excludes the period that ends now from clients' timeouts. */
void long_work_pause_clients(struct server *server, u64 duration_ns, u64 now_ns);

#endif
