/* answers.h - answers to commands, through their sinks, which are flushed at the end of the pile.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_ANSWERS_H
#define MAILRAFT_REPLICA_ANSWERS_H

#include "server/replica/replica.h"

/* Call it before a reply that reflects this entry can leave. Direct messages then follow the entry
 * (clients/push/message_order.h). */
static inline void server_acknowledge(struct server *server, u64 index)
{
    _Atomic u64 *acknowledged = &server->liveness.acknowledged;
    if (index > atomic_load_explicit(acknowledged, memory_order_relaxed))
        atomic_store_explicit(acknowledged, index, memory_order_release);
}

/* Answers through the command's sink, which is flushed at the end of the pile. */
void server_answer(struct server *server, struct command *command, const u8 *answer, size_t size);
/* The same for a read whose sink has `answer_large`. The reply is server->answer, with the loans.
 */
void server_answer_large(struct server *server, struct command *read, bool may_take,
                         const struct loans *loans);
/* For a barrier or a write `by_own_log`. The sink gets the reply and its log index at once, so it
 * knows a write's revision before the history shows it. */
void server_answer_applied(struct server *server, struct command *command, u64 index,
                           const u8 *answer, size_t size);
void server_fail(struct server *server, struct command *command, enum command_failure failure);
/* If the leader's reply is a failure and the sink takes failures, delivers it and returns true. */
bool server_relay_failure(struct server *server, struct command *command, const u8 *reply,
                          size_t size);
void server_fail_order(struct server *server, struct command *command, enum transfer_result result,
                       server_id about);
void server_tell_status(struct server *server, struct command *command,
                        const struct server_status *status);
/* Sends the client to the leader, which is known. */
void server_redirect(struct server *server, struct command *command);

/* Takes the next of a client's commands off the list; NULL: there is none. Reads and writes are
 * failed instead while this server's state has diverged.
 * Local reads are queued (local_reads.h). */
struct command *server_next_command(struct server *server, struct command_list *commands);
/* Returns a local read to the client port unexecuted. */
void server_decline(struct server *server, struct command *local_read);

/* Sends out the answers gathered so far; part of every flush, and the last thing at the end. */
void server_flush_answers(struct server *server);

#endif
