/* own_server.h - how raftctl reaches the server on its own host.
 *
 * With client-bind, a server's configured address need not work from its own host: many NAT routers
 * do not send such traffic back. So raftctl asks the local port (own_port.h) which server it is,
 * and from then on connects to that server locally.
 *
 * Thread: any. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_OWN_SERVER_H
#define MAILRAFT_TOOLS_RAFTCTL_OWN_SERVER_H

#include "tools/lib/explain/info.h"

/* Looks for a configured server on this host, unless it has found one or has just asked.
 * Blocks, for at most a second for each local port. */
void own_server_find(const struct raftctl *raftctl, const struct credentials *credentials);

/* Whether the server with this client address runs on this host; if so, it listens on `local`. */
bool own_server_is(const char *address, char local[ADDRESS_SIZE]);

#endif
