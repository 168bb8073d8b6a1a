/* gateway_resume.h - continues a lane that has moved here: the preamble's own commands, and the
 * resent commands that an earlier attachment has executed.
 *
 * LANE.RESUME ends the preamble. It confirms the login. If input was resent, it then commits an
 * entry that ends all earlier attachments and returns the last executed offset. Finally it waits
 * at a barrier, so that this server has applied all that the client has seen or has had executed.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_RESUME_H
#define MAILRAFT_CLIENTS_GATEWAY_RESUME_H

#include "server/clients/requests/call.h"

enum gateway_handling : u8 {
    HANDLING_NONE, /* dispatch the command as usual */
    HANDLING_DONE,
    HANDLING_WAIT /* as DISPATCH_WAIT */
};

/* Precedes every check of a lane's command: rights, limits and scripts may have changed since an
 * earlier attachment executed it. */
enum gateway_handling gateway_handle(struct clients *clients, struct connection *connection,
                                     const struct kv_argument *arguments, u32 count);

/* Whether a command of the port may submit its own write, apart from EXEC and PUBLISH. */
bool gateway_is_logged_setting(const struct local_command *command);

#endif
