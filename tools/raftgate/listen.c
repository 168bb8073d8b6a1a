/* listen.c - see listen.h. */
#include "tools/raftgate/listen.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/resolver.h"
#include "common/tcp.h"

constexpr int BACKLOG = 4096;
constexpr u64 RESOLVE_NS = 10 * NS_PER_S;
constexpr u64 KEEPALIVE_IDLE_S = 60;
constexpr u64 KEEPALIVE_INTERVAL_S = 20;

void listen_tune(int fd)
{
    tcp_tune(fd, KEEPALIVE_IDLE_S, KEEPALIVE_INTERVAL_S);
}

static enum error_code remove_stale_socket(const struct sockaddr_un *address, struct error *error)
{
    const char *path = address->sun_path;
    struct stat file;
    if (lstat(path, &file) != 0)
        return ERROR_NONE;
    if (!S_ISSOCK(file.st_mode))
        return error_set(error, ERROR_UNAVAILABLE,
                         "listen on %s: this file exists and is not a socket; choose another path",
                         path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int failure =
        fd >= 0 && connect(fd, (const struct sockaddr *)address, sizeof(*address)) == 0 ? 0 : errno;
    sockets_close(fd);
    if (failure == 0 || failure == EAGAIN)
        return error_set(error, ERROR_UNAVAILABLE,
                         "listen on %s: another process listens there; stop it, or choose another "
                         "path",
                         path);
    if (failure == ECONNREFUSED)
        failure = unlink(path) == 0 ? 0 : errno;
    return failure == 0 ? ERROR_NONE
                        : error_set_errno(error, ERROR_UNAVAILABLE, failure,
                                          "listen on %s: replace the existing socket", path);
}

static enum error_code open_unix(const char *path, u32 mode, struct listeners *listeners,
                                 struct error *error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    memcpy(address.sun_path, path, strlen(path));
    const struct addrinfo info = {
        .ai_family = AF_UNIX, .ai_addr = (void *)&address, .ai_addrlen = sizeof(address)};
    if (remove_stale_socket(&address, error) != ERROR_NONE)
        return error->code;
    mode_t before = umask(~mode & 0777);
    enum error_code code = listeners_open(listeners, &info, path, BACKLOG, error);
    (void)umask(before);
    return code;
}

/* Clients try either address for localhost, but many hosts files have only one. */
static enum error_code open_localhost(const char *text, struct listeners *listeners,
                                      struct error *error)
{
    u16 port = htons((u16)strtoul(strchr(text, ':') + 1, nullptr, 10));
    struct sockaddr_in v4 = {
        .sin_family = AF_INET, .sin_port = port, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr_in6 v6 = {
        .sin6_family = AF_INET6, .sin6_port = port, .sin6_addr = in6addr_loopback};
    struct addrinfo second = {
        .ai_family = AF_INET6, .ai_addr = (void *)&v6, .ai_addrlen = sizeof(v6)};
    const struct addrinfo first = {
        .ai_family = AF_INET, .ai_addr = (void *)&v4, .ai_addrlen = sizeof(v4), .ai_next = &second};
    return listeners_open(listeners, &first, text, BACKLOG, error);
}

static enum error_code open_named(const char *text, struct listeners *listeners,
                                  struct error *error)
{
    struct resolver resolver = {};
    struct addrinfo *found = nullptr;
    enum error_code code =
        resolver_ask(&resolver, text, true, -1, clock_monotonic_ns() + RESOLVE_NS, &found, error);
    resolver_deinit(&resolver);
    if (code != ERROR_NONE)
        return code;
    code = listeners_open(listeners, found, text, BACKLOG, error);
    freeaddrinfo(found);
    return code;
}

enum error_code listen_open(const struct endpoint *endpoint, u32 mode, const char *advice,
                            struct listeners *listeners, struct error *error)
{
    const char *text = endpoint->text;
    if (endpoint->is_path)
        return open_unix(text, mode, listeners, error);
    enum error_code code = strncasecmp(text, "localhost:", strlen("localhost:")) == 0
                               ? open_localhost(text, listeners, error)
                               : open_named(text, listeners, error);
    if (code != ERROR_NONE && strstr(error->text, strerror(EADDRINUSE)) != nullptr)
        return error_set(error, code, "listen on %s: the port is in use, %s", text, advice);
    for (u32 i = 0; code == ERROR_NONE && i < listeners->count; i++)
        listen_tune(listeners->fd[i]);
    return code;
}
