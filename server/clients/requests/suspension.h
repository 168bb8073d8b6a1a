/* suspension.h - the one way in which a connection's input waits for the server.
 *
 * A suspended connection dispatches nothing until all its slots have replies. There are two uses:
 *
 * - A command needs something first: the current users, a barrier, a chunk of keys. It submits a
 *   *step* and stays in the input. Afterwards it is dispatched again from the start, so it passes
 *   every check again, and finds the step's result.
 * - A command changes how the next one must be read, such as a transaction with SELECT. It suspends
 *   the connection after itself.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_SUSPENSION_H
#define MAILRAFT_CLIENTS_SUSPENSION_H

#include "server/clients/requests/call.h"

/* The next command waits until this one has its reply. */
static inline void suspension_begin(struct connection *connection)
{
    connection->is_suspended = true;
}

/* Submits a step of the current command, which must not reply. No command may be in flight. */
void suspension_submit(struct clients *clients, struct connection *connection,
                       enum suspension_step step, struct submission submission);

/* Whether the current command waits for a step. */
static inline bool suspension_is_in_flight(const struct connection *connection)
{
    return connection->suspension != NULL && connection->suspension->is_in_flight;
}

/* Whether that was the current command's latest step. */
static inline bool suspension_follows(const struct connection *connection,
                                      enum suspension_step step)
{
    return connection->suspension != NULL && connection->suspension->step == step;
}

static inline bool suspension_checks_users(const struct connection *connection)
{
    return suspension_follows(connection, STEP_USERS_VERSION) ||
           suspension_follows(connection, STEP_USERS_BARRIER);
}

/* For handlers that are taken with TAKE_ALONE. These return whether the handler may continue. If
 * not, the step is in flight, or its error is the call's reply. */

/* This server has applied all that was committed before the call. */
bool prerequisite_barrier(struct call *call);
/* This server has applied a write with one argument. */
bool prerequisite_write(struct call *call, enum kv_command command,
                        const struct kv_argument *argument);
/* The same for any write. */
bool prerequisite_prepared(struct call *call, const struct prepared *write);

#endif
