/* tls_client.h - TLS functions for tools. Servers must not use them. */
#ifndef MAILRAFT_COMMON_TLS_CLIENT_H
#define MAILRAFT_COMMON_TLS_CLIENT_H

#include "common/tls.h"

/* Reads the files again if they have changed. `tls` was created without a report. Errors:
 * ERROR_CONFIG, and the old certificates stay in use. Thread: one at a time. Blocks. */
WARN_UNUSED enum error_code tls_refresh(struct tls *tls, struct error *error);

/* Before the handshake: accepts any certificate. */
void tls_skip_verification(struct tls_stream *stream);

#endif
