/* sockets.h - blocking TCP connections, for both peers and clients. */
#ifndef PRIMER_SOCKETS_H
#define PRIMER_SOCKETS_H

#include <netinet/in.h>
#include <stdio.h>

/* Listens in the background. For each connection, it calls `serve` on a new thread, and closes the
 * connection when that returns. Exits if it cannot listen. */
void socket_serve(const struct sockaddr_in *address, void (*serve)(FILE *, void *), void *context);

/* Returns a connection, or -1. Connecting and writing fail after a second without progress. */
int socket_connect(const struct sockaddr_in *address);

#endif
