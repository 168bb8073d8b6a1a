/* haproxy.c - see haproxy.h.
 *
 * After a reload, HAProxy's old process keeps the open connections but sends no health checks.
 * hard-stop-after would end them, and with them every command in flight, at each change of members.
 * So the kernel watches each connection instead. */
#include "tools/raftctl/deploy/haproxy.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <string.h>

#include "common/address.h"
#include "common/text_file.h"

enum {
    CHECK_INTERVAL_MS = 500,
    SERVER_SILENCE_S_MIN = 20,
    KEEPALIVE_S_MAX = 32767 /* the kernel's limit */
};

/* HAProxy must not cut a server's connections during an election or a graceful stop. */
static u64 tolerated_check_failures(const struct settings_values *values)
{
    const u64 interval_ns = CHECK_INTERVAL_MS * NS_PER_MS;
    u64 ns = u64_max(2 * values->stop_grace, 4 * values->server.election_timeout_ns_max);
    return u64_max(4, (ns + interval_ns - 1) / interval_ns);
}

/* "transparent" lets HAProxy bind an address that the host gets later. */
static void write_bind(const struct haproxy *haproxy, const char *port, struct buffer *text)
{
    if (haproxy->address != NULL)
        buffer_append_format(text, "    bind %s:%s transparent", haproxy->address->bracketed, port);
    else
        buffer_append_format(text, "    bind [::]:%s v4v6", port);
}

/* Probes from half of `silence_s` on. The connection's tcp-ut then ends it. */
static void write_keepalive(const char *side, u64 silence_s, struct buffer *text)
{
    buffer_append_format(text, "    %stcpka-idle %" PRIu64 "s\n    %stcpka-intvl %" PRIu64 "s\n",
                         side, u64_min(silence_s / 2, KEEPALIVE_S_MAX), side,
                         u64_min(u64_max(1, silence_s / 10), KEEPALIVE_S_MAX));
}

static void write_timeouts(const struct haproxy *haproxy, struct buffer *text)
{
    u64 fall = tolerated_check_failures(haproxy->values);
    u64 client_s = 2 * ((haproxy->values->clients.stall_ns_max + NS_PER_S - 1) / NS_PER_S);
    u64 server_s = u64_max(SERVER_SILENCE_S_MIN, 2 * fall * CHECK_INTERVAL_MS / 1000);
    write_bind(haproxy, "6379", text);
    buffer_append_format(text,
                         " tcp-ut %" PRIu64 "s\n"
                         "    mode tcp\n"
                         "    option tcplog\n"
                         "    balance roundrobin\n"
                         "    option redispatch 1\n"
                         "    timeout connect 1s\n"
                         "    # Subscribers and blocked clients can be silent for days.\n"
                         "    timeout client 24d\n"
                         "    timeout server 24d\n"
                         "    # A worker on a dead host would take the next job.\n"
                         "    option tcpka\n",
                         client_s);
    write_keepalive("cli", client_s, text);
    buffer_append_string(text, "    # Connections from before a reload have no health checks.\n");
    write_keepalive("srv", server_s, text);
    buffer_append_format(
        text,
        "    default-server tcp-ut %" PRIu64 "s\n"
        "    option httpchk GET /readyz?balancer\n"
        "    # Otherwise a distant server must connect and reply within one interval.\n"
        "    timeout check 1s\n"
        "    # After a 404, the server closes its connections once it has replied.\n"
        "    http-check disable-on-404\n"
        "    # Start even if the name of a lost server no longer resolves.\n"
        "    default-server init-addr libc,none\n"
        "    # A frozen or unreachable server cannot close its own connections.\n"
        "    default-server check inter %dms fall %" PRIu64
        " rise 2 on-marked-down shutdown-sessions\n",
        server_s, CHECK_INTERVAL_MS, fall);
}

/* HAProxy's own resolver knows neither /etc/hosts nor search domains, and disables a server whose
 * name it cannot find. So a named server has a second line for it. */
static void write_servers(const struct haproxy *haproxy, struct buffer *text)
{
    const struct configuration *members = &haproxy->values->configuration;
    bool has_names = false;
    for (u32 i = 0; i < members->count; i++)
        buffer_append_format(text, "    server s%u %s port %s\n", members->members[i].id,
                             members->members[i].client_address, haproxy->check_port);
    for (u32 i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        if (address_is_ip(member->client_address))
            continue;
        if (!has_names)
            buffer_append_string(text,
                                 "    # The lines above are resolved once; these follow DNS.\n");
        has_names = true;
        buffer_append_format(text,
                             "    server d%u %s port %s init-addr none resolvers mailraft "
                             "resolve-prefer ipv4 resolve-opts allow-dup-ip\n",
                             member->id, member->client_address, haproxy->check_port);
    }
    if (has_names)
        buffer_append_string(text, "resolvers mailraft\n"
                                   "    parse-resolv-conf\n"
                                   "    timeout resolve 5s\n"
                                   "    # Keep the last address while DNS fails.\n"
                                   "    hold nx 20d\n"
                                   "    hold other 20d\n"
                                   "    hold refused 20d\n"
                                   "    hold timeout 20d\n");
}

static void write_metrics(const struct haproxy *haproxy, struct buffer *text)
{
    u8 digest[SHA256_DIGEST_LENGTH] = {0};
    (void)SHA256((const u8 *)haproxy->token, text_file_trimmed_size(haproxy->token), digest);
    buffer_append_string(text, "frontend mailraft-metrics\n");
    write_bind(haproxy, HAPROXY_METRICS_PORT, text);
    buffer_append_string(text, "\n"
                               "    mode http\n"
                               "    option dontlog-normal\n"
                               "    timeout client 10s\n"
                               "    # Old processes must not answer after a reload.\n"
                               "    option httpclose\n"
                               "    acl has_token http_auth_bearer,sha2(256),hex -m str ");
    for (size_t i = 0; i < sizeof(digest); i++)
        buffer_append_format(text, "%02X", digest[i]);
    buffer_append_string(text, "\n"
                               "    http-request deny unless has_token\n"
                               "    http-request use-service prometheus-exporter\n");
}

void haproxy_write_config(const struct haproxy *haproxy, struct buffer *text)
{
    buffer_append_string(text, "listen mailraft\n");
    write_timeouts(haproxy, text);
    write_servers(haproxy, text);
    write_metrics(haproxy, text);
}

u32 haproxy_write_names(const struct haproxy *haproxy, struct buffer *text)
{
    const struct configuration *members = &haproxy->values->configuration;
    u32 count = 0;
    for (u32 i = 0; i < members->count; i++) {
        struct host host;
        struct error ignored; /* the servers' bundles report it */
        if (host_of_address(members->members[i].client_address, &host, &ignored) == ERROR_NONE &&
            host.kind == HOST_NAME) {
            buffer_append_format(text, " %s", host.text);
            count++;
        }
    }
    return count;
}

void haproxy_write_drop_in(const struct haproxy *haproxy, struct buffer *text)
{
    struct buffer names = {0};
    buffer_append_string(text,
                         "# Written by raftctl deploy. HAProxy reads resolv.conf only when it "
                         "starts, so it waits for DNS\n# if all servers are given by name.\n");
    if (haproxy_write_names(haproxy, &names) == haproxy->values->configuration.count)
        buffer_append_format(text,
                             "[Service]\nExecStartPre=/bin/sh -c 'until getent hosts%.*s | grep -q "
                             ".; do sleep 1; done'\n",
                             (int)names.size, (const char *)names.data);
    buffer_deinit(&names);
}
