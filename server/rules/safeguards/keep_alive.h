/* keep_alive.h - what a server sends while its state machine executes one long command.
 *
 * The leader sends heartbeats, which carry the commit index, so followers apply a long entry
 * concurrently with it. A follower sends replies that acknowledge nothing, so that a leader that
 * finishes first keeps its quorum. Neither has a round or a lease: they confirm no read and extend
 * no lease. Both say for how long the sender has been busy, which pauses clients' timeouts.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_KEEP_ALIVE_H
#define MAILRAFT_RULES_KEEP_ALIVE_H

#include "server/rules/outbox.h"
#include "server/rules/replication.h"

/* Stages this server's keep-alives, which may leave at once. `leadership` is NULL unless it leads.
 */
void keep_alive_stage(struct raft *raft, struct leadership *leadership, u64 busy_ns,
                      struct outbox *outbox);

/* The leader has received a follower's keep-alive. */
void keep_alive_take(struct progress *progress, u64 now_ns);

/* Passes a follower's keep-alive on to each other follower, with its next AppendEntries only. They
 * know nothing of the long read, but their clients may need the sender for a quorum. */
void keep_alive_relay(struct leadership *leadership, const struct progress *sender, u64 busy_ns);

/* The next AppendEntries tells each follower for how long the leader has worked on a backlog. That
 * is no progress for the commands of a follower that the leader does not hear. */
void keep_alive_report_backlog(const struct raft *raft, struct leadership *leadership, u64 busy_ns,
                               u64 now_ns);

/* For how long the sender has been busy; 0 unless this is a keep-alive of the current term. */
u64 keep_alive_busy_ns(const struct raft *raft, const struct message *message);

#endif
