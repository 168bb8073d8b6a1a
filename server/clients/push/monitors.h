/* monitors.h - MONITOR: streams the commands of this server's clients, in Redis' format.
 *
 * A command is shown when the port takes it, which is before it executes. Its line is prepared
 * first and sent afterwards, because dispatch can change the connection or postpone the command.
 * A monitor that falls behind is disconnected like any subscriber (push.h).
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_MONITORS_H
#define MAILRAFT_CLIENTS_MONITORS_H

#include "server/clients/push/push.h"

/* All zeros is the initial state. */
struct monitors {
    struct buffer connections; /* pointers */
    struct buffer line;        /* of the command being dispatched; empty: none is shown */
};

void monitors_deinit(struct monitors *monitors);

/* Both may be repeated. */
void monitors_add(struct monitors *monitors, struct connection *connection);
void monitors_remove(struct monitors *monitors, struct connection *connection);

static inline bool monitors_exist(const struct monitors *monitors)
{
    return monitors->connections.size > 0;
}

/* Prepares the line of a known command that is not administrative. `words` includes its name. */
void monitors_prepare(struct monitors *monitors, const struct connection *connection,
                      const struct kv_argument *words, u32 count);
/* Sends the prepared line if the command was taken, and discards it. */
void monitors_finish(struct monitors *monitors, struct push *push, bool was_taken);

#endif
