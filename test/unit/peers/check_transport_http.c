/* check_transport_http.c - servers that reach each other over HTTP: all that holds over TCP, and
 * what others are answered there. */
#include "server/include/mailraft_http.h"

#include <dlfcn.h>
#include <microhttpd.h>
#include <netdb.h>
#include <sys/eventfd.h>

#define HOUSE_WAY                                   \
    {                                               \
        mailraft_http_create, mailraft_http_destroy \
    }
#include "test/unit/support/peers_story.h"
#include "test/unit/support/servers_story.h"

/* Sends this, and reads to the end: whether an answer came that begins like that. */
static bool is_answered(u16 port, const char *request, const char *expected)
{
    char text[4096];
    size_t have = 0;
    ssize_t got;
    int fd = raw_connect(port);
    raw_send(fd, request, strlen(request));
    while ((got = recv(fd, text + have, sizeof(text) - 1 - have, 0)) > 0)
        have += (size_t)got;
    text[have] = '\0';
    close(fd);
    return strncmp(text, expected, strlen(expected)) == 0;
}

START_TEST(http__others_are_told_what_this_is)
{
    struct house *house = house_of_two();
    ck_assert(is_answered(house->port[0], "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
                          "HTTP/1.1 404 "));
    ck_assert(is_answered(house->port[0],
                          "GET /mailraft HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
                          "HTTP/1.1 426 "));
    /* Who does not wait for its answer is none of us. */
    ck_assert(is_answered(house->port[0],
                          "GET /mailraft HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\n"
                          "Upgrade: mailraft\r\n\r\nand more",
                          "HTTP/1.1 101 "));
    ck_assert(send_numbered(&house->node[0], 2, 1, 10));
    ck_assert_uint_eq(take_numbered(&house->node[1], 10), 1);
    house_destroy(house);
}
END_TEST

/* Answers one connection so, and lets it go. */
static void answer_once(int listener, const char *answer)
{
    char request[1024];
    int fd = accept(listener, NULL, NULL);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_gt(recv(fd, request, sizeof(request), 0), 0);
    raw_send(fd, answer, strlen(answer));
    close(fd);
}

START_TEST(http__who_answers_otherwise_is_named)
{
    struct house *house = house_create(2);
    int listener = raw_listen(house->port[1]);
    node_start(house, 0);
    answer_once(listener, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
    node_await_line(&house->node[0], "unexpected response: HTTP/1.1 403 Forbidden");
    answer_once(listener, "+PONG\r\n");
    node_await_line(&house->node[0], "connection closed without an HTTP response");
    close(listener);
    house_destroy(house);
}
END_TEST

/* ---- a name server that does not reply ---- */

static _Atomic bool may_resolve;
static _Atomic int lookups_waiting;

/* Replaces the C library's function for libcurl too. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    if (name != NULL && strcmp(name, "silent.test") == 0) {
        for (lookups_waiting++; !may_resolve;)
            usleep(1000);
        lookups_waiting--;
        return EAI_AGAIN;
    }
    typeof(getaddrinfo) *real;
    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    return real(name, service, req, pai);
}

START_TEST(http_connect__returns_while_a_lookup_waits)
{
    struct mailraft_transport *http = mailraft_http_create();
    char trouble[MAILRAFT_TROUBLE_SIZE];
    setenv("no_proxy", "*", 1);
    for (int is_cancelled = 0; is_cancelled <= 1; is_cancelled++) {
        int cancel = eventfd((unsigned)is_cancelled, 0);
        ck_assert_int_eq(http->connect(http->context, "127.0.0.1:1", "silent.test:1",
                                       is_cancelled ? INT32_MAX : 50, cancel, trouble),
                         -1);
        ck_assert_str_eq(trouble, is_cancelled ? "interrupted" : "timed out waiting for a reply");
        close(cancel);
    }
    while (lookups_waiting < 2)
        usleep(1000);
    may_resolve = true;
    while (lookups_waiting > 0)
        usleep(1000);
    mailraft_http_destroy(http);
}
END_TEST

/* ---- a program with an HTTP server of its own ---- */

static enum MHD_Result program_handle(void *context, struct MHD_Connection *connection,
                                      const char *url, const char *method, const char *version,
                                      const char *upload, size_t *upload_size, void **request)
{
    static char seen, text[] = "the program's";
    (void)method, (void)version, (void)upload, (void)upload_size;
    if (*request == NULL) {
        *request = &seen;
        return MHD_YES;
    }
    if (strcmp(url, "/mailraft") == 0)
        return (enum MHD_Result)mailraft_http_answer(context, connection);
    struct MHD_Response *response =
        MHD_create_response_from_buffer(strlen(text), text, MHD_RESPMEM_PERSISTENT);
    enum MHD_Result result = MHD_queue_response(connection, MHD_HTTP_OK, response);
    MHD_destroy_response(response);
    return result;
}

START_TEST(http_answer__one_port_for_everything)
{
    struct house *house = house_create(2);
    struct mailraft_transport *within = mailraft_http_create_within();
    struct MHD_Daemon *daemon =
        MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD | MHD_ALLOW_UPGRADE, house->port[0], NULL,
                         NULL, program_handle, within, MHD_OPTION_END);
    ck_assert_ptr_nonnull(daemon);
    node_start(house, 1); /* on a port of its own. Nobody listens to it in the program yet */
    house->options.transport = within;
    node_start(house, 0);
    node_await(&house->node[0], MAIL_CONNECTED, 2);
    node_await(&house->node[1], MAIL_CONNECTED, 1);
    ck_assert(send_numbered(&house->node[1], 1, 1, 100 * KIB));
    ck_assert_uint_eq(take_numbered(&house->node[0], 100 * KIB), 1);
    ck_assert(is_answered(house->port[0], "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
                          "HTTP/1.1 200 "));
    struct peers *second;
    struct error error;
    struct node *node = &house->node[0];
    house->options.identity.from = 1;
    ck_assert_int_eq(peers_create(&house->options, &node->slot, &node->report, &second, &error),
                     ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(error.text, "the transport is in use by another server"));
    house_destroy(house);
    MHD_stop_daemon(daemon);
    mailraft_http_destroy(within);
}
END_TEST

START_TEST(http_listen__says_what_is_wrong)
{
    struct house *house = house_create(2);
    struct node *node = &house->node[0];
    struct error error;
    node_start(house, 0);
    struct peers *second;
    ck_assert_int_eq(peers_create(&house->options, &node->slot, &node->report, &second, &error),
                     ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(error.text, "cannot bind the port: Address already in use"));
    node_stop(house, 0);
    strcpy(house->configuration.members[0].peer_address, "nothing");
    ck_assert_int_eq(peers_create(&house->options, &node->slot, &node->report, &second, &error),
                     ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(error.text, "expected host:port"));
    house_destroy(house);
}
END_TEST

UNIT_MAIN("transport_http")
