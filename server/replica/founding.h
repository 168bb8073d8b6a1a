/* founding.h - carries out the decisions of rules/membership/bootstrap.h and
 * rules/membership/addresses.h in all designs.
 *
 * Thread: the one that runs the server's rules. The functions may block on the disk. */
#ifndef MAILRAFT_REPLICA_FOUNDING_H
#define MAILRAFT_REPLICA_FOUNDING_H

#include "server/replica/replica.h"

/* Handles MAIL_JOIN. A blank server joins the peer's cluster or bootstraps one, and keeps running.
 * A server that yields or is superseded sets server->failure and stops, so that no connection or
 * message of its old incarnation survives; after yielding, server->must_reopen is set. */
void founding_meet(struct server *server, const struct introduction *from, u64 now_ns);

/* Whether none of the server's lines matches its log, as in a copy. Never blocks. */
bool founding_lines_are_unmatched(const struct server *server);

/* At start: completes a bootstrap that a crash interrupted, confirms or refuses a lone one, and
 * reports lines that do not match the log.
 * Errors: ERROR_MISMATCH, ERROR_IO. */
WARN_UNUSED enum error_code founding_recover(struct server *server, struct error *error);

#endif
