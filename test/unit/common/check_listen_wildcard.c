/* check_listen_wildcard.c - the wildcard "::" works with and without IPv6 (common/listeners.h). */
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/listeners.h"
#include "test/unit/support/unit.h"

static bool has_ipv6;

/* NOLINTBEGIN(bugprone-reserved-identifier): the names of ld --wrap */
int __real_socket(int family, int type, int protocol);
int __wrap_socket(int family, int type, int protocol);

int __wrap_socket(int family, int type, int protocol)
{
    if (family != AF_INET6 || has_ipv6)
        return __real_socket(family, type, protocol);
    errno = EAFNOSUPPORT;
    return -1;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static enum error_code open_at(struct listeners *listeners, struct in6_addr host)
{
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = host};
    const struct addrinfo info = {
        .ai_family = AF_INET6, .ai_addr = (void *)&address, .ai_addrlen = sizeof(address)};
    struct error error;
    return listeners_open(listeners, &info, "test", 1, &error);
}

START_TEST(listeners_open__the_ipv6_wildcard_accepts_ipv4)
{
    struct listeners listeners;
    has_ipv6 = _i == 1;
    ck_assert_int_eq(open_at(&listeners, in6addr_any), ERROR_NONE);
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(listeners_port(&listeners)),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    ASSERT(fd >= 0);
    ck_assert_int_eq(connect(fd, (const void *)&to, sizeof(to)), 0);
    (void)close(fd);
    listeners_close(&listeners);
}
END_TEST

START_TEST(listeners_open__another_ipv6_address_does_not_become_a_wildcard)
{
    struct listeners listeners;
    has_ipv6 = false;
    ck_assert_int_eq(open_at(&listeners, in6addr_loopback), ERROR_UNAVAILABLE);
}
END_TEST

UNIT_MAIN_TIMES(2, "listen_wildcard")
