/* tls_verify.c - checks that a certificate works before a server uses it; see tls_inside.h. */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "common/tls_inside.h"

enum { HANDSHAKE_ROUNDS_MAX = 32 };

static void trust_own_certificate(SSL *client)
{
    X509_STORE *store = X509_STORE_new();
    ASSERT(store != NULL);
    (void)X509_STORE_add_cert(store, SSL_get_certificate(client));
    (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    (void)SSL_set0_verify_cert_store(client, store);
}

/* Returns NULL, or why the handshake has failed. */
static const char *advance(SSL *ssl)
{
    ERR_clear_error();
    int state = SSL_get_error(ssl, SSL_do_handshake(ssl));
    if (state == SSL_ERROR_NONE || state == SSL_ERROR_WANT_READ || state == SSL_ERROR_WANT_WRITE)
        return NULL;
    if (SSL_get_verify_result(ssl) != X509_V_OK)
        return X509_verify_cert_error_string(SSL_get_verify_result(ssl));
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return reason != NULL ? reason : "unknown error";
}

static const char *run_handshake(SSL *client, SSL *server)
{
    for (u32 round = 0; round < HANDSHAKE_ROUNDS_MAX; round++) {
        const char *failure = advance(client);
        if (failure == NULL)
            failure = advance(server);
        if (failure != NULL || (SSL_is_init_finished(client) && SSL_is_init_finished(server)))
            return failure;
    }
    return "the handshake does not complete";
}

enum error_code tls_verify_handshake(SSL_CTX *context, bool has_ca, bool mutual,
                                     struct error *error)
{
    SSL *client = SSL_new(context);
    SSL *server = SSL_new(context);
    BIO *client_end = NULL;
    BIO *server_end = NULL;
    int paired = BIO_new_bio_pair(&client_end, 0, &server_end, 0);
    ASSERT(client != NULL && server != NULL && paired == 1);
    SSL_set_bio(client, client_end, client_end);
    SSL_set_bio(server, server_end, server_end);
    SSL_set_connect_state(client);
    SSL_set_accept_state(server);
    SSL_set_verify(client, SSL_VERIFY_PEER, NULL);
    if (mutual)
        SSL_set_verify(server, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    if (!has_ca)
        trust_own_certificate(client);
    const char *failure = run_handshake(client, server);
    SSL_free(client);
    SSL_free(server);
    ERR_clear_error();
    if (failure == NULL)
        return ERROR_NONE;
    return error_set(error, ERROR_CONFIG, "a handshake with a %s fails: %s",
                     mutual ? "peer" : "client", failure);
}

bool tls_certificate_covers(X509 *certificate, const char *address)
{
    bool bracketed = address[0] == '[';
    const char *begin = address + bracketed;
    const char *end = bracketed ? strchr(begin, ']') : strrchr(begin, ':');
    if (certificate == NULL || end == NULL || end == begin)
        return false;
    char host[TLS_NAME_SIZE];
    (void)snprintf(host, sizeof(host), "%.*s", (int)(end - begin), begin);
    return X509_check_ip_asc(certificate, host, 0) == 1 ||
           X509_check_host(certificate, host, 0, 0, NULL) == 1;
}

bool tls_certificate_has_name(X509 *certificate, const char *name)
{
    unsigned exact = X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
    return X509_check_host(certificate, name, 0, exact, NULL) == 1;
}

bool tls_certificate_keeps_host(X509 *renewed, X509 *old, const char *address,
                                const char *server_name)
{
    if (tls_certificate_covers(renewed, address))
        return true;
    if (tls_certificate_covers(old, address))
        return false;
    GENERAL_NAMES *names = X509_get_ext_d2i(old, NID_subject_alt_name, NULL, NULL);
    bool had_host = false;
    bool kept = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type = 0;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        if (type != GEN_DNS && type != GEN_IPADD)
            continue;
        const u8 *bytes = ASN1_STRING_get0_data(value);
        size_t size = (size_t)ASN1_STRING_length(value);
        if (size == strlen(server_name) && memcmp(bytes, server_name, size) == 0)
            continue;
        had_host = true;
        kept |= type == GEN_DNS ? X509_check_host(renewed, (const char *)bytes, size, 0, NULL) == 1
                                : X509_check_ip(renewed, bytes, size, 0) == 1;
    }
    GENERAL_NAMES_free(names);
    return kept || !had_host;
}
