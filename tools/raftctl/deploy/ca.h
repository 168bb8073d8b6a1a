/* ca.h - a deployment's certificate authority. Certificates and keys are PEM text.
 *
 * `names` is a subjectAltName in OpenSSL's syntax, such as "DNS:server-1.prod,IP:10.0.0.1". */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_CA_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_CA_H

#include "common/bytes.h"
#include "common/error.h"

struct ca {
    struct buffer certificates; /* several during a rotation; the one that matches `key` signs */
    struct buffer key;
};

/* Fills an empty `ca` with one that is valid for ten years. Errors: ERROR_SYSTEM. */
WARN_UNUSED enum error_code ca_generate(struct ca *ca, const char *subject, struct error *error);

/* Appends a certificate that is valid for a year, and its new key. They share a file so that a
 * renewal replaces both at once. Errors: ERROR_CONFIG (the CA is unusable), ERROR_SYSTEM. */
WARN_UNUSED enum error_code ca_issue(const struct ca *ca, const char *subject, const char *names,
                                     struct buffer *pem, struct error *error);

/* Whether the file has a certificate with exactly these names. */
bool ca_file_has_names(const char *path, const char *names);

/* Writes a secret of twice `byte_count` digits, and a NUL. False: there is no source of them. */
bool ca_random_hex(char *text, size_t byte_count);

#endif
