/* check_tls.c - two streams against each other (common/tls.h). */
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/sync.h"
#include "common/tls.h"
#include "common/tls_inside.h"
#include "test/unit/support/directory.h"
#include "test/unit/support/unit.h"

/* An authority; a certificate for server-1.test and 127.0.0.1 by it, for nine days; and another
 * authority. */
static const char script[] =
    "cd '%s' && exec 2>openssl.log && K='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes' &&"
    "for a in authority other; do"
    "  openssl req -x509 $K -keyout $a.key -out $a.crt -days 100 -subj /CN=$a || exit; done &&"
    "openssl req $K -keyout own.key -out own.csr -subj /CN=own &&"
    "echo subjectAltName=DNS:server-1.test,IP:127.0.0.1 >names &&"
    "openssl x509 -req -in own.csr -CA authority.crt -CAkey authority.key -CAcreateserial"
    "  -days 9 -extfile names -out own.crt";

static struct error error;
static char *directory;
static char paths[4][256]; /* own.crt, own.key, authority.crt, other.crt */

static void make_certificates(void)
{
    static const char *const names[] = {"own.crt", "own.key", "authority.crt", "other.crt"};
    char command[2048];
    directory = directory_make();
    (void)snprintf(command, sizeof(command), script, directory);
    ck_assert_int_eq(system(command), 0);
    for (u32 i = 0; i < ARRAY_LENGTH(names); i++)
        (void)snprintf(paths[i], sizeof(paths[i]), "%s/%s", directory, names[i]);
}

static struct tls *open_tls(bool shows, const char *authorities)
{
    struct tls *tls;
    const struct tls_files files = {shows ? paths[0] : NULL, shows ? paths[1] : NULL, authorities,
                                    .own_name = NULL};
    ck_assert_int_eq(tls_create(&files, NULL, &tls, &error), ERROR_NONE);
    return tls;
}

struct side {
    struct tls_stream *stream;
    int socket;
    enum error_code code; /* what became of the hands */
    bool shaken;
    struct error error;
};

/* Sends, receives, and shakes hands, as far as possible. */
static void serve(struct side *side)
{
    u8 bytes[4096];
    ssize_t got;
    (void)!tls_send(side->stream, side->socket);
    while ((got = recv(side->socket, bytes, sizeof(bytes), MSG_DONTWAIT)) > 0)
        tls_feed(side->stream, bytes, (size_t)got);
    if (!side->shaken && side->code == ERROR_NONE)
        side->code = tls_shake_hands(side->stream, &side->shaken, &side->error);
    (void)!tls_send(side->stream, side->socket);
}

static void meet(struct side *one, struct side *other)
{
    int sockets[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets), 0);
    one->socket = sockets[0];
    other->socket = sockets[1];
    for (int i = 0; i < 5; i++) {
        serve(one);
        serve(other);
    }
}

static void part(struct side *side)
{
    tls_stream_destroy(side->stream);
    (void)close(side->socket);
}

START_TEST(tls_stream__bytes_both_ways)
{
    static char text[100000];
    static char got[sizeof(text)];
    make_certificates();
    struct tls *tls = open_tls(true, paths[2]);
    struct side server = {.stream = tls_stream_create(tls, TLS_SERVER, NULL)};
    struct side client = {.stream = tls_stream_create(tls, TLS_CLIENT, "server-1.test")};
    tls_destroy(tls); /* streams outlive it */
    ck_assert(!tls_write(client.stream, "x", 1));
    meet(&client, &server);
    ck_assert(client.shaken && server.shaken);
    memset(text, 'x', sizeof(text));
    ck_assert(tls_write(client.stream, text, sizeof(text)));
    ck_assert_uint_gt(tls_unsent(client.stream), sizeof(text));
    size_t size = 0;
    while (size < sizeof(got)) {
        size_t more;
        serve(&client);
        serve(&server);
        ck_assert_int_eq(tls_read(server.stream, got + size, sizeof(got) - size, &more, &error),
                         ERROR_NONE);
        size += more;
    }
    ck_assert_int_eq(memcmp(text, got, sizeof(text)), 0);
    ck_assert_uint_eq(tls_unsent(client.stream), 0);
    tls_close(client.stream);
    serve(&client);
    serve(&server);
    ck_assert_int_eq(tls_read(server.stream, got, sizeof(got), &size, &error), ERROR_UNAVAILABLE);
    part(&client);
    part(&server);
    directory_remove(directory);
}
END_TEST

