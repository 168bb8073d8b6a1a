/* hosts.c - see hosts.h. */
#include "tools/raftctl/deploy/hosts.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

/* A last label of digits only is a mistyped IPv4 address. */
static bool is_dns_name(const char *label)
{
    for (;;) {
        size_t size = strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789-_");
        if (size == 0 || size > 63 || label[0] == '-' || label[size - 1] == '-')
            return false;
        if (label[size] != '.')
            return label[size] == '\0' && strspn(label, "0123456789") < size;
        label += size + 1;
    }
}

static enum error_code parse(const char *text, size_t size, struct host *host, struct error *error)
{
    struct in6_addr bytes;
    size_t margin = size > 2 && text[0] == '[' && text[size - 1] == ']' ? 1 : 0;
    *host = (struct host){.kind = HOST_NAME};
    if (size >= HOST_SIZE)
        return error_set(error, ERROR_USAGE, "\"%.40s...\": a host has at most %d characters", text,
                         HOST_SIZE - 1);
    for (size_t i = margin; i < size - margin; i++)
        host->text[i - margin] =
            (char)(text[i] >= 'A' && text[i] <= 'Z' ? text[i] - 'A' + 'a' : text[i]);
    if (inet_pton(AF_INET6, host->text, &bytes) == 1) {
        host->kind = HOST_IPV6;
        (void)inet_ntop(AF_INET6, &bytes, host->text, sizeof(host->text));
    } else if (inet_pton(AF_INET, host->text, &bytes) == 1) {
        host->kind = HOST_IPV4;
    } else if (!is_dns_name(host->text)) {
        return error_set(error, ERROR_USAGE,
                         "\"%.*s\": expected a host name or an IP address, without user or port",
                         (int)size, text);
    }
    if (strcmp(host->text, "0.0.0.0") == 0 || strcmp(host->text, "::") == 0)
        return error_set(error, ERROR_USAGE, "%s: expected an address that other hosts can reach",
                         host->text);
    (void)snprintf(host->bracketed, sizeof(host->bracketed),
                   host->kind == HOST_IPV6 ? "[%s]" : "%s", host->text);
    return ERROR_NONE;
}

enum error_code host_parse(const char *text, struct host *host, struct error *error)
{
    return parse(text, strlen(text), host, error);
}

enum error_code host_of_address(const char *address, struct host *host, struct error *error)
{
    const char *colon = strrchr(address, ':');
    return parse(address, colon != NULL ? (size_t)(colon - address) : 0, host, error);
}

enum error_code hosts_add(struct hosts *hosts, const char *list, struct error *error)
{
    for (;;) {
        struct host host;
        size_t size = strcspn(list, ",");
        if (parse(list, size, &host, error) != ERROR_NONE)
            return error->code;
        for (u32 i = 0; i < hosts->count; i++) {
            if (strcmp(hosts->items[i].text, host.text) == 0)
                return error_set(error, ERROR_USAGE, "%s is given twice", host.text);
        }
        if (hosts->count == SERVERS_MAX)
            return error_set(error, ERROR_USAGE, "more than %d hosts", SERVERS_MAX);
        hosts->items[hosts->count++] = host;
        if (list[size] == '\0')
            return ERROR_NONE;
        list += size + 1;
    }
}
