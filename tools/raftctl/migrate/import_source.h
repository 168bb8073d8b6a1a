/* import_source.h - the Redis server that raftctl import reads: its URL, and its use of commands.
 */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_SOURCE_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_SOURCE_H

#include "tools/raftctl/migrate/endpoint.h"

struct source {
    char address[ADDRESS_SIZE];
    struct credentials credentials; /* an empty user: AUTH with the password alone */
    const char *socket_path;        /* replaces the address, which is then only a name; or NULL */
    bool uses_tls;
    bool insecure;   /* accept any certificate */
    i64 database;    /* -1: all */
    struct tls *tls; /* borrowed; set by the caller if uses_tls */
};

/* Takes a URL, HOST:PORT, or HOST:PORT,NAME=VALUE,... No message quotes the URL, which may hold a
 * password. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code source_parse(const char *url, struct source *source,
                                         struct error *error);

/* Connects and authenticates. Errors: as endpoint_take. Blocks. */
WARN_UNUSED enum error_code source_connect(const struct source *source, u64 timeout_ns,
                                           struct endpoint *endpoint, struct error *error);

/* Prints the commands that the source has executed and the cluster lacks, and adds their number to
 * `*count`. Errors: as endpoint_take. Blocks. */
WARN_UNUSED enum error_code source_list_missing_commands(struct endpoint *source,
                                                         struct endpoint *cluster, u32 *count,
                                                         struct error *error);

#endif
