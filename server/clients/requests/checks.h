/* checks.h - whether a connection's next command may go ahead now, by order and by flow control.
 *
 * After `false`, the connection's `replies.wait` says why, and the command stays in its input.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_CHECKS_H
#define MAILRAFT_CLIENTS_CHECKS_H

#include "server/clients/requests/submit.h"

/* Whether the connection's earlier commands and unread replies allow it. */
bool checks_may_take(struct clients *clients, struct connection *connection,
                     enum connection_take take);
/* Whether flow control admits a command that its connection may take. */
bool checks_has_turn(struct clients *clients, struct connection *connection, enum lane lane,
                     enum reply_kind kind);
/* Both, for a valid store command. A read may become a logged one. A command that `blocks` needs a
 * turn only to begin. */
bool checks_may_submit(struct clients *clients, struct connection *connection, bool blocks,
                       struct submission *submission);
/* Both, for a transaction that only reads. Stores whether it becomes a logged read. */
bool checks_may_read_transaction(struct clients *clients, struct connection *connection,
                                 bool *is_logged);

#endif
