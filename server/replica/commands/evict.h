/* evict.h - when the leader lets its state machine log an eviction, and how followers' hits reach
 * it.
 *
 * The state machine decides what to evict (server/kv/eviction/kv_eviction.h). Its entry is a
 * command without a client or a session, which the log rations like a delete.
 *
 * Thread: the server's. Never blocks. */
#ifndef MAILRAFT_REPLICA_EVICT_H
#define MAILRAFT_REPLICA_EVICT_H

#include "server/replica/commands/pending.h"

struct server;

/* Call this after a write was appended. Returns whether evict_append is due. */
bool evict_note_write(const struct raft *raft, struct leader_pending *lead);

/* Appends the eviction entries that the state machine wants, if the log takes writes now. Returns
 * the last one's index, or 0. Call it in every round. */
u64 evict_append(struct server *server, struct leader_pending *lead);

/* Before a message is handled: prepares this server's hits for its reply to an AppendEntries, and
 * passes those in a reply to the state machine. */
void evict_exchange_hits(struct server *server, const struct message *message);

#endif
