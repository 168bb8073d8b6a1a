/* own_writes.h - writes of this server's own clients, by their serials (rules/requests/sessions.h):
 * who waits for the one that is executed, wherever it waits; and those that never will be.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_OWN_WRITES_H
#define MAILRAFT_REPLICA_OWN_WRITES_H

#include "server/replica/replica.h"

/* Takes out the command whose entry this is, and which is to have its answer; NULL: nobody here
 * waits. `lead` is NULL in other states than a leader's; `serial` is 0 when the entry is not a
 * write of this start's session. */
struct command *own_writes_take_writer(struct server *server, struct leader_pending *lead,
                                       struct entry_id id, u64 serial);

/* False if own_writes_take_writer will certainly find no command, so no reply is needed. */
bool own_writes_may_await(const struct server *server, const struct leader_pending *lead, u64 index,
                          u64 serial);

/* Whether this write, which is about to be handed to a leader, needs none: it or a later one has
 * been executed, so that it never will be any more. Then it is failed. */
bool own_writes_end_passed(struct server *server, struct command *command);

/* Whether this write, which is about to be handed to a leader, was delayed and has been abandoned
 * by its client. Then it is failed. */
bool own_writes_end_abandoned(struct server *server, struct command *command);

/* A snapshot has taken the place of entries that were not applied here. */
void own_writes_note_skipped(struct server *server);

/* Whether the log can no longer execute this write of a local client: a later write of its session
 * was applied, or the session has ended. */
bool own_writes_is_passed(const struct server *server, const struct command *command);

#endif
