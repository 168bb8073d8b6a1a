/* own_port.c - see own_port.h. */
#include "tools/raftctl/own_port.h"

#include <arpa/inet.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/address.h"

/* The columns of /proc/net/tcp, which lists the listening sockets first. */
enum { COLUMN_LOCAL = 1, COLUMN_STATE = 3, COLUMN_UID = 7, COLUMNS };
#define LISTENING "0A"

struct search {
    const char *config;
    unsigned long port;
    bool is_wildcard;         /* client-bind is one */
    char local[ADDRESS_SIZE]; /* "": none found yet */
    bool has_stranger;        /* another user listens on the port, and could get the connection */
};

static bool is_trusted(uid_t user, const char *config)
{
    struct stat file;
    struct passwd entry;
    struct passwd *found = NULL;
    char texts[4096];
    if (user == 0 || user == geteuid())
        return true;
    if (config == NULL || stat(config, &file) != 0)
        return false;
    if (user == file.st_uid)
        return true;
    return (file.st_mode & S_IRGRP) != 0 &&
           getpwuid_r(user, &entry, texts, sizeof(texts), &found) == 0 && found != NULL &&
           found->pw_gid == file.st_gid;
}

/* The kernel prints an address as 32-bit words in host byte order. */
static void format_address(const char *hex, int family, unsigned long port, char to[ADDRESS_SIZE])
{
    u32 words[4] = {0};
    char host[INET6_ADDRSTRLEN];
    for (size_t i = 0; i < (family == AF_INET ? 1 : 4); i++) {
        char word[9];
        (void)snprintf(word, sizeof(word), "%.8s", hex + 8 * i);
        words[i] = (u32)strtoul(word, NULL, 16);
    }
    (void)inet_ntop(family, words, host, sizeof(host));
    (void)snprintf(to, ADDRESS_SIZE, family == AF_INET ? "%s:%lu" : "[%s]:%lu", host, port);
}

/* Returns false at the end of the listening sockets. */
static bool read_row(char *line, int family, struct search *search)
{
    char *columns[COLUMNS] = {};
    char *rest = NULL;
    char address[ADDRESS_SIZE];
    for (u32 i = 0; i < COLUMNS; i++) {
        columns[i] = strtok_r(i == 0 ? line : NULL, " ", &rest);
        if (columns[i] == NULL)
            return false;
    }
    const char *local = columns[COLUMN_LOCAL];
    size_t digits = family == AF_INET ? 8 : 32;
    if (strcmp(columns[COLUMN_STATE], LISTENING) != 0 || strcspn(local, ":") != digits ||
        local[digits] != ':')
        return false;
    if (strtoul(local + digits + 1, NULL, 16) != search->port)
        return true;
    search->has_stranger |=
        !is_trusted((uid_t)strtoul(columns[COLUMN_UID], NULL, 10), search->config);
    format_address(local, family, search->port, address);
    if (search->local[0] != '\0' || address_is_wildcard(address) != search->is_wildcard)
        return true;
    /* A server on "::" also accepts IPv4, and a host need not have ::1. */
    if (search->is_wildcard)
        (void)snprintf(address, sizeof(address), "127.0.0.1:%lu", search->port);
    memcpy(search->local, address, sizeof(address));
    return true;
}

static void read_table(const char *path, int family, struct search *search)
{
    char line[512];
    FILE *table = fopen(path, "re");
    if (table == NULL)
        return;
    bool continues = fgets(line, sizeof(line), table) != NULL; /* the heading */
    while (continues)
        continues = fgets(line, sizeof(line), table) != NULL && read_row(line, family, search);
    (void)fclose(table);
}

bool own_port_listens(const char *config, const char *client_bind, const char *client_address,
                      char local[ADDRESS_SIZE])
{
    char bound[ADDRESS_SIZE];
    if (client_bind == NULL || client_bind[0] == '\0' || !address_is_valid(client_address) ||
        address_is_loopback(client_address))
        return false;
    address_complete(client_bind, client_address, bound, sizeof(bound));
    struct search search = {.config = config,
                            .port = strtoul(strrchr(bound, ':') + 1, NULL, 10),
                            .is_wildcard = address_is_wildcard(bound)};
    read_table("/proc/net/tcp", AF_INET, &search);
    read_table("/proc/net/tcp6", AF_INET6, &search);
    memcpy(local, search.local, ADDRESS_SIZE);
    return search.local[0] != '\0' && !search.has_stranger;
}
