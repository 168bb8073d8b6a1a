/* tls_system_cas.c - see tls_system_cas.h. */
#include "common/tls_system_cas.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/types.h"

static const char *const bundles[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL, Amazon Linux */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* their older name */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",
};

void tls_system_cas_load(SSL_CTX *context)
{
    (void)SSL_CTX_set_default_verify_paths(context);
    if (getenv(X509_get_default_cert_file_env()) != NULL ||
        getenv(X509_get_default_cert_dir_env()) != NULL ||
        access(X509_get_default_cert_file(), R_OK) == 0)
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(bundles); i++) {
        if (SSL_CTX_load_verify_file(context, bundles[i]) == 1)
            break;
    }
    ERR_clear_error();
}
