/* notify_socket.c - see notify_socket.h. */
#include "common/notify_socket.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

void notify_socket_open(struct notify_socket *manager)
{
    *manager = (struct notify_socket){.socket = -1, .address = {.sun_family = AF_UNIX}};
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL || (path[0] != '/' && path[0] != '@'))
        return;
    size_t size = strlen(path);
    if (size == 1 || size >= sizeof(manager->address.sun_path))
        return;
    memcpy(manager->address.sun_path, path, size + 1);
    if (path[0] == '@') /* an abstract address, which begins with a zero byte */
        manager->address.sun_path[0] = '\0';
    manager->address_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    manager->socket = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const struct timeval timeout = {.tv_sec = 1};
    (void)setsockopt(manager->socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
}

void notify_socket_close(struct notify_socket *manager)
{
    if (manager->socket >= 0)
        (void)close(manager->socket);
    manager->socket = -1;
}

bool notify_socket_send(const struct notify_socket *manager, const char *text)
{
    return manager->socket >= 0 &&
           sendto(manager->socket, text, strlen(text), MSG_NOSIGNAL,
                  (const struct sockaddr *)&manager->address, manager->address_size) >= 0;
}

void notify_ready(void)
{
    struct notify_socket manager;
    notify_socket_open(&manager);
    while (manager.socket >= 0 && !notify_socket_send(&manager, "READY=1") &&
           (errno == EAGAIN || errno == EINTR))
        continue;
    notify_socket_close(&manager);
}
