/* door.h - how connections come in, and how others are called: by TCP, or by a transport that the
 * program has brought (mailraft_transport.h). What is said on them does not depend on it. */
#ifndef MAILRAFT_PEERS_DOOR_H
#define MAILRAFT_PEERS_DOOR_H

#include "server/include/mailraft_transport.h"
#include "server/peers/socket.h"
#include "server/rules/membership/configuration.h"

/* All zeros: closed. */
struct door {
    const struct mailraft_transport *transport; /* borrowed; NULL: TCP */
    char address[ADDRESS_SIZE];                 /* this server's */
    int waiting;                /* readable when a connection has come in. -1: none ever does */
    struct listeners listeners; /* TCP */
    int taken; /* a transport's: connections go in here, and come out at `waiting` */
    void *port;
    bool listens;
};

/* Listens at `address`. Errors: as socket_listen; ERROR_UNAVAILABLE, the transport cannot. Blocks,
 * for a while. */
WARN_UNUSED enum error_code door_open(struct door *door, const struct mailraft_transport *transport,
                                      const char *address, struct error *error);
/* A no-op when it is closed. */
void door_close(struct door *door);

/* The next connection that has come in, and who calls; -1 and errno: none, or there was no
 * descriptor for it. Thread: one. */
int door_accept(struct door *door, char name[SOCKET_NAME_SIZE]);

/* As socket_connect. */
WARN_UNUSED enum error_code door_call(const struct door *door, struct resolver *resolver,
                                      const char *address, int wake, u64 deadline_ns, int *socket,
                                      struct error *error);

/* Ends a connection for both sides, whoever else has a duplicate of the socket; sets it to -1. -1
 * is a no-op. */
void door_hang_up(int *socket);

#endif
