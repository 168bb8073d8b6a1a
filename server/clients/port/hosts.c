/* hosts.c - see hosts.h. */
#include "server/clients/port/hosts.h"

#include <netinet/in.h>
#include <string.h>

#include "common/check.h"
#include "common/memory.h"
#include "common/sockets.h"

/* The address is that of IPv4, or the first half of one of IPv6. */
struct host {
    struct host *next; /* in its bucket */
    u64 address;
    bool is_v4;
    u32 connections;
};

void hosts_init(struct hosts *hosts, u32 connections_max)
{
    *hosts = (struct hosts){.connections_max = connections_max};
    if (connections_max > 0)
        hosts->buckets = memory_alloc_zero(HOST_BUCKETS, sizeof(*hosts->buckets));
}

void hosts_deinit(struct hosts *hosts)
{
    for (u32 i = 0; hosts->buckets != NULL && i < HOST_BUCKETS; i++)
        ASSERT(hosts->buckets[i] == NULL);
    memory_free(hosts->buckets);
}

static bool read_address(int fd, struct host *host)
{
    struct sockaddr_storage peer;
    if (!sockets_address(fd, true, &peer))
        return false;
    const struct sockaddr_in *v4 = (const void *)&peer;
    const struct sockaddr_in6 *v6 = (const void *)&peer;
    u32 short_address = v4->sin_addr.s_addr;
    host->is_v4 = peer.ss_family == AF_INET;
    if (peer.ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
        host->is_v4 = true;
        memcpy(&short_address, v6->sin6_addr.s6_addr + 12, sizeof(short_address));
    }
    if (host->is_v4)
        host->address = short_address;
    else
        memcpy(&host->address, v6->sin6_addr.s6_addr, sizeof(host->address));
    return host->is_v4 || peer.ss_family == AF_INET6;
}

static struct host **bucket_of(const struct hosts *hosts, u64 address)
{
    return &hosts->buckets[(address * 0x9E3779B97F4A7C15U) >> 54];
}

bool hosts_enter(struct hosts *hosts, int fd, struct host **host)
{
    struct host wanted = {0};
    *host = NULL;
    if (hosts->connections_max == 0 || !read_address(fd, &wanted))
        return true;
    struct host **bucket = bucket_of(hosts, wanted.address);
    struct host *found = *bucket;
    while (found != NULL && (found->address != wanted.address || found->is_v4 != wanted.is_v4))
        found = found->next;
    if (found == NULL) {
        found = memory_alloc(sizeof(*found));
        *found = wanted;
        found->next = *bucket;
        *bucket = found;
    }
    if (found->connections == hosts->connections_max)
        return false;
    found->connections++;
    *host = found;
    return true;
}

void hosts_leave(struct hosts *hosts, struct host *host)
{
    if (host == NULL || --host->connections > 0)
        return;
    struct host **link = bucket_of(hosts, host->address);
    while (*link != host)
        link = &(*link)->next;
    *link = host->next;
    memory_free(host);
}

bool hosts_is_local(const struct sockaddr_storage *peer)
{
    const struct sockaddr_in *v4 = (const void *)peer;
    const struct sockaddr_in6 *v6 = (const void *)peer;
    if (peer->ss_family == AF_INET)
        return ntohl(v4->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
    if (peer->ss_family != AF_INET6)
        return false;
    return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr) ||
           (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr) && v6->sin6_addr.s6_addr[12] == IN_LOOPBACKNET);
}
