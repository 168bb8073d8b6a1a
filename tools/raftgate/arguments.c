/* arguments.c - see arguments.h. */
#include "tools/raftgate/arguments.h"

#include <argp.h>
#include <stdlib.h>

#include "common/address.h"
#include "common/memory_limit.h"
#include "common/quantity.h"
#include "server/include/mailraft.h"

constexpr u64 MEMORY_BYTES_MIN = MIB;

enum : int {
    KEY_LISTEN = 'l',
    KEY_SOCKET_MODE = 256,
    KEY_PREFER_FIRST,
    KEY_MEMORY,
    KEY_HTTP,
    KEY_TLS,
    KEY_CACERT,
    KEY_CERT,
    KEY_KEY,
    KEY_TLS_NAME,
    KEY_NO_VERIFY_NAME
};

const char *argp_program_version = "mailraft " MAILRAFT_VERSION;

static const struct argp_option option_table[] = {
    {"listen", KEY_LISTEN, "ADDRESS", 0,
     "accept clients at PORT on localhost, at HOST:PORT, or at a Unix socket whose path contains a "
     "slash; repeatable (default: localhost:6379)",
     1},
    {"socket-mode", KEY_SOCKET_MODE, "MODE", 0,
     "permissions of a Unix socket, in octal (default: 660)", 1},
    {"prefer-first", KEY_PREFER_FIRST, nullptr, 0,
     "when choosing a server, take the first HOST that is ready instead of the leader", 1},
    {"memory", KEY_MEMORY, "SIZE", 0,
     "disconnect the largest client when all clients together hold more (default: 1GiB, or half of "
     "the memory of a smaller host or container)",
     1},
    {"http", KEY_HTTP, "ADDRESS", 0,
     "serve /livez, /readyz and /metrics at PORT on localhost, or at HOST:PORT (default: off)", 1},
    {nullptr, 0, nullptr, 0, "TLS towards the servers, which each of these options turns on:", 2},
    {"tls", KEY_TLS, nullptr, 0, "use TLS with the defaults below", 2},
    {"cacert", KEY_CACERT, "FILE", 0,
     "trust this CA (default: $MAILRAFT_CACERT, or else the system's CAs)", 2},
    {"cert", KEY_CERT, "FILE", 0,
     "client certificate, for tls-auth-clients (default: $MAILRAFT_CERT)", 2},
    {"key", KEY_KEY, "FILE", 0, "private key of the client certificate (default: $MAILRAFT_KEY)",
     2},
    {"tls-name", KEY_TLS_NAME, "NAME", 0,
     "expect NAME in the servers' certificates instead of their HOST (default: $MAILRAFT_TLS_NAME)",
     2},
    {"no-verify-name", KEY_NO_VERIFY_NAME, nullptr, 0,
     "accept any name in the servers' certificates, but still check their CA (or set "
     "MAILRAFT_NO_VERIFY_NAME=yes)",
     2},
    {}};

static const char documentation[] =
    "Make a cluster look like one Redis server that never stops.\v"
    "Run raftgate beside an application, and point any Redis client at it. When a server fails or "
    "restarts, raftgate moves its clients to another one. They stay connected, and each write is "
    "executed once. It has no data and no login: clients log in as they would at a server.\n\n"
    "Name the client port of every server; PORT defaults to 6001. A name stands for all of its "
    "addresses, and is resolved again every few seconds. Lists with commas, and redis:// and "
    "rediss:// URLs, also work. The cluster must be at feature level 13 or higher.\n\n"
    "SIGTERM and SIGINT stop raftgate after the outstanding replies, within 10 seconds. SIGHUP "
    "reloads the certificates, which also happens when their files change.\n\n"
    "Examples:\n"
    "  $ raftgate 10.0.0.1 10.0.0.2 10.0.0.3\n"
    "  $ raftgate localhost:6001 localhost:6002 localhost:6003\n"
    "  $ raftgate --cacert ca.pem --listen /run/redis.sock db.example.com\n\n"
    "Exit status: 0 stopped by a signal; 64 usage error; 69 cannot listen; 71 system error; 78 "
    "unusable certificate or listening address.";

static void add_endpoints(struct argp_state *state, const char *option, const char *text,
                          enum endpoint_use use, struct endpoint *endpoints, u32 *count,
                          u32 capacity)
{
    struct error error;
    if (use != ENDPOINT_SERVER && text[strspn(text, ",; \t\r\n")] == '\0')
        argp_error(state, "%sexpected an address", option);
    if (endpoints_parse(text, use, endpoints, count, capacity, &error) != ERROR_NONE)
        argp_error(state, "%s%s", option, error.text);
}

static u32 parse_mode(struct argp_state *state, const char *text)
{
    size_t length = strspn(text, "01234567");
    unsigned long mode = strtoul(text, nullptr, 8);
    if (length < 3 || text[length] != '\0' || mode > 0777)
        argp_error(state, "--socket-mode: expected permissions in octal, such as 660");
    return (u32)mode;
}

