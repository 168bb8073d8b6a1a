/* endpoints.c - see endpoints.h. */
#include "server/settings/endpoints.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/address.h"

static int host_size(const char *address)
{
    const char *colon = strrchr(address, ':');
    return colon != NULL ? (int)(colon - address) : 0;
}

u64 endpoint_port(const struct endpoint *endpoint)
{
    int size = host_size(endpoint->address);
    u64 port = 0;
    return size > 0 && quantity_parse_u64(endpoint->address + size + 1, &port) ? port : 0;
}

static void set_port(struct endpoint *endpoint, const char *host_of, u64 port)
{
    (void)snprintf(endpoint->address, sizeof(endpoint->address), "%.*s:%" PRIu64,
                   host_size(host_of), host_of, port);
}

static struct endpoint bound(const char *setting, const char *value, const char *advertised)
{
    struct endpoint endpoint = {.setting = value[0] != '\0' ? setting : "server"};
    address_complete(value, advertised, endpoint.address, ADDRESS_SIZE);
    return endpoint;
}

static struct endpoint http_endpoint(const struct settings_values *values, server_id id)
{
    bool is_fixed = values->http_bind[0] != '\0';
    const char *value = is_fixed ? values->http_bind : values->http_base;
    struct endpoint endpoint = {.setting = is_fixed ? "http-bind" : "http-base"};
    (void)snprintf(endpoint.address, sizeof(endpoint.address), "%s", value);
    if (!is_fixed && address_is_valid(value))
        set_port(&endpoint, value, endpoint_port(&endpoint) + id);
    return endpoint;
}

void endpoints_of(const struct settings_values *values, const struct member *line,
                  struct endpoint endpoints[ENDPOINTS])
{
    const struct sentinel_port *sentinel = &values->clients.sentinel.port;
    const struct endpoint client = bound("client-bind", values->client_bind, line->client_address);
    bool has_client_port = !values->no_clients || values->admin_port;
    endpoints[ENDPOINT_PEER] = bound("peer-bind", values->peer_bind, line->peer_address);
    endpoints[ENDPOINT_CLIENT] = has_client_port ? client : (struct endpoint){.setting = "server"};
    endpoints[ENDPOINT_SENTINEL] = (struct endpoint){.setting = "sentinel-port"};
    if (sentinel->number != 0 && !values->no_clients)
        set_port(&endpoints[ENDPOINT_SENTINEL], client.address,
                 sentinel->number + (sentinel->is_offset ? endpoint_port(&client) : 0));
    endpoints[ENDPOINT_HTTP] = http_endpoint(values, line->id);
}

/* A name whose last label is a number is a port without its host, or a mistyped IPv4 address. */
static bool has_usable_host(const char *address)
{
    int size = host_size(address);
    bool label_is_number = true;
    if (address_is_ip(address) || address_is_loopback(address) || address_is_wildcard(address) ||
        strncmp(address, "*:", 2) == 0 || (address[0] == '[' && strchr(address, '%') != NULL))
        return true;
    for (int i = 0; i < size; i++) {
        int c = (unsigned char)address[i];
        if (!isalnum(c) && strchr("-_.", c) == NULL)
            return false;
        if (c != '.')
            label_is_number &= isdigit(c) != 0;
        else if (i + 1 < size)
            label_is_number = true;
    }
    return !label_is_number;
}

static bool is_any_ipv6(const char *address)
{
    return address_is_wildcard(address) && address[0] == '[';
}

static bool overlap(const struct endpoint *one, const struct endpoint *other)
{
    const char *a = one->address;
    const char *b = other->address;
    if (endpoint_port(one) != endpoint_port(other))
        return false;
    if (strcasecmp(a, b) == 0 || is_any_ipv6(a) || is_any_ipv6(b))
        return true;
    return (address_is_wildcard(a) || address_is_wildcard(b)) && a[0] != '[' && b[0] != '[';
}

enum error_code endpoints_check(const struct endpoint endpoints[ENDPOINTS], struct error *error)
{
    static const char *const ports[ENDPOINTS] = {"peer", "client", "Sentinel", "HTTP"};
    for (u32 i = 0; i < ENDPOINTS; i++) {
        const struct endpoint *endpoint = &endpoints[i];
        if (endpoint->address[0] == '\0')
            continue;
        if (!address_is_valid(endpoint->address))
            return error_set(error, ERROR_CONFIG, "%s: \"%s\" " ADDRESS_RULE, endpoint->setting,
                             endpoint->address);
        if (!has_usable_host(endpoint->address))
            return error_set(error, ERROR_CONFIG, "%s: \"%.*s\" is not a host name or IP address",
                             endpoint->setting, host_size(endpoint->address), endpoint->address);
        for (u32 other = 0; other < i; other++) {
            if (overlap(endpoint, &endpoints[other]))
                return error_set(error, ERROR_CONFIG,
                                 "%s: %" PRIu64 " is already the %s port; choose another",
                                 endpoint->setting, endpoint_port(endpoint), ports[other]);
        }
    }
    return ERROR_NONE;
}

enum error_code endpoints_check_all(const struct settings_values *values, struct error *error)
{
    for (u32 i = 0; i < values->configuration.count; i++) {
        const struct member *line = &values->configuration.members[i];
        struct endpoint endpoints[ENDPOINTS];
        endpoints_of(values, line, endpoints);
        if (endpoints_check(endpoints, error) != ERROR_NONE)
            return error_add(error, "server %" PRIu32 " could not start", line->id);
    }
    const char *base = values->http_base;
    if (values->http_bind[0] == '\0' && values->http_token_file[0] == '\0' && address_is_ip(base) &&
        !address_is_loopback(base))
        return error_set(error, ERROR_CONFIG, ENDPOINT_NEEDS_TOKEN, base);
    return ERROR_NONE;
}
