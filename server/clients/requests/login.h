/* login.h - confirms that a connection has authenticated against the cluster's current users.
 *
 * AUTH is checked against the table that this server has applied, which is outdated while it
 * starts, lags or is partitioned. So a login, also one without a password, is provisional: it is
 * checked again whenever the table changes. Before the first command that reaches data, a
 * linearizable read fetches the version of the leader's table. If the local one differs, or the
 * leader is too old to say, a barrier waits until this server has caught up. A login that is still
 * valid is confirmed. The check is repeated while the table is in doubt (revocation.h).
 *
 * The same check precedes a denial, because another server may just have added the user or the
 * right. If the check fails, the local table decides.
 *
 * Rejected: the barrier alone. A follower that lags or whose disk is full could serve no new
 * client.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_LOGIN_H
#define MAILRAFT_CLIENTS_LOGIN_H

#include "server/clients/requests/suspension.h"

/* Starts a provisional login. `user` and `password` may be NULL. */
void login_begin(struct connection *connection, const struct kv_user *user,
                 const struct digest *password);

/* AUTH inside MULTI takes effect at once, so that the commands after it are checked as that user's.
 * Call the first function before it, and the second once the transaction's outcome is known. Unless
 * it was executed, the connection logs in again with its earlier credentials. */
void login_save(struct connection *connection);
void login_end_transaction(struct clients *clients, struct connection *connection,
                           bool was_executed);

/* Whether the command needs a confirmation first. `local`: NULL for a command of the store. */
bool login_is_due(struct clients *clients, const struct connection *connection,
                  const struct local_command *local, const struct kv_argument *arguments,
                  u32 count);

/* Whether a command that asks no other server runs unconfirmed. A server that knows no password may
 * have missed the first one, so it skips the check only while it cannot reach a leader. With
 * shed-clients, pub/sub ends in an outage anyway, and is never exempt. CLIENT and CONFIG are
 * checked only while the table is in doubt, and refused only if it is known to be outdated. */
bool login_is_waived(struct clients *clients, const struct connection *connection,
                     const struct local_command *local, const struct kv_argument *arguments,
                     u32 count);

/* Whether the table has been current at some time since this server started. Until then no pub/sub
 * message is delivered. */
bool login_has_caught_up(struct clients *clients);
/* Whether subscribers may get the messages of other servers now. */
bool login_may_receive(struct clients *clients);

/* Whether the command reads the local table, or names a user or password that it lacks. */
bool login_doubts_users(const struct clients *clients, const struct local_command *local,
                        const struct kv_argument *arguments, u32 count);

/* Checks that the table is no older than the connection's input. Returns false while that suspends
 * the command; afterwards `login.check` has the outcome. No command may be in flight. */
bool login_check_users(struct clients *clients, struct connection *connection);

#endif
