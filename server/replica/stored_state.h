/* stored_state.h - a state machine that keeps its state on disk (mailraft_machine.h).
 *
 * The state is stored with a position: its cluster, its data directory and its last entry. A start
 * reopens the state if the position is of this directory and not before the newest snapshot.
 * Otherwise it rebuilds the state as for any machine, and the first sync replaces the stored one.
 *
 * A reopened state is usually *ahead*: it includes entries that the server does not yet know to be
 * committed, or does not even hold. The server still applies those entries, but only to its
 * sessions. Until it reaches the position it serves no read, takes no snapshot, reports no digest
 * and calls no sync. If the log has another entry there, the server stops.
 *
 * A state that may be the last copy of other data is never replaced without the operator's order.
 *
 * A batch ends on the thread that began it: with a sync, or, if the server has failed, by freeing
 * the state.
 *
 * Thread: the one that runs the server's rules, or that starts it. */
#ifndef MAILRAFT_REPLICA_STORED_STATE_H
#define MAILRAFT_REPLICA_STORED_STATE_H

#include "server/replica/replica.h"

/* ---- at a start, in this order ---- */

/* Reopens the state, once the directory is locked. Errors: ERROR_IO, ERROR_CORRUPT, and
 * ERROR_MISMATCH for the state of another cluster. Blocks. */
WARN_UNUSED enum error_code stored_state_open(struct server *server,
                                              const struct metadata *metadata, struct error *error);

/* Whether the reopened state makes the body of this snapshot unnecessary. */
bool stored_state_covers(const struct server *server, struct entry_id snapshot);

/* Makes the reopened state the server's if it covers this snapshot, and otherwise closes it.
 * `snapshot` is {0, 0} if there is none. May set server->failure. */
void stored_state_adopt(struct server *server, struct entry_id snapshot, u64 time_ns);

/* Syncs what the start has replayed. Call it on the same thread, once the directory has passed all
 * checks. Errors: as server->failure. Blocks. */
WARN_UNUSED enum error_code stored_state_end_start(struct server *server, struct error *error);

/* ---- afterwards ---- */

/* Call after a command was applied. Returns true, with server->failure set, if the machine has
 * refused it. This also concerns a machine in memory. */
bool stored_state_note_refusal(struct server *server);

/* Call for each committed entry, in order. Returns true if the machine must not apply it. Sets
 * server->failure if the entry shows that the state is from another history. */
bool stored_state_skips(struct server *server, struct entry_id id, u64 time_ns);

/* Call before each batch. Returns false, with server->failure set, if the stored state has turned
 * out not to belong to this cluster or its log. `lead` is NULL unless the server leads. */
WARN_UNUSED bool stored_state_check(struct server *server, const struct leader_pending *lead);

/* Stores the state as of last_applied, if that is new. Sets server->failure if the machine fails.
 * Blocks. */
void stored_state_sync(struct server *server);

/* An installed snapshot has replaced the server's machine. */
void stored_state_note_install(struct server *server);

/* Whether the machine has exactly the state of last_applied. */
static inline bool stored_state_is_current(const struct server *server)
{
    return !server->stored.is_ahead && !server->stored.has_failed;
}

void stored_state_deinit(struct server *server);

#endif
