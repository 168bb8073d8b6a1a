/* mailraft_transport.h - custom transports between the servers of a cluster.
 *
 * A transport only establishes connections. The library handles authentication, version
 * negotiation, queueing and message loss, so its guarantees hold over any transport. Implement
 * three functions and set options.transport.
 *
 * A connection is any stream socket: it delivers all bytes in order, or closes. The library sets
 * the socket options and closes it with shutdown and close, so duplicate descriptors do no harm. A
 * transport that is not based on sockets gives the library one end of a socketpair(AF_UNIX,
 * SOCK_STREAM) and relays the bytes from the other.
 *
 * Each server opens one connection to every peer and sends on it. On accepted connections it only
 * reads, apart from the handshake.
 *
 * The interface is not message-based, because every transport would then have to implement
 * ordering, limits, backpressure and progress reports for large messages.
 *
 * This header is self-contained, and a transport need not link against the library. */
#ifndef MAILRAFT_TRANSPORT_H
#define MAILRAFT_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { MAILRAFT_TROUBLE_SIZE = 256 };

/* Passes an accepted connection to the library, which takes ownership of `socket`. `caller`
 * describes its origin for the log. Thread: any. Never blocks or calls back, so a lock may be
 * held. */
typedef void mailraft_take(void *taker, int socket, const char *caller);

/* On failure, write a message such as "connection refused" to `trouble`, which holds
 * MAILRAFT_TROUBLE_SIZE bytes. Addresses come from the configuration ("server N ADDRESS") and have
 * the form "NAME:NUMBER"; the transport defines their meaning. */
struct mailraft_transport {
    size_t size;
    void *context; /* for all three */

    /* Listens at `address` and calls take(taker, ...) for each connection. Sets `*port`, for
     * unlisten. Returns false on failure. May block briefly. */
    bool (*listen)(void *context, const char *address, mailraft_take *take, void *taker,
                   void **port, char *trouble);
    /* When it returns, `take` is not being called, and never will be again. */
    void (*unlisten)(void *context, void *port);

    /* Connects the server at `caller` to the one at `address`. Blocks, and returns a connected
     * socket, or -1 if there is none within `timeout_ms` or `cancel` becomes readable. Poll
     * `cancel`, but do not read it. Thread: one per peer, concurrently. */
    int (*connect)(void *context, const char *caller, const char *address, int timeout_ms,
                   int cancel, char *trouble);
};

/* ---- all servers in one process ---- */

/* An in-process transport for tests and partition experiments. Servers that share it can reach each
 * other; addresses are only names. Destroy it after the servers. */
struct mailraft_transport *mailraft_local_create(void);
/* NULL is a no-op. */
void mailraft_local_destroy(struct mailraft_transport *local);

/* Blocks traffic from the server at `from` to the one at `to`, and closes existing connections.
 * NULL matches any server. Cut both directions for a full partition. */
void mailraft_local_cut(struct mailraft_transport *local, const char *from, const char *to);
/* Removes all cuts. */
void mailraft_local_heal(struct mailraft_transport *local);

#ifdef __cplusplus
}
#endif

#endif
