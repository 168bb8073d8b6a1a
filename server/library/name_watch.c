/* name_watch.c - see name_watch.h. */
#include "server/library/name_watch.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/address.h"

#define INTERVAL_NS (5 * NS_PER_S)

enum { IP_SIZE = 64 };

void name_watch_init(struct name_watch *watch, struct peers *peers, struct report *report)
{
    *watch = (struct name_watch){.peers = peers, .report = report};
    mutex_init(&watch->lock);
}

void name_watch_deinit(struct name_watch *watch)
{
    if (watch->peers == NULL)
        return;
    resolver_deinit(&watch->resolver);
    mutex_deinit(&watch->lock);
    watch->peers = NULL;
}

void name_watch_add(struct name_watch *watch, struct watched_port port)
{
    ASSERT(watch->port_count < WATCHED_PORTS_MAX);
    if (!address_is_ip(port.address) && !address_is_loopback(port.address) &&
        !address_is_wildcard(port.address))
        watch->ports[watch->port_count++] = port;
}

void name_watch_warning(struct name_watch *watch, char warning[HEALTH_WHY_SIZE])
{
    mutex_lock(&watch->lock);
    memcpy(warning, watch->warning, HEALTH_WHY_SIZE);
    mutex_unlock(&watch->lock);
}

/* ---- addresses ---- */

static const char *ip_of(const struct addrinfo *info, char ip[IP_SIZE])
{
    if (getnameinfo(info->ai_addr, info->ai_addrlen, ip, IP_SIZE, NULL, 0, NI_NUMERICHOST) != 0)
        ip[0] = '\0';
    return ip;
}

static bool is_loopback(const char *ip)
{
    return strncmp(ip, "127.", 4) == 0 || strcmp(ip, "::1") == 0;
}

static bool listens_on(const struct watched_port *port, const char *ip)
{
    for (const char *at = port->listening; *at != '\0'; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ",");
        if (size == strlen(ip) && memcmp(at, ip, size) == 0)
            return true;
        at += size;
    }
    return false;
}

static int host_size(const char *address)
{
    return (int)u64_min((u64)(strrchr(address, ':') - address), 40);
}

/* ---- one check ---- */

/* `warning` is NULL if the name service gave no answer, which leaves the last result in place. */
static void conclude(struct name_watch *watch, const char *warning, u64 now_ns)
{
    watch->due_ns = now_ns + INTERVAL_NS;
    watch->step = 0;
    watch->on_loopback = NULL;
    if (warning == NULL || strcmp(warning, watch->warning) == 0) /* only this thread writes it */
        return;
    mutex_lock(&watch->lock);
    (void)snprintf(watch->warning, sizeof(watch->warning), "%s", warning);
    mutex_unlock(&watch->lock);
    if (warning[0] != '\0')
        REPORT(watch->report, REPORT_WARN, "raftd", "%s event=address_mismatch", warning);
    else
        REPORT(watch->report, REPORT_INFO, "raftd",
               "this server's name leads to its listening address again event=address_matches");
}

/* `found` is NULL for an unknown name. */
static void check_port(struct name_watch *watch, const struct watched_port *port,
                       const struct addrinfo *found, u64 now_ns)
{
    char ip[IP_SIZE];
    char warning[HEALTH_WHY_SIZE];
    bool listens = false;
    bool listens_publicly = false;
    for (const struct addrinfo *info = found; info != NULL; info = info->ai_next) {
        bool matches = listens_on(port, ip_of(info, ip));
        listens |= matches;
        listens_publicly |= matches && !is_loopback(ip);
    }
    if (listens && !listens_publicly && watch->on_loopback == NULL)
        watch->on_loopback = port;
    if (listens)
        return;
    (void)snprintf(
        warning, sizeof(warning),
        "%.*s now resolves to %.39s, but this server listens on %.39s: %s, or " HEALTH_SET_BIND,
        host_size(port->address), port->address, found != NULL ? ip_of(found, ip) : "no address",
        port->listening, found != NULL ? "restart it" : "restore the name");
    conclude(watch, warning, now_ns);
}

static void check_peer(struct name_watch *watch, const struct addrinfo *found, u64 now_ns)
{
    const struct watched_port *port = watch->on_loopback;
    char ip[IP_SIZE];
    char warning[HEALTH_WHY_SIZE];
    for (const struct addrinfo *info = found; info != NULL; info = info->ai_next) {
        if (is_loopback(ip_of(info, ip)))
            return;
    }
    if (found == NULL)
        return;
    (void)snprintf(warning, sizeof(warning),
                   "%.*s " HEALTH_ON_LOOPBACK
                   " (%.24s) here, so other hosts cannot connect: correct "
                   "/etc/hosts or " HEALTH_SET_BIND ", and restart",
                   host_size(port->address), port->address, port->listening);
    conclude(watch, warning, now_ns);
}

/* The address that the current step resolves; false: the check is complete. */
static bool address_of_step(struct name_watch *watch, char address[ADDRESS_SIZE])
{
    if (watch->step < watch->port_count) {
        (void)snprintf(address, ADDRESS_SIZE, "%s", watch->ports[watch->step].address);
        return true;
    }
    return watch->on_loopback != NULL &&
           peers_dialled_address(watch->peers, watch->step - watch->port_count, address);
}

void name_watch_look(struct name_watch *watch, u64 now_ns)
{
    char address[ADDRESS_SIZE];
    struct addrinfo *found = NULL;
    struct error error;
    if (watch->port_count == 0 || now_ns < watch->due_ns)
        return;
    if (!address_of_step(watch, address)) {
        conclude(watch, "", now_ns);
        return;
    }
    enum error_code code = resolver_ask(&watch->resolver, address, false, -1, 0, &found, &error);
    if (code != ERROR_NONE && watch->resolver.question != NULL)
        return; /* the lookup continues in the background */
    u32 step = watch->step++;
    if (step >= watch->port_count)
        check_peer(watch, found, now_ns);
    else if (code == ERROR_NONE || code == ERROR_CONFIG)
        check_port(watch, &watch->ports[step], found, now_ns);
    else
        conclude(watch, NULL, now_ns);
    if (found != NULL)
        freeaddrinfo(found);
}
