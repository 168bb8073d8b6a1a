/* hosts.c - see hosts.h. */
#include "tools/raftgate/hosts.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/resolver.h"
#include "tools/raftgate/listen.h"

constexpr u64 LOOKUP_NS = 5 * NS_PER_S;
/* While a server is missing, since a restarted container often has a new address. */
constexpr u64 LOOKUP_NS_SOON = NS_PER_S;
constexpr u64 POLL_NS = 10 * NS_PER_MS;
/* The first list waits this long for slow lookups, so that the first choice sees all servers. */
constexpr u64 FIRST_LIST_NS = 250 * NS_PER_MS;

struct host {
    const char *name;
    struct resolver resolver;
    struct addrinfo *found; /* NULL: no lookup has succeeded */
    u64 looked_ns;          /* when the last lookup ended; 0: none has */
    bool has_failed;
};

struct hosts {
    struct report *report;
    u64 first_list_ns;
    u64 due_ns;
    bool has_logged_excess;
    u32 count;
    struct host each[];
};

struct hosts *hosts_create(const struct endpoint *endpoints, u32 count, struct report *report)
{
    struct hosts *hosts = memory_alloc_zero(1, sizeof(*hosts) + count * sizeof(hosts->each[0]));
    hosts->report = report;
    hosts->first_list_ns = clock_monotonic_ns() + FIRST_LIST_NS;
    hosts->count = count;
    for (u32 i = 0; i < count; i++)
        hosts->each[i].name = endpoints[i].text;
    return hosts;
}

void hosts_destroy(struct hosts *hosts)
{
    for (u32 i = 0; i < hosts->count; i++) {
        resolver_deinit(&hosts->each[i].resolver);
        if (hosts->each[i].found != nullptr)
            freeaddrinfo(hosts->each[i].found);
    }
    memory_free(hosts);
}

static void look_up(struct hosts *hosts, struct host *host, u64 now_ns)
{
    struct addrinfo *found = nullptr;
    struct error error;
    enum error_code code = resolver_ask(&host->resolver, host->name, false, -1, 0, &found, &error);
    if (host->resolver.question != nullptr)
        return;
    if (code != ERROR_NONE && !host->has_failed)
        REPORT(hosts->report, REPORT_WARN, "gateway", "cannot %s; trying again every second",
               error.text);
    host->has_failed = code != ERROR_NONE;
    host->looked_ns = now_ns;
    if (host->has_failed)
        return;
    if (host->found != nullptr)
        freeaddrinfo(host->found);
    host->found = found;
}

static bool describe(const struct addrinfo *info, struct gateway_server *server)
{
    char host[64];
    char port[8];
    if (getnameinfo(info->ai_addr, info->ai_addrlen, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return false;
    (void)snprintf(server->address, sizeof(server->address),
                   info->ai_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
    return true;
}

static void set_servers(struct hosts *hosts, struct gateway *gateway)
{
    struct gateway_server servers[GATEWAY_SERVERS_MAX];
    u32 count = 0;
    bool has_excess = false;
    for (u32 i = 0; i < hosts->count; i++) {
        const struct host *host = &hosts->each[i];
        for (const struct addrinfo *info = host->found; info != nullptr; info = info->ai_next) {
            has_excess |= count == GATEWAY_SERVERS_MAX;
            if (has_excess)
                break;
            servers[count] = (struct gateway_server){.rank = i};
            (void)snprintf(servers[count].name, GATEWAY_NAME_SIZE, "%s", host->name);
            count += describe(info, &servers[count]);
        }
    }
    if (has_excess && !hosts->has_logged_excess)
        REPORT(hosts->report, REPORT_WARN, "gateway",
               "the HOSTs have more than %u addresses; the rest are ignored", GATEWAY_SERVERS_MAX);
    hosts->has_logged_excess = has_excess;
    gateway_set_servers(gateway, servers, count);
}

int hosts_refresh(struct hosts *hosts, struct gateway *gateway)
{
    u64 now_ns = clock_monotonic_ns();
    if (now_ns < hosts->due_ns)
        return poller_timeout_ms(hosts->due_ns, now_ns);
    struct gateway_counters counters;
    gateway_count(gateway, &counters);
    bool lacks_server = counters.servers_connected < counters.servers;
    bool may_list = true;
    hosts->due_ns = now_ns + LOOKUP_NS_SOON;
    for (u32 i = 0; i < hosts->count; i++) {
        struct host *host = &hosts->each[i];
        u64 interval_ns = lacks_server || host->has_failed ? LOOKUP_NS_SOON : LOOKUP_NS;
        if (host->resolver.question != nullptr || host->looked_ns == 0 ||
            now_ns - host->looked_ns >= interval_ns)
            look_up(hosts, host, now_ns);
        if (host->resolver.question != nullptr)
            hosts->due_ns = now_ns + POLL_NS;
        may_list &= host->looked_ns != 0 || now_ns >= hosts->first_list_ns;
    }
    if (may_list)
        set_servers(hosts, gateway);
    return poller_timeout_ms(hosts->due_ns, now_ns);
}

int hosts_dial([[maybe_unused]] void *context, const struct gateway_server *server)
{
    struct resolver resolver = {};
    struct addrinfo *found = nullptr;
    struct error error;
    enum error_code code = resolver_ask(&resolver, server->address, false, -1, 0, &found, &error);
    resolver_deinit(&resolver);
    if (code != ERROR_NONE) {
        errno = EADDRNOTAVAIL;
        return -1;
    }
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int failure = fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0 ? 0 : errno;
    freeaddrinfo(found);
    if (failure != 0 && failure != EINPROGRESS) {
        sockets_close(fd);
        errno = failure;
        return -1;
    }
    listen_tune(fd);
    return fd;
}
