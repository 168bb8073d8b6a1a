/* address.c - see address.h. */
#include "common/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/quantity.h"

enum { HOST_SIZE = 256 };

bool address_is_valid(const char *address)
{
    const char *colon = strrchr(address, ':');
    u64 port = 0;
    return colon != NULL && colon != address && quantity_parse_u64(colon + 1, &port) && port > 0 &&
           port <= UINT16_MAX;
}

/* The colon before the port, or the end of the text. */
static const char *port_of(const char *address)
{
    const char *colon = strrchr(address, ':');
    return colon != NULL ? colon : address + strlen(address);
}

static void host_of(const char *address, char host[HOST_SIZE])
{
    int size = (int)(port_of(address) - address);
    int bracket = size >= 2 && address[0] == '[';
    (void)snprintf(host, HOST_SIZE, "%.*s", size - 2 * bracket, address + bracket);
}

bool address_is_loopback(const char *address)
{
    char host[HOST_SIZE];
    struct in_addr v4;
    struct in6_addr v6;
    host_of(address, host);
    return strcasecmp(host, "localhost") == 0 ||
           (inet_aton(host, &v4) != 0 && ntohl(v4.s_addr) >> 24 == IN_LOOPBACKNET) ||
           (inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6));
}

bool address_is_ip(const char *address)
{
    char host[HOST_SIZE];
    struct in6_addr bytes;
    host_of(address, host);
    return inet_pton(AF_INET, host, &bytes) == 1 || inet_pton(AF_INET6, host, &bytes) == 1;
}

bool address_is_wildcard(const char *address)
{
    char host[HOST_SIZE];
    struct in_addr v4;
    struct in6_addr v6;
    host_of(address, host);
    return (inet_aton(host, &v4) != 0 && v4.s_addr == INADDR_ANY) ||
           (inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6));
}

bool address_has_name(const char *address, const char *name)
{
    char host[HOST_SIZE];
    host_of(address, host);
    size_t common = u64_min(strlen(host), strlen(name));
    return common > 0 && strncasecmp(host, name, common) == 0 &&
           (host[common] == name[common] || host[common] == '.' || name[common] == '.');
}

void address_complete(const char *host, const char *fallback, char *to, size_t to_size)
{
    struct in6_addr v6;
    const char *colon = strrchr(host, ':');
    if (host[0] == '\0')
        (void)snprintf(to, to_size, "%s", fallback);
    else if (inet_pton(AF_INET6, host, &v6) == 1)
        (void)snprintf(to, to_size, "[%s]%s", host, port_of(fallback));
    else if (colon == NULL || strchr(colon, ']') != NULL)
        (void)snprintf(to, to_size, "%s%s", host, port_of(fallback));
    else
        (void)snprintf(to, to_size, "%s", host);
}

/* Returns an errno, or 0. */
static int interface_address(int family, char host[HOST_SIZE])
{
    struct ifaddrs *all;
    (void)snprintf(host, HOST_SIZE, "%s", family == AF_INET ? "127.0.0.1" : "::1");
    if (getifaddrs(&all) != 0)
        return errno;
    for (const struct ifaddrs *at = all; at != NULL; at = at->ifa_next) {
        const struct sockaddr_in *v4 = (const void *)at->ifa_addr;
        const struct sockaddr_in6 *v6 = (const void *)at->ifa_addr;
        if (at->ifa_addr == NULL || at->ifa_addr->sa_family != family ||
            (at->ifa_flags & (IFF_RUNNING | IFF_LOOPBACK)) != IFF_RUNNING ||
            (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr)))
            continue;
        (void)inet_ntop(family, family == AF_INET ? (const void *)&v4->sin_addr : &v6->sin6_addr,
                        host, HOST_SIZE);
        break;
    }
    freeifaddrs(all);
    return 0;
}

static enum error_code replace_wildcard(char *address, size_t size, const char *other,
                                        struct error *error)
{
    char host[HOST_SIZE];
    char port[HOST_SIZE];
    int failure = 0;
    if (!address_is_wildcard(address))
        return ERROR_NONE;
    if (other[0] != '\0' && !address_is_wildcard(other))
        host_of(other, host);
    else
        failure =
            interface_address(strchr(address, ':') == port_of(address) ? AF_INET : AF_INET6, host);
    if (failure != 0)
        return error_set_errno(error, ERROR_SYSTEM, failure,
                               "%s: name a host in place of the wildcard, or allow AF_NETLINK; "
                               "cannot list the network interfaces",
                               address);
    (void)snprintf(port, sizeof(port), "%s", port_of(address));
    address_complete(host, port, address, size);
    return ERROR_NONE;
}

enum error_code address_replace_wildcards(char *peer, char *client, size_t size,
                                          struct error *error)
{
    enum error_code code = replace_wildcard(peer, size, "", error);
    return code == ERROR_NONE ? replace_wildcard(client, size, peer, error) : code;
}
