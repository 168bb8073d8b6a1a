/* barrier.h - a read without a question: whoever asks wants this server's own machine to have seen
 * all that was done before, and no answer of it.
 *
 * It goes to the leader as every read does. That answers how far it has applied when a quorum has
 * confirmed it (§8), and here the command waits until this server has come as far, by its log or by
 * a snapshot.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_BARRIER_H
#define MAILRAFT_REPLICA_BARRIER_H

#include "server/replica/replica.h"

bool barrier_is(const struct command *command);

/* Appends the reply to a barrier that may pass. Another server gets a read index, if it knows that
 * format (read_index_format.h). */
void barrier_reply(const struct raft *raft, const struct command *barrier,
                   const struct machine_context *context, struct buffer *reply);

/* The leader has answered an own client's. Consumes it. */
void barrier_hold(struct server *server, struct command *command, const u8 *answer, size_t size);

/* Answers those for whom enough is applied, and fails those that have waited too long. */
void barrier_settle(struct server *server);

/* The server stops: fails those that are left. */
void barrier_end(struct server *server);

#endif
