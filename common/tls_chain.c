/* tls_chain.c - finds when a certificate's chain expires; see tls_inside.h.
 *
 * A CA file may hold several certificates of one renewed CA. OpenSSL picks one that is valid at the
 * time of the handshake, so the chain lasts until none is. */
#include <openssl/x509v3.h>
#include <time.h>

#include "common/clock.h"
#include "common/tls_inside.h"

static u64 expiry_of(const X509 *certificate)
{
    struct tm end;
    return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? (u64)timegm(&end) : 0;
}

/* Verifies the certificate at the time `at_s`; 0 ignores the dates. Returns an X509_V code, and on
 * success the earliest expiry in the chain. */
static int verify_at(SSL_CTX *context, unsigned long flags, u64 at_s, u64 *expires_s)
{
    STACK_OF(X509) *intermediates = NULL;
    SSL_CTX_get0_chain_certs(context, &intermediates);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    ASSERT(check != NULL);
    int ready = X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context),
                                    SSL_CTX_get0_certificate(context), intermediates);
    ASSERT(ready == 1);
    X509_STORE_CTX_set_flags(check, at_s != 0 ? flags : flags | X509_V_FLAG_NO_CHECK_TIME);
    if (at_s != 0)
        X509_STORE_CTX_set_time(check, 0, (time_t)at_s);
    int result = X509_verify_cert(check) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check);
    if (result == X509_V_OK) {
        STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(check);
        *expires_s = UINT64_MAX;
        for (int i = 0; i < sk_X509_num(chain); i++)
            *expires_s = u64_min(*expires_s, expiry_of(sk_X509_value(chain, i)));
    }
    X509_STORE_CTX_free(check);
    return result;
}

const char *tls_chain_expiry(SSL_CTX *context, u64 *expires_s)
{
    const X509 *own = SSL_CTX_get0_certificate(context);
    *expires_s = own != NULL ? expiry_of(own) : 0;
    if (own == NULL)
        return NULL;
    /* The root counts if it is known: clients may trust nothing else. */
    bool has_root = verify_at(context, 0, 0, expires_s) == X509_V_OK;
    unsigned long flags = has_root ? 0 : X509_V_FLAG_PARTIAL_CHAIN;
    int result = has_root ? X509_V_OK : verify_at(context, flags, 0, expires_s);
    if (result != X509_V_OK)
        return X509_verify_cert_error_string(result);
    u64 at_s = clock_wall_ns() / NS_PER_S;
    while (verify_at(context, flags, at_s, expires_s) == X509_V_OK && *expires_s >= at_s)
        at_s = *expires_s + 1;
    return NULL;
}
