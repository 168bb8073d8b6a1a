/* web.h - what raftd answers by HTTP, for programs that look after servers.
 *
 *     /livez      200 while the server goes on, starts, or waits for its disk; else 503: start it
 * anew /readyz     200 while it serves clients as it should; else 503 and why. ?verbose: each check
 *     /leader     200 on the leader alone, else 503: for whoever sends all clients there
 *     /metrics    what it knows of itself, for Prometheus
 *
 * It has a thread of its own, and knows of the server what mailraft.h shows to every program. It
 * listens where cluster.conf says (`http-bind`, `http-base`), or nowhere. Metrics and the reasons
 * behind a probe need the token (`http-token-file`), or if there is none, loopback. Of more
 * than 64 connections to one address the oldest give way: nobody is kept out by others. There
 * is no TLS: a proxy in front of it can have that. raftd may have been built without it
 * (web_absent.c).
 *
 * Thread: main. */
#ifndef MAILRAFT_WEB_WEB_H
#define MAILRAFT_WEB_WEB_H

#include "common/error.h"
#include "common/types.h"
#include "server/include/mailraft.h"

struct web;

/* Begins to answer for a server that need not run yet; `*web` is NULL when it is to answer nowhere.
 * Borrows the server. Errors: ERROR_CONFIG, ERROR_UNAVAILABLE (the address), ERROR_SYSTEM,
 * ERROR_MISSING and ERROR_IO (the token's file). Blocks for a name that has to be looked up. */
WARN_UNUSED enum error_code web_open(struct mailraft *server, u32 id, struct web **web,
                                     struct error *error);

/* Ends that. NULL is a no-op. Blocks until nobody is being answered. */
void web_close(struct web *web);

#endif
