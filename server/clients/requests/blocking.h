/* blocking.h - BLPOP and the other commands that wait for data.
 *
 * A client waits at its own server, outside the replicated state; waiters.h decides when it looks
 * at its keys. To look is a linearizable read, EXISTS, so a client that finds nothing appends
 * nothing to the log. If a key exists, the client's own command is sent as an ordinary write, which
 * never blocks in the store and is executed at most once. A null reply means that another client
 * was faster, and the wait continues. XREAD is a read itself, once each `$` is replaced by an ID.
 * XREADGROUP is a pop that looks with RAFT.XREADY. The first waiter that an applied push wakes pops
 * without looking. A client whose previous command has just gone through a quorum looks at its
 * server's applied state first (probe.h), unless others wait for its keys.
 *
 * Nothing but the end of the connection interrupts a command in flight. Timeouts and CLIENT UNBLOCK
 * take effect after it has found nothing, so they cannot lose an element. For the same reason, a
 * pop that may be in the log gets no -TIMEOUT: it waits for its outcome, as verdict.h allows.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_BLOCKING_H
#define MAILRAFT_CLIENTS_BLOCKING_H

#include "server/clients/push/blocking_form.h"
#include "server/clients/requests/permissions.h"

/* Copies the command and starts it. No other command of the connection may be in flight, and none
 * may be taken while connection->blocked is set. */
void blocking_begin(struct clients *clients, struct connection *connection,
                    const struct kv_command_info *info, const struct kv_argument *arguments,
                    u32 count, const struct blocking_form *form);

/* Resumes the commands that are due. Called in each round, after waiters_deliver. */
void blocking_work(struct clients *clients);
int blocking_timeout_ms(struct clients *clients);

#endif
