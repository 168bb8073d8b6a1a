/* tls_inside.h - what the tls*.c files share, and nobody else. */
#ifndef MAILRAFT_COMMON_TLS_INSIDE_H
#define MAILRAFT_COMMON_TLS_INSIDE_H

#include <openssl/ssl.h>

#include "common/tls.h"

/* With the certificates as they are now; they live as long as it does. */
SSL *tls_make_ssl(struct tls *tls, enum tls_side side);
void tls_free_ssl(SSL *ssl);

/* Connects the context to itself in memory; `mutual`: both sides show the certificate. Without
 * `has_ca` the issuer is not checked. Errors: ERROR_CONFIG. */
WARN_UNUSED enum error_code tls_verify_handshake(SSL_CTX *context, bool has_ca, bool mutual,
                                                 struct error *error);

/* When the context's certificate stops being verifiable with its CAs, in seconds since 1970; that
 * may be in the past. 0: it has no certificate. Returns NULL, or why no CA has signed it;
 * `expires_s` is then the certificate's own expiry. */
const char *tls_chain_expiry(SSL_CTX *context, u64 *expires_s);

bool tls_certificate_covers(X509 *certificate, const char *address);
bool tls_certificate_has_name(X509 *certificate, const char *name);

/* Whether clients that reach the server under `old` can verify `renewed`. They may use another name
 * than `address` (a wildcard address, a load balancer): then one of the old names must remain. */
bool tls_certificate_keeps_host(X509 *renewed, X509 *old, const char *address,
                                const char *server_name);

#endif