static void set_tls_name(struct argp_state *state, struct tls_files *tls, const char *name)
{
    if (tls->server_name != nullptr && (tls->server_name[0] == '\0') != (name[0] == '\0'))
        argp_error(state, "--tls-name and --no-verify-name are mutually exclusive");
    tls->server_name = name;
}

static bool is_own_address(const char *host, const char *listen)
{
    bool is_local = address_is_wildcard(listen) || strncmp(listen, "localhost:", 10) == 0;
    bool names_local = strncmp(host, "localhost:", 10) == 0 ||
                       strncmp(host, "127.0.0.1:", 10) == 0 || strncmp(host, "[::1]:", 6) == 0;
    return strcmp(host, listen) == 0 ||
           (is_local && names_local && strcmp(strrchr(host, ':'), strrchr(listen, ':')) == 0);
}

static void finish(struct argp_state *state, struct arguments *arguments)
{
    if (arguments->host_count == 0)
        argp_error(state, "name the servers, as in: raftgate 10.0.0.1 10.0.0.2 10.0.0.3");
    if (arguments->listen_count == 0)
        arguments->listens[arguments->listen_count++] = (struct endpoint){.text = "localhost:6379"};
    for (u32 i = 0; i < arguments->host_count; i++) {
        const struct endpoint *host = &arguments->hosts[i];
        arguments->uses_tls |= host->uses_tls;
        for (u32 j = 0; j < arguments->listen_count; j++) {
            if (!arguments->listens[j].is_path &&
                is_own_address(host->text, arguments->listens[j].text))
                argp_error(state,
                           "%s is where raftgate itself would listen; name the servers' client "
                           "ports, or choose another port with --listen",
                           host->text);
        }
    }
    struct tls_files *tls = &arguments->tls;
    tls_files_find(tls);
    arguments->uses_tls |= tls->authorities != nullptr && tls->authorities[0] != '\0';
    bool has_certificate = tls->certificate != nullptr && tls->certificate[0] != '\0';
    if (arguments->uses_tls && has_certificate != (tls->key != nullptr && tls->key[0] != '\0'))
        argp_error(state, "--cert and --key must be given together");
}

static error_t parse(int key, char *value, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    arguments->uses_tls |= key >= KEY_TLS && key <= KEY_NO_VERIFY_NAME;
    switch (key) {
    case ARGP_KEY_ARG:
        add_endpoints(state, "", value, ENDPOINT_SERVER, arguments->hosts, &arguments->host_count,
                      HOSTS_MAX);
        return 0;
    case KEY_LISTEN:
        add_endpoints(state, "--listen: ", value, ENDPOINT_LISTEN, arguments->listens,
                      &arguments->listen_count, GATEWAY_LISTENERS_MAX);
        return 0;
    case KEY_HTTP:
        add_endpoints(state, "--http: ", value, ENDPOINT_HTTP, &arguments->http, &(u32){0}, 1);
        return 0;
    case KEY_SOCKET_MODE:
        arguments->socket_mode = parse_mode(state, value);
        return 0;
    case KEY_PREFER_FIRST:
        arguments->prefers_first = true;
        return 0;
    case KEY_MEMORY:
        if (!quantity_parse_bytes(value, &arguments->memory_bytes) ||
            arguments->memory_bytes < MEMORY_BYTES_MIN)
            argp_error(state, "--memory: expected a size of at least 1MiB, such as 256MiB");
        return 0;
    case KEY_TLS:
        return 0;
    case KEY_CACERT:
        arguments->tls.authorities = value;
        return 0;
    case KEY_CERT:
        arguments->tls.certificate = value;
        return 0;
    case KEY_KEY:
        arguments->tls.key = value;
        return 0;
    case KEY_TLS_NAME:
        if (value[0] == '\0' || value[0] == '.' || strlen(value) >= TLS_NAME_SIZE)
            argp_error(state, "--tls-name: expected a host name or an IP address");
        set_tls_name(state, &arguments->tls, value);
        return 0;
    case KEY_NO_VERIFY_NAME:
        set_tls_name(state, &arguments->tls, "");
        return 0;
    case ARGP_KEY_END:
        finish(state, arguments);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Disconnecting one client is better than being killed with all of them. */
static u64 default_memory_bytes(void)
{
    struct error ignored = {};
    u64 limit = memory_limit_bytes(&ignored);
    return limit == 0 ? GATEWAY_MEMORY_BYTES : u64_min(GATEWAY_MEMORY_BYTES, limit / 2);
}

void arguments_parse(int count, char **words, struct arguments *arguments)
{
    static const struct argp argp = {.options = option_table,
                                     .parser = parse,
                                     .args_doc = "HOST[:PORT]...",
                                     .doc = documentation};
    *arguments = (struct arguments){.socket_mode = 0660, .memory_bytes = default_memory_bytes()};
    (void)argp_parse(&argp, count, words, 0, nullptr, arguments);
}