START_TEST(tls_name__of_the_certificate)
{
    char name[TLS_NAME_SIZE];
    char names[TLS_NAMES_SIZE];
    make_certificates();
    struct tls *tls = open_tls(true, paths[2]);
    struct side server = {.stream = tls_stream_create(tls, TLS_SERVER, NULL)};
    struct side client = {.stream = tls_stream_create(tls, TLS_CLIENT, NULL)};
    ck_assert(!tls_name(client.stream, 0, name));
    meet(&client, &server);
    ck_assert_str_eq(tls_names(client.stream, names), "server-1.test, 127.0.0.1");
    ck_assert(tls_name(client.stream, 1, name));
    ck_assert_str_eq(name, "127.0.0.1");
    ck_assert(!tls_name(client.stream, 2, name));
    ck_assert(tls_is_for(client.stream, "server-1.test"));
    ck_assert(tls_is_for(client.stream, "127.0.0.1"));
    ck_assert(!tls_is_for(client.stream, "server-2.test"));
    ck_assert(!tls_is_for(client.stream, "127.0.0.2"));
    ck_assert(!tls_is_for(server.stream, "127.0.0.1")); /* the client has shown none */
    part(&client);
    part(&server);
    tls_destroy(tls);
    directory_remove(directory);
}
END_TEST

/* Each side, where the other one's authority is another. */
START_TEST(tls_shake_hands__only_with_whom_the_own_authority_has_signed)
{
    make_certificates();
    struct tls *right = open_tls(true, paths[2]);
    struct tls *wrong = open_tls(false, paths[3]);
    struct side server = {.stream = tls_stream_create(right, TLS_SERVER, NULL)};
    struct side client = {.stream = tls_stream_create(wrong, TLS_CLIENT, NULL)};
    meet(&client, &server);
    ck_assert_int_eq(client.code, ERROR_MISMATCH);
    ck_assert_ptr_nonnull(strstr(client.error.text, "its certificate is not accepted"));
    ck_assert_int_eq(server.code, ERROR_MISMATCH);
    part(&client);
    part(&server);
    struct tls *silent = open_tls(false, paths[2]);
    server = (struct side){.stream = tls_stream_create(right, TLS_SERVER_ASKING, NULL)};
    client = (struct side){.stream = tls_stream_create(silent, TLS_CLIENT, NULL)};
    meet(&client, &server);
    ck_assert_int_eq(server.code, ERROR_MISMATCH);
    ck_assert_str_eq(server.error.text, "TLS: peer did not return a certificate");
    part(&client);
    part(&server);
    tls_destroy(right);
    tls_destroy(wrong);
    tls_destroy(silent);
    directory_remove(directory);
}
END_TEST

struct last_user {
    struct tls_stream *stream;
    atomic_bool is_last; /* relaxed, so that it does not order the threads */
};

static void destroy_when_last(void *argument)
{
    struct last_user *user = argument;
    while (!atomic_load_explicit(&user->is_last, memory_order_relaxed))
        sched_yield();
    tls_stream_destroy(user->stream);
}

/* ThreadSanitizer checks that freeing the certificates is ordered after their use. */
START_TEST(tls_stream_destroy__frees_certificates_that_another_thread_used)
{
    make_certificates();
    struct tls *tls = open_tls(true, paths[2]);
    struct last_user user = {.stream = tls_stream_create(tls, TLS_SERVER, NULL)};
    struct thread thread = {0};
    ck_assert_int_eq(thread_start(&thread, "last", destroy_when_last, &user, &error), ERROR_NONE);
    SSL *ssl = tls_make_ssl(tls, TLS_SERVER);
    X509 *certificate = SSL_get_certificate(ssl);
    SSL_free(ssl);
    ck_assert(tls_certificate_has_name(certificate, "server-1.test")); /* as a reload does */
    tls_destroy(tls);
    atomic_store_explicit(&user.is_last, true, memory_order_relaxed);
    thread_join(&thread);
    directory_remove(directory);
}
END_TEST

START_TEST(tls_create__files)
{
    make_certificates();
    struct tls *tls = open_tls(true, paths[2]);
    u64 now_s = clock_wall_ns() / NS_PER_S;
    ck_assert_uint_gt(tls_expires_s(tls), now_s + 8 * 86400);
    ck_assert_uint_le(tls_expires_s(tls), now_s + 9 * 86400);
    tls_destroy(tls);
    const struct tls_files files[] = {
        {.certificate = paths[0],
         .key = paths[1],
         .own_name = "server-1.test",
         .authorities = paths[3]}, /* the authority is another's */
        {.certificate = paths[0], .key = paths[2], .authorities = paths[2]}, /* no key */
        {.certificate = paths[1], .key = paths[1], .authorities = paths[2]}, /* no certificate */
        {.certificate = paths[0], .key = paths[1], .authorities = directory},
    };
    for (u32 i = 0; i < ARRAY_LENGTH(files); i++)
        ck_assert_int_eq(tls_create(&files[i], NULL, &tls, &error), ERROR_CONFIG);
    directory_remove(directory);
}
END_TEST

UNIT_MAIN("tls")
