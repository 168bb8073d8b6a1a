/* notify_socket.h - sends state changes to a service manager, by systemd's protocol. */
#ifndef MAILRAFT_COMMON_NOTIFY_SOCKET_H
#define MAILRAFT_COMMON_NOTIFY_SOCKET_H

#include <sys/socket.h>
#include <sys/un.h>

struct notify_socket {
    int socket; /* -1: there is no service manager */
    struct sockaddr_un address;
    socklen_t address_size;
};

/* Opens a socket for $NOTIFY_SOCKET, if that variable is set. */
void notify_socket_open(struct notify_socket *manager);
void notify_socket_close(struct notify_socket *manager);

/* Returns whether the message was queued. Blocks for at most a second. */
bool notify_socket_send(const struct notify_socket *manager, const char *text);

/* Sends READY=1, for a program that has nothing else to report. Blocks until it is queued. */
void notify_ready(void);

#endif
