/* thaw.h - after a freeze, drops the commands of clients that have left.
 *
 * While this process is frozen, its clients time out, resend their commands to another server, and
 * go on. The copies here would then overwrite their later writes. So the port drops the input of
 * each closed connection, and the server thread drops its writes that no leader has yet (sink.c).
 *
 * A client that closes without waiting for a reply looks the same, and loses its write. So nothing
 * is dropped on a connection without an earlier command, nor by the only member of a cluster.
 *
 * The port runs twice per election timeout. If it has not run for a whole one, it was frozen. A
 * stalled server thread or a long command does not count.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_THAW_H
#define MAILRAFT_CLIENTS_THAW_H

#include "server/clients/port/port.h"

/* Call it in each round, before any input is read. */
void thaw_work(struct clients *clients);
int thaw_timeout_ms(struct clients *clients);

#endif
