/* http.h - serves the pages by HTTP. The build links http.c, or http_absent.c without
 * libmicrohttpd. */
#ifndef MAILRAFT_RAFTGATE_HTTP_H
#define MAILRAFT_RAFTGATE_HTTP_H

#include "tools/raftgate/pages.h"

struct http;

/* Starts a thread for each of the sockets, which it duplicates. Errors: ERROR_SYSTEM, ERROR_CONFIG.
 */
WARN_UNUSED enum error_code http_open(const struct listeners *listeners, struct pages *pages,
                                      struct http **http, struct error *error);
/* NULL is a no-op. Blocks. */
void http_close(struct http *http);

#endif
