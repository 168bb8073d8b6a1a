/* secure.h - TLS between servers: who the other one is, by its certificate.
 *
 * A certificate belongs to a server if it has the name server-N.CLUSTER-ID; one that has no name of
 * this form, if it is for the host at which that member listens. So servers of one host can be told
 * apart, and certificates that somebody has already will do, too.
 *
 * Each stream belongs to the thread that works on its connection: reader, writer or acceptor. The
 * server's thread leaves all that goes out on one to the writer. */
#ifndef MAILRAFT_PEERS_SECURE_H
#define MAILRAFT_PEERS_SECURE_H

#include <sys/types.h>

#include "server/peers/peer.h"

/* Shakes hands on a new socket of ours; peer->tls is the stream then, or NULL, where TLS is off, or
 * offered only and did not come about before. Errors: ERROR_BUSY (woken, or to be tried at once
 * without TLS), ERROR_UNAVAILABLE, ERROR_MISMATCH. Thread: the writer. Blocks. */
WARN_UNUSED enum error_code secure_call(struct peer *peer, int socket, u64 deadline_ns,
                                        struct error *error);

/* A connection has been taken: its first bytes are to tell whether it speaks TLS. Thread: the
 * acceptor, as the two below. */
void secure_expect(struct peers *peers, struct pending *pending);
/* They may be there. False: not yet. */
WARN_UNUSED bool secure_decide(struct peers *peers, struct pending *pending);
/* Whether the connection may speak for server `id`. Changes nothing. Errors: ERROR_MISMATCH. */
WARN_UNUSED enum error_code secure_judge(struct peers *peers, server_id id,
                                         const struct tls_stream *tls, struct error *error);

/* Whether peer-tls allows this connection now; it may have changed during the handshake. */
static inline bool secure_allows(struct peers *peers, const struct tls_stream *tls)
{
    return tls != NULL || atomic_load(&peers->tls_mode) != TLS_REQUIRE;
}

/* As recv, of what the other side has written; `tls`: NULL, it is plain. -1 with EPROTO: TLS has
 * failed, and `error` says why. Thread: the stream's. */
ssize_t secure_receive(int socket, struct tls_stream *tls, void *to, size_t room, int flags,
                       struct error *error);

#endif
