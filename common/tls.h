/* tls.h - TLS in memory: certificates that are kept up to date, and streams that see no socket.
 *
 * A *tls* is what this process shows and whom it trusts: a certificate with its key, and
 * authorities. The files are read again when they have changed, by a thread of its own: new
 * connections use the new ones, those that stand go on. New files must pass a handshake in
 * each active role (tls_verify.c); until they do, the old ones stay in use and the new are retried.
 *
 * A *stream* turns the bytes of a socket into those that the other side has written, and back.
 * Whoever owns it reads the socket and feeds it, takes what has come out, and sends what it has to
 * send: so it never blocks, and works with any way of waiting.
 *
 * TLS 1.2 and 1.3. Sessions are not resumed: who was shown an old certificate, or trusted an old
 * authority, has no advantage from it. */
#ifndef MAILRAFT_COMMON_TLS_H
#define MAILRAFT_COMMON_TLS_H

#include "common/bytes.h"
#include "common/error.h"
#include "common/report.h"

enum { TLS_NAME_SIZE = 256, TLS_NAMES_SIZE = 512 };

/* Whether a port speaks it. */
enum tls_mode {
    TLS_OFF,
    TLS_OFFER,  /* with who begins with it; and as before with all others */
    TLS_REQUIRE /* and refuses all others */
};

/* What a server uses its certificate for, as bits. */
enum tls_role { TLS_ROLE_CLIENTS = 1, TLS_ROLE_PEERS = 2 };

struct tls;
struct tls_stream;

/* Paths of files in PEM; NULL or "": none. */
struct tls_files {
    const char *certificate; /* with those between it and the authority behind it */
    const char *key;
    const char *authorities; /* any number: while one takes another's place, both; none: the
                                system's */
    /* As "server-1.mailraft": a certificate that has this name with other numbers alone is another
     * server's. NULL: this is a client, whose certificate may have any name and issuer. */
    const char *own_name;
    const char *client_authorities; /* CAs of client certificates; none: `authorities` */
    /* What a renewed certificate is checked against: this server's "host:port"s and roles. */
    const char *client_address;
    const char *peer_address;
    u32 roles;
    /* For a tool: the name that servers' certificates must have. NULL: the host that it connects
     * to; "": any name. */
    const char *server_name;
};

/* How a tool connects to client ports. */
struct tool_tls {
    struct tls *tls;         /* the caller's; NULL: it cannot use TLS */
    bool at_once;            /* from the first byte; otherwise when a server demands it */
    bool may_fall_back;      /* to plaintext, if a server does not offer TLS */
    const char *server_name; /* as in tls_files; borrowed */
};

/* What a tool shows and whom it trusts, named once for all of them: fills in those files that are
 * NULL, if the environment names them. MAILRAFT_CACERT: authorities; MAILRAFT_CERT, MAILRAFT_KEY;
 * MAILRAFT_TLS_NAME or MAILRAFT_NO_VERIFY_NAME=yes: server_name. */
void tls_files_find(struct tls_files *files);

/* Reads the files. `report`: says when they have changed, or expire; NULL: they are read this once.
 * Errors: ERROR_CONFIG, they are of no use. Blocks. */
WARN_UNUSED enum error_code tls_create(const struct tls_files *files, struct report *report,
                                       struct tls **tls, struct error *error);
/* Streams that stand may outlive it. NULL is a no-op. Blocks. */
void tls_destroy(struct tls *tls);

/* Starts or stops checking certificates for a role. NULL is a no-op. Thread: any. */
void tls_set_role(struct tls *tls, enum tls_role role, bool active);

/* Takes changed files now. `tls` was created with a report; NULL is a no-op. Errors: the files were
 * refused, and the old certificates stay in use. Thread: any. Blocks. */
WARN_UNUSED enum error_code tls_reload(struct tls *tls, struct error *error);

/* When the certificate is no longer valid, or one that it depends on, whichever is first: seconds
 * since 1970. 0: there is none. Thread: any. */
u64 tls_expires_s(struct tls *tls);

/* What somebody should look at: changed files that were not taken, or a certificate that ends
 * within 30 days. `why` goes on after "the certificate". Returns whether there is anything; it is
 * "" otherwise. Thread: any. */
bool tls_has_trouble(struct tls *tls, char *why, size_t size);

/* ---- streams. Thread: one at a time each ---- */

/* What a server answers first to a client without TLS, where it takes none: caller.h knows by that
 * when to begin anew. */
#define TLS_ONLY "-ERR this server takes clients with TLS only"

enum tls_side {
    TLS_SERVER,               /* the other side need not show a certificate */
    TLS_SERVER_ASKING,        /* it must, and an authority must have signed it */
    TLS_SERVER_ASKING_CLIENT, /* the same, by a CA of client certificates */
    TLS_CLIENT                /* as TLS_SERVER_ASKING */
};

/* `name`: whom a client calls, which a server with several certificates may want to know; NULL:
 * that is not told. The name is not checked: see tls_is_for. */
struct tls_stream *tls_stream_create(struct tls *tls, enum tls_side side, const char *name);
void tls_stream_destroy(struct tls_stream *stream);

/* Bytes have come from the socket. */
void tls_feed(struct tls_stream *stream, const void *bytes, size_t size);

/* What the other side has written: returns its size, at most `room`; 0: nothing more for now.
 * ERROR_UNAVAILABLE: it has ended the stream in order; ERROR_MISMATCH: it cannot be talked to, and
 * the sentence says why. */
WARN_UNUSED enum error_code tls_read(struct tls_stream *stream, void *to, size_t room, size_t *size,
                                     struct error *error);

/* Encrypts; false: not yet, hands are still being shaken, or not any more. */
WARN_UNUSED bool tls_write(struct tls_stream *stream, const void *bytes, size_t size);

/* Whether hands have been shaken: then the other side is who its certificate says. Shakes them as
 * far as possible. Errors: as tls_read. */
WARN_UNUSED enum error_code tls_shake_hands(struct tls_stream *stream, bool *shaken,
                                            struct error *error);

/* Whether they have been, without trying. */
bool tls_is_up(const struct tls_stream *stream);

/* Says that nothing more will come. */
void tls_close(struct tls_stream *stream);

/* Sends what there is to send, without blocking. Returns true when nothing is left; false with
 * errno otherwise (EAGAIN: the socket takes no more now). */
WARN_UNUSED bool tls_send(struct tls_stream *stream, int socket);
/* Whether bytes were fed that tls_read has not returned, such as a partial record. */
bool tls_has_input(const struct tls_stream *stream);
/* Bytes that wait for the socket. */
size_t tls_unsent(const struct tls_stream *stream);
/* Bytes of memory that the stream holds, about. */
size_t tls_memory(const struct tls_stream *stream);

/* Whether the other side's certificate is for this host: a name, or an address in numbers. */
bool tls_is_for(const struct tls_stream *stream, const char *host);
/* The same for the host of "host:port" or "[host]:port". */
bool tls_is_for_address(const struct tls_stream *stream, const char *address);
/* Whether that certificate's key usage allows it to identify a server. */
bool tls_is_for_servers(const struct tls_stream *stream);
/* The i-th name in that certificate; false: there are no more. */
bool tls_name(const struct tls_stream *stream, u32 i, char name[TLS_NAME_SIZE]);
/* All of them, for a sentence. Returns `names`. */
const char *tls_names(const struct tls_stream *stream, char names[TLS_NAMES_SIZE]);

#endif
