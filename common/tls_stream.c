/* tls_stream.c - one connection's TLS, between two buffers; see tls.h.
 *
 * OpenSSL reads and writes through a BIO of our own, whose two ends are buffers: what was fed, and
 * what is to be sent. */
#include <arpa/inet.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/socket.h>

#include "common/memory.h"
#include "common/tls.h"
#include "common/tls_client.h"
#include "common/tls_inside.h"

enum {
    OBJECT_BYTES = 24 * 1024 /* what OpenSSL holds for a connection that rests, about */
};

struct tls_stream {
    SSL *ssl;
    BIO_METHOD *method;
    struct buffer in; /* fed, from `taken` on not yet read */
    size_t taken;
    struct buffer out; /* from `sent` on to be sent */
    size_t sent;
    bool ended; /* nothing more can be written */
};

/* ---- the BIO ---- */

static int read_fed(BIO *bio, char *to, int room)
{
    struct tls_stream *stream = BIO_get_data(bio);
    size_t size = u64_min(stream->in.size - stream->taken, (u64)room);
    BIO_clear_retry_flags(bio);
    if (size == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(to, stream->in.data + stream->taken, size);
    stream->taken += size;
    return (int)size;
}

static int write_out(BIO *bio, const char *bytes, int size)
{
    struct tls_stream *stream = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    buffer_append(&stream->out, bytes, (size_t)size);
    return size;
}

static long control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static BIO *make_bio(struct tls_stream *stream)
{
    stream->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "buffers");
    ASSERT(stream->method != NULL);
    (void)BIO_meth_set_read(stream->method, read_fed);
    (void)BIO_meth_set_write(stream->method, write_out);
    (void)BIO_meth_set_ctrl(stream->method, control);
    BIO *bio = BIO_new(stream->method);
    ASSERT(bio != NULL);
    BIO_set_data(bio, stream);
    BIO_set_init(bio, 1);
    return bio;
}

/* ---- the beginning and the end ---- */

