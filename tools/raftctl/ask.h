/* ask.h - one question to all servers of a cluster at once, and what they answered.
 *
 * INFO raft goes to every client port; the slowest server is waited for, at most a timeout. What
 * the keys of the answer mean is said in server/replica/reporting/status.c. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ASK_H
#define MAILRAFT_TOOLS_RAFTCTL_ASK_H

#include "tools/lib/explain/info.h"

/* Asks all, and if the leader is none of them, whoever they say leads, who is one of them from then
 * on. NULL: nobody is known to lead. Blocks. */
const struct target *ask_for_leader(struct raftctl *raftctl);

/* The target that raftctl->where means; the leader when it says nothing. Blocks. Errors:
 * ERROR_UNAVAILABLE, ERROR_USAGE (there is none). */
WARN_UNUSED enum error_code ask_for_server(struct raftctl *raftctl, const struct target **chosen,
                                           struct error *error);

/* Before anything is asked: takes the servers of cluster.conf, unless the command line has named
 * some. From now on all connections have TLS, where that is wanted (secure.h), and begin by saying
 * who asks, as common/credentials.h finds him; what cluster.conf says is right until somebody
 * changes the password. Errors: as settings_load, tls_create and credentials_find. Blocks. */
WARN_UNUSED enum error_code ask_prepare(struct raftctl *raftctl, struct error *error);

/* Begins to connect to the target, without waiting. Ownership: caller's, caller_end. */
WARN_UNUSED enum error_code ask_begin(const struct raftctl *raftctl, const struct target *target,
                                      struct caller **connection, struct error *error);

/* Connects to the target. Ownership: caller's, caller_end. Blocks. */
WARN_UNUSED enum error_code ask_connect(const struct target *target, u64 timeout_ns,
                                        struct caller **connection, struct error *error);

/* Sends one command over the connection, and waits for its answer, for the connection's timeout at
 * most. An error that is answered is ERROR_UNAVAILABLE, its text begins the error's. After another
 * error the connection is of no use. Ownership: caller's, answer_free. Blocks. */
WARN_UNUSED enum error_code ask_on(struct caller *connection, const struct target *target,
                                   u32 count, const char *const *words, struct answer **reply,
                                   struct error *error);

/* The same, for an answer that may take its time: as long as the server is alive, which is tried
 * once in a while over another connection. Blocks. */
WARN_UNUSED enum error_code ask_patiently(const struct target *target, u64 timeout_ns, u32 count,
                                          const char *const *words, struct answer **reply,
                                          struct error *error);

/* Sends one command to the target, over a connection of its own. Otherwise as ask_on. */
WARN_UNUSED enum error_code ask_one(const struct target *target, u64 timeout_ns, u32 count,
                                    const char *const *words, struct answer **reply,
                                    struct error *error);

/* Asks every target, until all have answered or failed, or the time is up. Blocks. */
void ask_all(struct raftctl *raftctl);
/* The same; and where -s named the targets, also the members that they name, who are targets from
 * then on. Blocks. */
void ask_members(struct raftctl *raftctl);
/* Replaces the targets after the first `named` with the leader's current members. Changes nothing
 * while there is no leader. Blocks. */
void ask_follow_members(struct raftctl *raftctl, u32 named);

#endif
