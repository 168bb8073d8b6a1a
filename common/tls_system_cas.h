/* tls_system_cas.h - finds the CAs that the operating system trusts.
 *
 * OpenSSL looks only where the distribution that built it keeps them. The binary archive carries
 * Debian's OpenSSL to other distributions, which use other paths.
 *
 * Thread: any. Blocks: reads files. */
#ifndef MAILRAFT_COMMON_TLS_SYSTEM_CAS_H
#define MAILRAFT_COMMON_TLS_SYSTEM_CAS_H

#include <openssl/ssl.h>

/* Adds the system's CAs to the context; none, if it has none. If SSL_CERT_FILE or SSL_CERT_DIR is
 * set, only OpenSSL's own search applies. */
void tls_system_cas_load(SSL_CTX *context);

#endif
