/* mailraft_http.h - a peer transport over HTTP.
 *
 * This transport (mailraft_transport.h) is a separate library, libmailraft-http, which needs
 * libmicrohttpd and libcurl.
 *
 * Use it on networks that allow only HTTP, or to share the port of an application's HTTP server. A
 * server connects to a peer with
 *
 *     GET /mailraft HTTP/1.1
 *     Connection: Upgrade
 *     Upgrade: mailraft
 *
 * and after the 101 response the connection is an ordinary stream. A reverse proxy must pass that
 * upgrade; one that accepts only WebSockets refuses it. A forward proxy, which curl's environment
 * variables select, must allow CONNECT. The example proxied.c is a complete program. Plain TCP
 * connects faster and is otherwise equivalent.
 *
 * One request per message would lose message order and hide the progress of large messages: see
 * mailraft_transport.h. */
#ifndef MAILRAFT_HTTP_H
#define MAILRAFT_HTTP_H

#include "mailraft_transport.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Each server that uses this transport serves HTTP at its own address ("server N HOST:PORT").
 * Destroy it after the servers. Returns NULL if out of memory. Call it before starting other
 * threads, which libcurl may require. */
struct mailraft_transport *mailraft_http_create(void);

/* The same for one server whose application already serves HTTP at that address. No port is opened;
 * the application passes each request for /mailraft to mailraft_http_answer. */
struct mailraft_transport *mailraft_http_create_within(void);

struct MHD_Connection;
/* Responds to the request in place of MHD_queue_response, and returns its result. The daemon must
 * be started with MHD_ALLOW_UPGRADE. Thread: any. */
int mailraft_http_answer(struct mailraft_transport *http, struct MHD_Connection *connection);

/* Call it after stopping all daemons that use the transport. NULL is a no-op. */
void mailraft_http_destroy(struct mailraft_transport *http);

#ifdef __cplusplus
}
#endif

#endif
