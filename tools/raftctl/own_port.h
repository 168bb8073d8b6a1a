/* own_port.h - finds a server's client port among the listening sockets of this host.
 *
 * Any local user can listen on a port, and raftctl sends a password. So it uses only a socket whose
 * owner is root, the caller, the configuration file's owner, or its group if that may read it. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_OWN_PORT_H
#define MAILRAFT_TOOLS_RAFTCTL_OWN_PORT_H

#include "server/rules/membership/configuration.h"

/* Whether such a socket listens where `client_bind` puts the server with this client address. If
 * so, `local` is the address to connect to. `config` is the file's path. Thread: any. */
bool own_port_listens(const char *config, const char *client_bind, const char *client_address,
                      char local[ADDRESS_SIZE]);

#endif
