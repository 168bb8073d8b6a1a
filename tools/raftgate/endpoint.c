/* endpoint.c - see endpoint.h. */
#include "tools/raftgate/endpoint.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>

#include "common/memory.h"
#include "common/quantity.h"
#include "common/resolver.h"

#define BLANKS " \t\r\n"
#define DIGITS "0123456789"

/* The client port of a deployed server, and the port that Redis clients and URLs assume. */
#define SERVER_PORT "6001"
#define REDIS_PORT  "6379"

static bool skip_prefix(char **text, const char *prefix)
{
    bool has_it = strncasecmp(*text, prefix, strlen(prefix)) == 0;
    if (has_it)
        *text += strlen(prefix);
    return has_it;
}

static bool consists_of(const char *text, const char *characters)
{
    return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

/* It may have a zone, as in fe80::1%eth0. */
static bool is_ipv6(const char *host)
{
    char bare[INET6_ADDRSTRLEN + 1];
    struct in6_addr bytes;
    (void)snprintf(bare, sizeof(bare), "%.*s", (int)strcspn(host, "%"), host);
    return inet_pton(AF_INET6, bare, &bytes) == 1;
}

/* The resolver would read 10.0.1 as 10.0.0.1, and 010.0.0.1 as 8.0.0.1. */
static bool is_host(const char *host)
{
    struct in_addr bytes;
    if (consists_of(host, DIGITS "."))
        return inet_pton(AF_INET, host, &bytes) == 1;
    for (const char *at = host; *at != '\0'; at++) {
        if (!isalnum((u8)*at) && strchr("-_.", *at) == nullptr)
            return false;
    }
    return isalnum((u8)host[0]) || host[0] == '_';
}

/* Cuts `text` into a host, which it returns, and a port, if there is one. */
static char *split_port(char *text, const char **port)
{
    char *end = text[0] == '[' ? strchr(text, ']') : nullptr;
    if (end != nullptr && (end[1] == '\0' || end[1] == ':')) {
        if (end[1] == ':')
            *port = end + 2;
        *end = '\0';
        return text + 1;
    }
    char *colon = strchr(text, ':');
    if (colon != nullptr && colon == strrchr(text, ':')) {
        *colon = '\0';
        *port = colon + 1;
    }
    return text;
}

/* `port` is the default; NULL: there is none. */
static enum error_code parse_address(char *text, enum endpoint_use use, const char *port,
                                     struct endpoint *endpoint, struct error *error)
{
    const char *host = "localhost";
    bool is_bracketed = text[0] == '[';
    if (!consists_of(text, DIGITS))
        host = split_port(text, &port);
    else if (use == ENDPOINT_SERVER)
        return error_set(error, ERROR_USAGE, "a port needs a host: write HOST:%.8s", text);
    else
        port = text;
    if (use != ENDPOINT_SERVER && (host[0] == '\0' || strcmp(host, "*") == 0))
        host = "::";
    u64 number = 0;
    const char *last_colon = strrchr(host, ':');
    if (!is_host(host) && !is_ipv6(host))
        return error_set(error, ERROR_USAGE, "expected a host name or an IP address, as HOST:PORT");
    if (!is_bracketed && last_colon != nullptr && strlen(last_colon + 1) == 4 &&
        consists_of(last_colon + 1, DIGITS))
        return error_set(error, ERROR_USAGE,
                         "put an IPv6 address in brackets, as [ADDRESS] or [ADDRESS]:PORT");
    if (strlen(host) >= RESOLVER_HOST_SIZE)
        return error_set(error, ERROR_USAGE, "the host is longer than %d characters",
                         RESOLVER_HOST_SIZE - 1);
    if (port == nullptr || !quantity_parse_u64(port, &number) || number == 0 || number > UINT16_MAX)
        return error_set(error, ERROR_USAGE, "expected HOST:PORT, with a port of 1..65535");
    (void)snprintf(endpoint->text, sizeof(endpoint->text),
                   last_colon != nullptr ? "[%s]:%u" : "%s:%u", host, (unsigned)number);
    return ERROR_NONE;
}

static enum error_code parse_word(char *text, enum endpoint_use use, struct endpoint *endpoint,
                                  struct error *error)
{
    const char *dot = strrchr(text, '.');
    if (use == ENDPOINT_LISTEN && dot != nullptr &&
        (strcmp(dot, ".sock") == 0 || strcmp(dot, ".socket") == 0))
        return error_set(error, ERROR_USAGE, "a Unix socket's path needs a slash: write ./%s",
                         text);
    if (strstr(text, "://") == nullptr)
        return parse_address(text, use,
                             use == ENDPOINT_SERVER   ? SERVER_PORT
                             : use == ENDPOINT_LISTEN ? REDIS_PORT
                                                      : nullptr,
                             endpoint, error);
    bool is_http = use == ENDPOINT_HTTP;
    endpoint->uses_tls = skip_prefix(&text, "rediss://") || skip_prefix(&text, "valkeys://") ||
                         skip_prefix(&text, "tls://");
    if (endpoint->uses_tls && use != ENDPOINT_SERVER)
        return error_set(error, ERROR_USAGE, "raftgate uses TLS only towards the servers");
    if (is_http ? !skip_prefix(&text, "http://")
                : !endpoint->uses_tls && !skip_prefix(&text, "redis://") &&
                      !skip_prefix(&text, "valkey://") && !skip_prefix(&text, "tcp://"))
        return error_set(error, ERROR_USAGE, "unknown scheme: expected HOST:PORT or %s",
                         is_http ? "http://HOST:PORT" : "redis[s]://HOST:PORT");
    char *rest = text + strcspn(text, "/?#");
    if (rest[0] != '\0' && strcmp(rest, "/") != 0 && strcmp(rest, "/0") != 0)
        return error_set(error, ERROR_USAGE,
                         "remove what follows the port; each client chooses its own database and "
                         "options");
    *rest = '\0';
    return parse_address(text, use, is_http ? nullptr : REDIS_PORT, endpoint, error);
}

static enum error_code append(const struct endpoint *endpoint, struct endpoint *endpoints,
                              u32 *count, u32 capacity, struct error *error)
{
    for (u32 i = 0; i < *count; i++) {
        if (strcmp(endpoints[i].text, endpoint->text) == 0) {
            endpoints[i].uses_tls |= endpoint->uses_tls;
            return ERROR_NONE;
        }
    }
    if (*count == capacity)
        return error_set(error, ERROR_USAGE, "too many addresses; the limit is %u", capacity);
    endpoints[(*count)++] = *endpoint;
    return ERROR_NONE;
}

static enum error_code parse_path(const char *path, struct endpoint *endpoint, struct error *error)
{
    constexpr size_t length_max = sizeof((struct sockaddr_un){}.sun_path) - 1;
    if (path[0] == '\0' || strlen(path) > length_max)
        return error_set(error, ERROR_USAGE, "the path of a Unix socket must have 1 to %zu bytes",
                         length_max);
    endpoint->is_path = true;
    memcpy(endpoint->text, path, strlen(path) + 1);
    return ERROR_NONE;
}

/* Blanks what a list keeps from a file or a page: a byte order mark, no-break spaces, and the
 * brackets around quoted items. */
static void unwrap_list(char *text)
{
    static const char *const invisible[] = {"\xef\xbb\xbf", "\xc2\xa0"};
    for (size_t i = 0; i < ARRAY_LENGTH(invisible); i++) {
        for (char *at = text; (at = strstr(at, invisible[i])) != nullptr;)
            memset(at, ' ', strlen(invisible[i]));
    }
    size_t size = strlen(text);
    if (text[0] == '[' && text[size - 1] == ']' && strpbrk(text, "\"'") != nullptr)
        text[0] = text[size - 1] = ' ';
}

static enum error_code parse_list(char *text, enum endpoint_use use, struct endpoint *endpoints,
                                  u32 *count, u32 capacity, struct error *error)
{
    struct endpoint endpoint = {};
    if (use == ENDPOINT_LISTEN &&
        (skip_prefix(&text, "unix://") || skip_prefix(&text, "unix:") ||
         (strchr(text, '/') != nullptr && strstr(text, "://") == nullptr)))
        return parse_path(text, &endpoint, error) != ERROR_NONE
                   ? error->code
                   : append(&endpoint, endpoints, count, capacity, error);
    if (strchr(text, '@') != nullptr || strcasestr(text, "password=") != nullptr)
        return error_set(
            error, ERROR_USAGE,
            "remove the user and password; raftgate has no login, and each client logs "
            "in as it would at a server");
    unwrap_list(text);
    for (char *word; (word = strsep(&text, ",;\"'" BLANKS)) != nullptr;) {
        char quoted[100];
        if (word[0] == '\0')
            continue;
        (void)snprintf(quoted, sizeof(quoted), "%s", word);
        endpoint = (struct endpoint){};
        if (parse_word(word, use, &endpoint, error) != ERROR_NONE)
            return error_add(error, "\"%s\"", quoted);
        if (append(&endpoint, endpoints, count, capacity, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

enum error_code endpoints_parse(const char *text, enum endpoint_use use, struct endpoint *endpoints,
                                u32 *count, u32 capacity, struct error *error)
{
    char *copy = memory_copy_string(text + strspn(text, BLANKS));
    for (size_t size = strlen(copy); size > 0 && isspace((u8)copy[size - 1]);)
        copy[--size] = '\0';
    enum error_code code = parse_list(copy, use, endpoints, count, capacity, error);
    memory_free(copy);
    return code;
}