struct tls_stream *tls_stream_create(struct tls *tls, enum tls_side side, const char *name)
{
    struct tls_stream *stream = memory_alloc_zero(1, sizeof(*stream));
    buffer_init(&stream->in);
    buffer_init(&stream->out);
    stream->ssl = tls_make_ssl(tls, side);
    BIO *bio = make_bio(stream);
    SSL_set_bio(stream->ssl, bio, bio);
    if (side != TLS_SERVER)
        SSL_set_verify(stream->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    if (side == TLS_CLIENT)
        SSL_set_connect_state(stream->ssl);
    else
        SSL_set_accept_state(stream->ssl);
    if (name != NULL)
        (void)SSL_set_tlsext_host_name(stream->ssl, (char *)(uintptr_t)name);
    return stream;
}

void tls_skip_verification(struct tls_stream *stream)
{
    SSL_set_verify(stream->ssl, SSL_VERIFY_NONE, NULL);
}

void tls_stream_destroy(struct tls_stream *stream)
{
    if (stream == NULL)
        return;
    tls_free_ssl(stream->ssl);
    BIO_meth_free(stream->method);
    buffer_deinit(&stream->in);
    buffer_deinit(&stream->out);
    memory_free(stream);
}

/* An empty buffer keeps no memory: most connections rest. */
static void forget(struct buffer *buffer, size_t *done)
{
    if (*done < buffer->size)
        return;
    *done = 0;
    buffer_deinit(buffer);
    buffer_init(buffer);
}

/* ---- what OpenSSL says ---- */

/* Why there is no connection. */
static enum error_code explain(struct tls_stream *stream, struct error *error)
{
    long verified = SSL_get_verify_result(stream->ssl);
    unsigned long failure = ERR_peek_last_error();
    const char *reason = ERR_reason_error_string(failure);
    ERR_clear_error();
    stream->ended = true;
    if (verified != X509_V_OK)
        return error_set(error, ERROR_MISMATCH, "its certificate is not accepted: %s",
                         X509_verify_cert_error_string(verified));
    if (ERR_GET_REASON(failure) == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED)
        return error_set(error, ERROR_MISMATCH,
                         "the server requires a client certificate: for tools, set MAILRAFT_CERT "
                         "and MAILRAFT_KEY");
    return error_set(error, ERROR_MISMATCH, "TLS: %s", reason != NULL ? reason : "failed");
}

/* What a call that returned `result` has come to. */
static enum error_code judge(struct tls_stream *stream, int result, struct error *error)
{
    switch (SSL_get_error(stream->ssl, result)) {
    case SSL_ERROR_NONE:
    case SSL_ERROR_WANT_READ:
        return ERROR_NONE;
    case SSL_ERROR_ZERO_RETURN:
        return error_set(error, ERROR_UNAVAILABLE, "closed by the other side");
    default:
        return explain(stream, error);
    }
}

/* ---- bytes ---- */

void tls_feed(struct tls_stream *stream, const void *bytes, size_t size)
{
    buffer_append(&stream->in, bytes, size);
}

enum error_code tls_read(struct tls_stream *stream, void *to, size_t room, size_t *size,
                         struct error *error)
{
    int result;
    enum error_code code = ERROR_NONE;
    *size = 0;
    ERR_clear_error();
    do {
        size_t got = 0;
        result = SSL_read_ex(stream->ssl, (u8 *)to + *size, room - *size, &got);
        *size += got;
    } while (result == 1 && *size < room);
    if (result != 1 && *size == 0)
        code = judge(stream, result, error);
    forget(&stream->in, &stream->taken);
    return code;
}

bool tls_write(struct tls_stream *stream, const void *bytes, size_t size)
{
    size_t written;
    ERR_clear_error();
    return !stream->ended && tls_is_up(stream) &&
           SSL_write_ex(stream->ssl, bytes, size, &written) == 1;
}

bool tls_is_up(const struct tls_stream *stream)
{
    return SSL_is_init_finished(stream->ssl) == 1;
}

enum error_code tls_shake_hands(struct tls_stream *stream, bool *shaken, struct error *error)
{
    ERR_clear_error();
    int result = SSL_do_handshake(stream->ssl);
    *shaken = result == 1;
    return *shaken ? ERROR_NONE : judge(stream, result, error);
}

void tls_close(struct tls_stream *stream)
{
    if (!stream->ended && tls_is_up(stream))
        (void)SSL_shutdown(stream->ssl);
    stream->ended = true;
    ERR_clear_error();
}

bool tls_send(struct tls_stream *stream, int socket)
{
    while (stream->sent < stream->out.size) {
        ssize_t sent = send(socket, stream->out.data + stream->sent,
                            stream->out.size - stream->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent < 0)
            return false;
        stream->sent += (size_t)sent;
    }
    forget(&stream->out, &stream->sent);
    return true;
}

bool tls_has_input(const struct tls_stream *stream)
{
    return stream->in.size > stream->taken || SSL_has_pending(stream->ssl) == 1;
}

size_t tls_unsent(const struct tls_stream *stream)
{
    return stream->out.size - stream->sent;
}

size_t tls_memory(const struct tls_stream *stream)
{
    return OBJECT_BYTES + stream->in.capacity + stream->out.capacity;
}

/* ---- names ---- */

bool tls_is_for(const struct tls_stream *stream, const char *host)
{
    X509 *certificate = SSL_get0_peer_certificate(stream->ssl);
    return certificate != NULL && (X509_check_ip_asc(certificate, host, 0) == 1 ||
                                   X509_check_host(certificate, host, 0, 0, NULL) == 1);
}

bool tls_is_for_address(const struct tls_stream *stream, const char *address)
{
    return tls_certificate_covers(SSL_get0_peer_certificate(stream->ssl), address);
}

bool tls_is_for_servers(const struct tls_stream *stream)
{
    X509 *certificate = SSL_get0_peer_certificate(stream->ssl);
    return certificate != NULL && X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1;
}

/* A name as text; false for kinds that no server is called by. */
static bool name_text(const GENERAL_NAME *general, char name[TLS_NAME_SIZE])
{
    const ASN1_STRING *value;
    switch (general->type) {
    case GEN_DNS:
        value = general->d.dNSName;
        (void)snprintf(name, TLS_NAME_SIZE, "%.*s", ASN1_STRING_length(value),
                       (const char *)ASN1_STRING_get0_data(value));
        return strlen(name) == (size_t)ASN1_STRING_length(value); /* not cut, by a NUL or by us */
    case GEN_IPADD:
        value = general->d.iPAddress;
        if (ASN1_STRING_length(value) != 4 && ASN1_STRING_length(value) != 16)
            return false;
        return inet_ntop(ASN1_STRING_length(value) == 4 ? AF_INET : AF_INET6,
                         ASN1_STRING_get0_data(value), name, TLS_NAME_SIZE) != NULL;
    default:
        return false;
    }
}

bool tls_name(const struct tls_stream *stream, u32 i, char name[TLS_NAME_SIZE])
{
    X509 *certificate = SSL_get0_peer_certificate(stream->ssl);
    GENERAL_NAMES *names = certificate != NULL
                               ? X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL)
                               : NULL;
    bool found = false;
    for (int at = 0; !found && names != NULL && at < sk_GENERAL_NAME_num(names); at++)
        found = name_text(sk_GENERAL_NAME_value(names, at), name) && i-- == 0;
    GENERAL_NAMES_free(names);
    return found;
}

const char *tls_names(const struct tls_stream *stream, char names[TLS_NAMES_SIZE])
{
    char name[TLS_NAME_SIZE];
    size_t size = 0;
    names[0] = '\0';
    for (u32 i = 0; size < TLS_NAMES_SIZE && tls_name(stream, i, name); i++)
        size +=
            (size_t)snprintf(names + size, TLS_NAMES_SIZE - size, "%s%s", i > 0 ? ", " : "", name);
    if (size == 0)
        (void)snprintf(names, TLS_NAMES_SIZE, "which has no name");
    return names;
}
