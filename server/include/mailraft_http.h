/* mailraft_http.h - servers of a cluster that reach each other over HTTP.
 *
 * A transport (mailraft_transport.h) in a library of its own, libmailraft-http, which needs
 * libmicrohttpd and libcurl.
 *
 * For networks in which only HTTP passes, and for programs that have an HTTP server anyway and want
 * one port for everything. A server calls another with
 *
 *     GET /mailraft HTTP/1.1
 *     Connection: Upgrade
 *     Upgrade: mailraft
 *
 * and from the answer, 101, on the connection is a stream as any other. Proxies that pass
 * WebSockets pass this; which one is used is said as for curl, in its variables of the environment.
 * TCP is faster to connect, and the same after that.
 *
 * A request for each message, as in other libraries, would lose their order, and have a large one
 * hold up nobody's patience: see mailraft_transport.h. */
#ifndef MAILRAFT_HTTP_H
#define MAILRAFT_HTTP_H

#include "mailraft_transport.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Every server that is given it answers HTTP at its own address ("server N HOST:PORT"). Destroy it
 * after the servers. NULL: there is no memory. Call it before there are other threads, since
 * libcurl may want that. */
struct mailraft_transport *mailraft_http_create(void);

/* The same for one server in a program that answers HTTP at that address itself: nothing is opened,
 * and the program hands each request for /mailraft to mailraft_http_answer. */
struct mailraft_transport *mailraft_http_create_within(void);

struct MHD_Connection;
/* Answers the request in the place of MHD_queue_response, and returns what that does. The daemon
 * was started with MHD_ALLOW_UPGRADE. Thread: any. */
int mailraft_http_answer(struct mailraft_transport *http, struct MHD_Connection *connection);

/* After all daemons that know it. NULL is a no-op. */
void mailraft_http_destroy(struct mailraft_transport *http);

#ifdef __cplusplus
}
#endif

#endif
