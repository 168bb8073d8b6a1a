/* join.h - a new server becomes a member of a cluster that runs: raftd --init --join.
 *
 * All that is known is where some members take clients' commands. One of them is asked, as any
 * client would, which cluster that is and who belongs to it, and is told to add this server: any
 * member takes that (RAFT.MEMBER ADD). The server is a learner then, and gets its vote when it runs
 * and has caught up.
 *
 * Asked again, after a crash or a lost answer, the same server is found among the members: it has
 * this address, and no directory has ever shown itself there.
 *
 * Thread: main, before anything runs. Blocks. */
#ifndef MAILRAFT_LIBRARY_JOIN_H
#define MAILRAFT_LIBRARY_JOIN_H

#include "common/error.h"
#include "server/library/joining.h"

/* Makes this server a member. Errors: ERROR_USAGE (the addresses), ERROR_UNAVAILABLE (nobody
 * answers, there is no leader, or the cluster refuses), ERROR_MISMATCH (another cluster answers, or
 * none). */
WARN_UNUSED enum error_code join_cluster(struct joining *joining, struct error *error);

/* Writes a configuration file with the cluster's id and members, which must not be there yet.
 * Errors: ERROR_EXISTS, ERROR_IO. */
WARN_UNUSED enum error_code join_write_config(const struct joining *joining, const char *path,
                                              struct error *error);

/* Adds this server's line, those of the other members, or both to such a file. Errors: ERROR_IO. */
WARN_UNUSED enum error_code join_add_lines(const struct joining *joining, const char *path,
                                           bool own, bool others, struct error *error);

#endif
