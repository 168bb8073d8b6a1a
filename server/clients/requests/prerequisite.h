/* prerequisite.h - a read or write that must succeed before a command of the port can run.
 *
 * The handler submits it and returns. The client's command stays in the input, and is dispatched
 * again afterwards. If the prerequisite fails, its error is the command's reply.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PREREQUISITE_H
#define MAILRAFT_CLIENTS_PREREQUISITE_H

#include "server/clients/commands/commands.h"

enum prerequisite {
    PREREQUISITE_NONE,
    PREREQUISITE_PENDING,
    PREREQUISITE_MET,
    PREREQUISITE_FAILED
};

/* All return whether the handler may continue. The command must be taken with TAKE_ALONE. */

/* This server has applied all that was committed before the call. */
bool prerequisite_barrier(struct call *call);
/* This server has applied a write with one argument. */
bool prerequisite_write(struct call *call, enum kv_command command,
                        const struct kv_argument *argument);
/* The same for any write. */
bool prerequisite_prepared(struct call *call, const struct prepared *write);

#endif
