/* recount.h - updates the subscriber counts of a transaction at its EXEC.
 *
 * PUBLISH and scripts carry the counts from when they were queued (push/audience.h), and clients
 * can subscribe or leave before EXEC.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_RECOUNT_H
#define MAILRAFT_CLIENTS_RECOUNT_H

#include "server/clients/connection/transaction.h"
#include "server/clients/requests/state.h"

void recount_transaction(struct clients *clients, struct transaction *transaction);

#endif
