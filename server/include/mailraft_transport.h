/* mailraft_transport.h - another way between the servers of a cluster than TCP.
 *
 * A transport makes connections, and nothing else. Who may talk to whom, in which version, what has
 * to wait and what is lost, is the library's; so all that holds between servers holds over every
 * transport. What it has to do is in three functions; options.transport is given one.
 *
 * A connection is a stream socket, of whatever kind: what is written at one end comes out at the
 * other in order, all of it, or the connection ends. The library sets its options, and ends it by
 * shutdown and close, so that it does not matter whether somebody else still has a duplicate. A way
 * that is none of sockets keeps one end of a socketpair(AF_UNIX, SOCK_STREAM), gives the library
 * the other, and carries the bytes itself.
 *
 * Every server opens one connection to each other one, and sends on it; on those that it takes it
 * only reads, but for the first answer.
 *
 * Rejected: a transport that is given messages one by one. It would have to keep them in order and
 * within bounds, hold back whoever sends too fast, and tell how far a large one has come; each
 * would do so in its own way.
 *
 * This header needs no other of the library's, and a transport none of its functions. */
#ifndef MAILRAFT_TRANSPORT_H
#define MAILRAFT_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { MAILRAFT_TROUBLE_SIZE = 256 };

/* A connection has come in. Takes over `socket`; `caller` says where from, for people. Thread: any.
 * Never blocks, and calls nothing: a lock may be held meanwhile. */
typedef void mailraft_take(void *taker, int socket, const char *caller);

/* What goes wrong is a clause in `trouble`, which has MAILRAFT_TROUBLE_SIZE bytes: "connection
 * refused". Addresses are those of the configuration ("server N ADDRESS"), "NAME:NUMBER" always;
 * what they mean is the transport's business. */
struct mailraft_transport {
    size_t size;
    void *context; /* for all three */

    /* From now on who calls `address` reaches this server, by take(taker, ...). Sets `*port`, for
     * unlisten. False: it cannot be. May block for a moment. */
    bool (*listen)(void *context, const char *address, mailraft_take *take, void *taker,
                   void **port, char *trouble);
    /* When it returns, `take` is not being called, and never will be again. */
    void (*unlisten)(void *context, void *port);

    /* Calls the server at `address`, in the name of the one at `caller`. Returns a connected
     * socket; -1: there is none within `timeout_ms`, or `cancel` became readable, which is to be
     * looked at and not read. Blocks so long. Thread: one for each server that is called, all at
     * once. */
    int (*connect)(void *context, const char *caller, const char *address, int timeout_ms,
                   int cancel, char *trouble);
};

/* ---- all servers in one process ---- */

/* A transport without a network: for tests, and to see what Raft does when there is none. Servers
 * that share it reach each other; addresses are only names. Destroy it after the servers. */
struct mailraft_transport *mailraft_local_create(void);
/* NULL is a no-op. */
void mailraft_local_destroy(struct mailraft_transport *local);

/* From now on nothing that the server at `from` says reaches the one at `to`; connections end that
 * are there. NULL: nobody, or anybody. Cut both ways, two servers know nothing of each other. */
void mailraft_local_cut(struct mailraft_transport *local, const char *from, const char *to);
/* Takes back all cuts. */
void mailraft_local_heal(struct mailraft_transport *local);

#ifdef __cplusplus
}
#endif

#endif
