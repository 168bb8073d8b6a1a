/* endpoint.h - the addresses on raftgate's command line, as people type them. */
#ifndef MAILRAFT_RAFTGATE_ENDPOINT_H
#define MAILRAFT_RAFTGATE_ENDPOINT_H

#include "tools/lib/gateway/gateway.h"

enum endpoint_use : u8 {
    ENDPOINT_SERVER, /* HOST[:PORT], or a URL */
    ENDPOINT_LISTEN, /* the same, PORT, :PORT, or a path */
    ENDPOINT_HTTP    /* HOST:PORT, PORT or :PORT */
};

struct endpoint {
    char text[GATEWAY_NAME_SIZE]; /* "host:port", "[ipv6]:port", or a path */
    bool is_path;
    bool uses_tls; /* by its URL's scheme */
};

/* Appends the endpoints in `text`, which commas, semicolons or blanks separate, to the `*count`
 * that are there. It skips duplicates. No message quotes a password. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code endpoints_parse(const char *text, enum endpoint_use use,
                                            struct endpoint *endpoints, u32 *count, u32 capacity,
                                            struct error *error);

#endif
