/* network.h - messages between servers, over TCP.
 *
 * Each peer has a reader thread and a writer thread. Only those wait for the network, so a dead
 * peer never delays the control flow. Messages may be lost, and Raft repeats what matters. */
#ifndef PRIMER_NETWORK_H
#define PRIMER_NETWORK_H

#include <netinet/in.h>

#include "tools/primer/server.h"

/* Starts passing messages to the server's control flow. Server N listens on addresses[N]. */
void network_start(struct server *server, const struct sockaddr_in addresses[]);

/* Queues a message for the writer of its recipient. Never waits for the network. */
void network_send(const Message *message);

#endif
