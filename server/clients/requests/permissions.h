/* permissions.h - whether a client may run a command.
 *
 * A command is the store's (`info`), the port's (`local`), or unknown (both are NULL). `arguments`
 * include its name.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PERMISSIONS_H
#define MAILRAFT_CLIENTS_PERMISSIONS_H

#include "server/clients/requests/call.h"

/* The user's rules for a known command. */
struct access_verdict permission_check(struct clients *clients, const struct kv_user *user,
                                       const struct kv_command_info *info,
                                       const struct local_command *local,
                                       const struct kv_argument *arguments, u32 count);
/* Whether the connection may run it. If not, the reply says why. */
bool command_is_allowed(struct clients *clients, const struct connection *connection,
                        const struct kv_command_info *info, const struct local_command *local,
                        const struct kv_argument *arguments, u32 count, struct reply *reply);

#endif
