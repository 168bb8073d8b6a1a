/* readonly.h - chooses which reads of a READONLY connection are local, with `readonly-reads local`.
 *
 * The server thread enforces the bound on staleness (replica/commands/local_reads.h). The port
 * keeps a connection from reading an older state than it has seen (ordering.h).
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_READONLY_H
#define MAILRAFT_CLIENTS_READONLY_H

#include "server/clients/requests/submit.h"

/* Sets `is_local_read` for an unlogged read of the current row. Returns false if the read has to
 * wait for earlier ones. */
bool readonly_choose_path(struct clients *clients, struct connection *connection,
                          struct submission *read);

/* Submits a barrier if no read has confirmed the server's state lately, so that a read after a
 * pause is local too. */
void readonly_renew(struct clients *clients);
int readonly_timeout_ms(struct clients *clients);

#endif
