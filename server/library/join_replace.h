/* join_replace.h - joining beside a dead member: raftd --join --replace N, or else a warning.
 *
 * A member counts as dead if one leader gets no reply from it while the joining server watches.
 * One sample would not do: a new leader takes every member for alive, and a thawed one for dead.
 * The replacement is a single RAFT.MEMBER REPLACE, which any later leader finishes from the log.
 *
 * `info` holds the INFO of the given link, and is updated.
 * Thread: main, before anything runs. Blocks. */
#ifndef MAILRAFT_LIBRARY_JOIN_REPLACE_H
#define MAILRAFT_LIBRARY_JOIN_REPLACE_H

#include "server/library/join_link.h"

/* Requests the replacement, if joining->replaces is a dead member. Errors: ERROR_BUSY and
 * ERROR_UNAVAILABLE; a retry may succeed unless leader->has_refused is set. */
WARN_UNUSED enum error_code join_replace_begin(const struct joining *joining,
                                               struct join_link *leader, const char *peer,
                                               const char *client, struct buffer *info,
                                               struct error *error);

/* The same for a server that is already a member. Does nothing if it has run, or if the
 * replacement is under way or complete. */
WARN_UNUSED enum error_code join_replace_resume(const struct joining *joining,
                                                struct join_link *leader, struct buffer *info,
                                                struct error *error);

/* Sets joining->warning if the leader can be reached, and a voter is dead and not being replaced.
 */
void join_warn_of_dead_voters(struct joining *joining, const struct join_link *member,
                              struct buffer *info);

#endif
