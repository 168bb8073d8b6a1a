/* hosts.c - see hosts.h. */
#include "server/clients/port/hosts.h"

#include <netinet/in.h>
#include <string.h>

#include "common/check.h"
#include "common/memory.h"
#include "common/sockets.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* The address is that of IPv4, or the first half of one of IPv6. */
struct host {
    struct topic_link link;
    u64 address;
    bool is_v4;
    u32 connections;
};

void hosts_init(struct hosts *hosts, u32 connections_max)
{
    *hosts = (struct hosts){.connections_max = connections_max};
}

void hosts_deinit(struct hosts *hosts)
{
    ASSERT(hosts->table.count == 0);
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

static struct host *find_or_add(struct hosts *hosts, const struct host *wanted)
{
    u64 hash = XXH3_64bits(&wanted->address, sizeof(wanted->address));
    for (struct topic_link *link = topic_table_first(&hosts->table, hash); link != NULL;
         link = topic_table_next(link)) {
        struct host *host = CONTAINER_OF(link, struct host, link);
        if (host->address == wanted->address && host->is_v4 == wanted->is_v4)
            return host;
    }
    struct host *host = memory_alloc(sizeof(*host));
    *host = *wanted;
    topic_table_add(&hosts->table, &host->link, hash);
    return host;
}

bool hosts_enter(struct hosts *hosts, int fd, struct host **host)
{
    struct host wanted = {0};
    *host = NULL;
    if (hosts->connections_max == 0 || !read_address(fd, &wanted))
        return true;
    struct host *found = find_or_add(hosts, &wanted);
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
    topic_table_remove(&hosts->table, &host->link);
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
