/* endpoints.h - the addresses on which a server would listen with given settings.
 *
 * Uses neither the name service nor sockets, so a tool can check the file of another host.
 * Thread: any. */
#ifndef MAILRAFT_SETTINGS_ENDPOINTS_H
#define MAILRAFT_SETTINGS_ENDPOINTS_H

#include "server/settings/settings.h"

enum endpoint_kind { ENDPOINT_PEER, ENDPOINT_CLIENT, ENDPOINT_SENTINEL, ENDPOINT_HTTP, ENDPOINTS };

struct endpoint {
    const char *setting;             /* the one to name in an error */
    char address[ADDRESS_SIZE + 24]; /* possibly malformed; "": the server does not listen */
};

/* `line` is the server's own, with its wildcards. */
void endpoints_of(const struct settings_values *values, const struct member *line,
                  struct endpoint endpoints[ENDPOINTS]);

/* The port of a valid address, or 0. */
u64 endpoint_port(const struct endpoint *endpoint);

/* Rejects addresses that no host could listen on. Errors: ERROR_CONFIG. */
WARN_UNUSED enum error_code endpoints_check(const struct endpoint endpoints[ENDPOINTS],
                                            struct error *error);

/* For a tool that writes a file: rejects what would stop any of its servers on any host, beyond
 * what settings_load checks for a tool. Errors: ERROR_CONFIG. */
WARN_UNUSED enum error_code endpoints_check_all(const struct settings_values *values,
                                                struct error *error);

#define ENDPOINT_NEEDS_TOKEN                                                                      \
    "http-base: %s is not a loopback address, so http-token-file is required; or use http-bind, " \
    "which serves only the probes without a token"

#endif
