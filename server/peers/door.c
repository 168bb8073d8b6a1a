/* door.c - see door.h.
 *
 * A transport hands connections over on threads of its own. They wait in a pipe, as those of TCP
 * wait in the kernel's backlog: whoever accepts sees no difference, and what is too much is closed.
 */
#include "server/peers/door.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"

enum { PIPE_SIZE = 4096 /* some sixty connections */ };

/* What goes through the pipe, whole or not at all: it is smaller than PIPE_BUF. */
struct arrival {
    int socket;
    char name[SOCKET_NAME_SIZE];
};

static void take(void *taker, int socket, const char *caller)
{
    struct door *door = taker;
    struct arrival arrival = {.socket = socket};
    (void)snprintf(arrival.name, sizeof(arrival.name), "%s", caller);
    ssize_t written;
    do
        written = write(door->taken, &arrival, sizeof(arrival));
    while (written < 0 && errno == EINTR);
    if (written != sizeof(arrival))
        door_hang_up(&socket);
}

static enum error_code open_transport(struct door *door, struct error *error)
{
    int ends[2];
    if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) != 0)
        return error_set_errno(error, ERROR_SYSTEM, errno, "create a pipe");
    (void)fcntl(ends[1], F_SETPIPE_SZ, PIPE_SIZE);
    door->waiting = ends[0];
    door->taken = ends[1];
    char trouble[MAILRAFT_TROUBLE_SIZE] = "";
    door->listens = door->transport->listen(door->transport->context, door->address, take, door,
                                            &door->port, trouble);
    if (door->listens)
        return ERROR_NONE;
    enum error_code code =
        error_set(error, ERROR_UNAVAILABLE, "listen at %s: %s", door->address, trouble);
    door_close(door);
    return code;
}

enum error_code door_open(struct door *door, const struct mailraft_transport *transport,
                          const char *address, struct error *error)
{
    *door = (struct door){.transport = transport, .waiting = -1, .taken = -1};
    (void)snprintf(door->address, sizeof(door->address), "%s", address);
    if (transport != NULL)
        return open_transport(door, error);
    enum error_code code = socket_listen(address, &door->listeners, error);
    door->listens = code == ERROR_NONE;
    door->waiting = door->listens ? door->listeners.set : -1;
    return code;
}

void door_close(struct door *door)
{
    if (door->transport == NULL) {
        if (door->listens)
            listeners_close(&door->listeners);
    } else {
        if (door->listens)
            door->transport->unlisten(door->transport->context, door->port);
        char name[SOCKET_NAME_SIZE];
        int socket;
        while (door->taken >= 0 && (socket = door_accept(door, name)) >= 0)
            door_hang_up(&socket);
        socket_close(&door->taken);
        socket_close(&door->waiting);
    }
    door->listens = false;
    door->waiting = -1;
}

int door_accept(struct door *door, char name[SOCKET_NAME_SIZE])
{
    if (door->transport == NULL) {
        int socket = listeners_accept(&door->listeners);
        if (socket >= 0)
            socket_name(socket, name);
        return socket;
    }
    struct arrival arrival;
    if (read(door->waiting, &arrival, sizeof(arrival)) != sizeof(arrival))
        return -1;
    (void)fcntl(arrival.socket, F_SETFD, FD_CLOEXEC);
    memcpy(name, arrival.name, SOCKET_NAME_SIZE);
    return arrival.socket;
}

static bool is_readable(int fd)
{
    struct pollfd polled = {.fd = fd, .events = POLLIN};
    return poll(&polled, 1, 0) > 0;
}

enum error_code door_call(const struct door *door, struct resolver *resolver, const char *address,
                          int wake, u64 deadline_ns, int *socket, struct error *error)
{
    const struct mailraft_transport *transport = door->transport;
    if (transport == NULL)
        return socket_connect(resolver, address, wake, deadline_ns, socket, error);
    u64 now_ns = clock_monotonic_ns();
    u64 timeout_ns = deadline_ns - u64_min(now_ns, deadline_ns);
    char trouble[MAILRAFT_TROUBLE_SIZE] = "";
    *socket = transport->connect(transport->context, door->address, address,
                                 (int)(timeout_ns / NS_PER_MS), wake, trouble);
    if (*socket >= 0) {
        (void)fcntl(*socket, F_SETFD, FD_CLOEXEC);
        return ERROR_NONE;
    }
    if (is_readable(wake)) {
        wake_empty(wake);
        return error_set(error, ERROR_BUSY, "connect to %s: interrupted", address);
    }
    return error_set(error, ERROR_UNAVAILABLE, "connect to %s: %s", address, trouble);
}

void door_hang_up(int *socket)
{
    if (*socket >= 0)
        (void)shutdown(*socket, SHUT_RDWR);
    socket_close(socket);
}
