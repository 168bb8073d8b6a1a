/* sockets.c - a thread for each connection. */
#include "tools/primer/sockets.h"

#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <semaphore.h>
#include <stdlib.h>
#include <unistd.h>

#include "tools/primer/system.h"

/* For each port, so that clients cannot use up the file descriptors that the peers need. */
enum { CONNECTIONS_MAX = 256 };

struct listener {
    int fd;
    void (*serve)(FILE *, void *);
    void *context;
    sem_t free_slots; /* how many more connections it may accept */
};

static void set_option(int fd, int level, int option, int value)
{
    setsockopt(fd, level, option, &value, sizeof value);
}

/* Accepts one connection, starts the thread that will accept the next, and serves this one. */
static void *accept_and_serve(void *context)
{
    struct listener *listener = context;
    while (sem_wait(&listener->free_slots) != 0)
        continue; /* interrupted by a signal */
    int fd = accept(listener->fd, NULL, NULL);
    start_thread(accept_and_serve, listener);
    if (fd >= 0) {
        set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
        set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1); /* notices a host that has vanished */
        set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 10);
        FILE *connection = allocated(fdopen(fd, "r"));
        listener->serve(connection, listener->context);
        fclose(connection);
    }
    sem_post(&listener->free_slots);
    return NULL;
}

void socket_serve(const struct sockaddr_in *address, void (*serve)(FILE *, void *), void *context)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0)
        err(1, "cannot create a socket");
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (bind(fd, (const struct sockaddr *)address, sizeof *address) != 0 || listen(fd, 128) != 0)
        err(1, "cannot listen on %s:%d", inet_ntoa(address->sin_addr), ntohs(address->sin_port));

    struct listener *listener = allocated(malloc(sizeof *listener));
    *listener = (struct listener){.fd = fd, .serve = serve, .context = context};
    sem_init(&listener->free_slots, 0, CONNECTIONS_MAX);
    start_thread(accept_and_serve, listener);
}

int socket_connect(const struct sockaddr_in *address)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0)
        return -1;
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, 1000); /* ms for which data may go unconfirmed */
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){.tv_sec = 1}, sizeof(struct timeval));
    if (connect(fd, (const struct sockaddr *)address, sizeof *address) == 0)
        return fd;
    close(fd);
    return -1;
}
