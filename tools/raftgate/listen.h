/* listen.h - the sockets at which raftgate accepts clients and HTTP requests. */
#ifndef MAILRAFT_RAFTGATE_LISTEN_H
#define MAILRAFT_RAFTGATE_LISTEN_H

#include "tools/raftgate/endpoint.h"

/* Replaces a Unix socket's file if no process listens there, and gives it `mode`. A port that is in
 * use is explained with `advice`. Errors: ERROR_UNAVAILABLE, ERROR_CONFIG, ERROR_SYSTEM. Blocks. */
WARN_UNUSED enum error_code listen_open(const struct endpoint *endpoint, u32 mode,
                                        const char *advice, struct listeners *listeners,
                                        struct error *error);

/* Sends small packets at once, and probes idle connections. Accepted sockets inherit this. */
void listen_tune(int fd);

#endif
