/* http.c - see mailraft_http.h.
 *
 * libcurl finds the way to the other server, through proxies if need be, and libmicrohttpd answers
 * there. Both give up the socket then: what is left of HTTP is a connection.
 *
 * It is a library of its own, and has of the other one nothing but a header. */
#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "server/include/mailraft_http.h"

enum { ADDRESS_SIZE = 256, MESSAGE_SIZE = 2048, BACKLOG = 64, CALLER_SIZE = 64 };

#define PATH "/mailraft"

/* Where connections come in. */
struct gate {
    pthread_mutex_t lock;
    mailraft_take *take; /* Guarded by lock, both. NULL: nobody listens */
    void *taker;
    struct MHD_Daemon *daemon; /* NULL: the program's */
};

struct http {
    struct mailraft_transport transport; /* first: handed out */
    struct gate within;                  /* of a program that has a daemon of its own */
};

static void say(char *trouble, const char *what, const char *why)
{
    (void)snprintf(trouble, MAILRAFT_TROUBLE_SIZE, "%s%s%s", what, why[0] != '\0' ? ": " : "", why);
}

/* ---- being called ---- */

static void name_caller(struct MHD_Connection *connection, char name[CALLER_SIZE])
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    const struct sockaddr *address = info != NULL ? info->client_addr : NULL;
    socklen_t size = address != NULL && address->sa_family == AF_INET6
                         ? (socklen_t)sizeof(struct sockaddr_storage)
                         : (socklen_t)sizeof(struct sockaddr);
    if (address == NULL ||
        getnameinfo(address, size, name, CALLER_SIZE, NULL, 0, NI_NUMERICHOST) != 0)
        (void)snprintf(name, CALLER_SIZE, "unknown");
}

/* The answer, 101, is out, and the socket nobody's: whoever listens has it from now on. Who did not
 * wait for the answer, and has said more, is none of us. */
static void hand_over(void *context, struct MHD_Connection *connection, void *request,
                      const char *extra, size_t extra_size, MHD_socket socket,
                      struct MHD_UpgradeResponseHandle *handle)
{
    (void)request, (void)extra;
    struct gate *gate = context;
    char caller[CALLER_SIZE];
    name_caller(connection, caller);
    int own = extra_size == 0 ? fcntl(socket, F_DUPFD_CLOEXEC, 0) : -1;
    pthread_mutex_lock(&gate->lock);
    if (own >= 0 && gate->take != NULL)
        gate->take(gate->taker, own, caller);
    else if (own >= 0)
        (void)close(own);
    pthread_mutex_unlock(&gate->lock);
    (void)MHD_upgrade_action(handle, MHD_UPGRADE_ACTION_CLOSE);
}

static enum MHD_Result reply(struct MHD_Connection *connection, unsigned status,
                             struct MHD_Response *response)
{
    enum MHD_Result result = MHD_NO;
    if (response != NULL &&
        MHD_add_response_header(response, MHD_HTTP_HEADER_UPGRADE, "mailraft") == MHD_YES)
        result = MHD_queue_response(connection, status, response);
    if (response != NULL)
        MHD_destroy_response(response);
    return result;
}

static enum MHD_Result answer(struct gate *gate, struct MHD_Connection *connection)
{
    static char refusal[] = "This is a mailraft peer endpoint.\n";
    const char *wanted =
        MHD_lookup_connection_value(connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_UPGRADE);
    if (wanted != NULL && strcmp(wanted, "mailraft") == 0)
        return reply(connection, MHD_HTTP_SWITCHING_PROTOCOLS,
                     MHD_create_response_for_upgrade(hand_over, gate));
    return reply(
        connection, MHD_HTTP_UPGRADE_REQUIRED,
        MHD_create_response_from_buffer(sizeof(refusal) - 1, refusal, MHD_RESPMEM_PERSISTENT));
}

int mailraft_http_answer(struct mailraft_transport *transport, struct MHD_Connection *connection)
{
    return answer(&((struct http *)(void *)transport)->within, connection);
}

/* All that a daemon of ours is asked. */
static enum MHD_Result handle(void *context, struct MHD_Connection *connection, const char *url,
                              const char *method, const char *version, const char *upload,
                              size_t *upload_size, void **request)
{
    static char seen, nothing[] = "Not found.\n";
    (void)method, (void)version, (void)upload;
    *upload_size = 0;
    if (*request == NULL) { /* its head has come; it is called again when all has */
        *request = &seen;
        return MHD_YES;
    }
    if (strcmp(url, PATH) == 0)
        return answer(context, connection);
    return reply(
        connection, MHD_HTTP_NOT_FOUND,
        MHD_create_response_from_buffer(sizeof(nothing) - 1, nothing, MHD_RESPMEM_PERSISTENT));
}

/* ---- listening ---- */

/* "host:port" or "[v6]:port". */
static bool split(const char *address, char host[ADDRESS_SIZE], const char **port)
{
    const char *colon = strrchr(address, ':');
    if (colon == NULL || (size_t)(colon - address) >= ADDRESS_SIZE)
        return false;
    *port = colon + 1;
    bool bracketed = address[0] == '[' && colon[-1] == ']';
    (void)snprintf(host, ADDRESS_SIZE, "%.*s", (int)(colon - address) - (bracketed ? 2 : 0),
                   address + bracketed);
    return true;
}

static int listen_at(const struct addrinfo *info)
{
    int yes = 1;
    int fd = socket(info->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
    if (bind(fd, info->ai_addr, info->ai_addrlen) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    int failure = errno;
    (void)close(fd);
    errno = failure;
    return -1;
}

/* At the first of the name's addresses that this machine has. */
static int open_port(const char *address, char *trouble)
{
    char host[ADDRESS_SIZE];
    const char *port;
    struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    if (!split(address, host, &port)) {
        say(trouble, "expected host:port", "");
        return -1;
    }
    int failure = getaddrinfo(host, port, &hints, &found);
    if (failure != 0) {
        say(trouble, "the name cannot be resolved", gai_strerror(failure));
        return -1;
    }
    int fd = -1;
    for (const struct addrinfo *info = found; info != NULL && fd < 0; info = info->ai_next)
        fd = listen_at(info);
    if (fd < 0)
        say(trouble, "cannot bind the port", strerrordesc_np(errno));
    freeaddrinfo(found);
    return fd;
}

static void gate_set(struct gate *gate, mailraft_take *take, void *taker)
{
    pthread_mutex_lock(&gate->lock);
    gate->take = take;
    gate->taker = taker;
    pthread_mutex_unlock(&gate->lock);
}

static bool listen_within(void *context, const char *address, mailraft_take *take, void *taker,
                          void **port, char *trouble)
{
    struct http *http = context;
    (void)address;
    pthread_mutex_lock(&http->within.lock);
    bool is_free = http->within.take == NULL;
    if (is_free) {
        http->within.take = take;
        http->within.taker = taker;
    }
    pthread_mutex_unlock(&http->within.lock);
    *port = &http->within;
    if (!is_free)
        say(trouble, "the transport is in use by another server", "");
    return is_free;
}

static void unlisten_within(void *context, void *port)
{
    (void)context;
    gate_set(port, NULL, NULL);
}

static bool listen_alone(void *context, const char *address, mailraft_take *take, void *taker,
                         void **port, char *trouble)
{
    (void)context;
    int fd = open_port(address, trouble);
    if (fd < 0)
        return false;
    struct gate *gate = calloc(1, sizeof(*gate));
    if (gate != NULL) {
        pthread_mutex_init(&gate->lock, NULL);
        gate_set(gate, take, taker);
        gate->daemon =
            MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_AUTO | MHD_ALLOW_UPGRADE, 0,
                             NULL, NULL, handle, gate, MHD_OPTION_LISTEN_SOCKET, fd,
                             MHD_OPTION_CONNECTION_TIMEOUT, 10U, MHD_OPTION_END);
    }
    if (gate == NULL || gate->daemon == NULL) {
        say(trouble, "cannot start libmicrohttpd", "");
        free(gate);
        (void)close(fd);
        return false;
    }
    *port = gate;
    return true;
}

static void unlisten_alone(void *context, void *port)
{
    struct gate *gate = port;
    (void)context;
    MHD_stop_daemon(gate->daemon);
    pthread_mutex_destroy(&gate->lock);
    free(gate);
}

/* ---- calling ---- */

/* An end in time, for several waits. */
static long long now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (long long)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int rest_ms(long long deadline_ms)
{
    long long rest = deadline_ms - now_ms();
    return rest > 0 ? (int)rest : 0;
}

/* Waits for the socket; false: `cancel` was first, or the time is up. */
static bool await(int fd, short events, int cancel, long long deadline_ms, char *trouble)
{
    struct pollfd polled[2] = {{.fd = cancel, .events = POLLIN}, {.fd = fd, .events = events}};
    int ready;
    do
        ready = poll(polled, 2, rest_ms(deadline_ms));
    while (ready < 0 && errno == EINTR);
    if (ready <= 0 || polled[0].revents != 0)
        say(trouble, ready <= 0 ? "timed out waiting for a reply" : "interrupted", "");
    return ready > 0 && polled[0].revents == 0;
}

/* Has curl find its way to the address; returns a duplicate of its socket. */
static int reach(CURLM *all, CURL *one, int cancel, long long deadline_ms, char *trouble)
{
    int going = 1;
    while (curl_multi_perform(all, &going) == CURLM_OK && going > 0) {
        struct curl_waitfd also = {.fd = cancel, .events = CURL_WAIT_POLLIN};
        if (rest_ms(deadline_ms) == 0 ||
            curl_multi_poll(all, &also, 1, rest_ms(deadline_ms), NULL) != CURLM_OK ||
            also.revents != 0) {
            say(trouble, also.revents != 0 ? "interrupted" : "timed out waiting for a reply", "");
            return -1;
        }
    }
    int left;
    const CURLMsg *end = curl_multi_info_read(all, &left);
    CURLcode result = end != NULL ? end->data.result : CURLE_FAILED_INIT;
    curl_socket_t found = CURL_SOCKET_BAD;
    if (result == CURLE_OK)
        result = curl_easy_getinfo(one, CURLINFO_ACTIVESOCKET, &found);
    int fd = result == CURLE_OK ? fcntl(found, F_DUPFD_CLOEXEC, 0) : -1;
    if (fd < 0)
        say(trouble, result == CURLE_OK ? "out of file descriptors" : curl_easy_strerror(result),
            "");
    return fd;
}

/* Asks for the stream. Whoever is called says nothing more before it was spoken to. */
static bool upgrade(int fd, const char *address, int cancel, long long deadline_ms, char *trouble)
{
    char text[MESSAGE_SIZE];
    int size = snprintf(text, sizeof(text),
                        "GET " PATH " HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\n"
                        "Upgrade: mailraft\r\n\r\n",
                        address);
    if (!await(fd, POLLOUT, cancel, deadline_ms, trouble))
        return false;
    if (send(fd, text, (size_t)size, MSG_DONTWAIT | MSG_NOSIGNAL) != size) {
        say(trouble, "the request cannot be sent", "");
        return false;
    }
    size_t have = 0;
    text[0] = '\0';
    while (strstr(text, "\r\n\r\n") == NULL) {
        if (!await(fd, POLLIN, cancel, deadline_ms, trouble))
            return false;
        ssize_t got = recv(fd, text + have, sizeof(text) - 1 - have, MSG_DONTWAIT);
        if (got <= 0) {
            say(trouble, "connection closed without an HTTP response", "");
            return false;
        }
        have += (size_t)got;
        text[have] = '\0';
    }
    bool is_ours = strncmp(text, "HTTP/1.1 101 ", 13) == 0 &&
                   strstr(text, "\r\n\r\n") == text + have - strlen("\r\n\r\n");
    text[strcspn(text, "\r\n")] = '\0';
    if (!is_ours)
        say(trouble, "unexpected response", text);
    return is_ours;
}

constexpr int MULTI_QUICK_EXIT = CURLOPTTYPE_LONG + 21; /* CURLMOPT_QUICK_EXIT */

static int http_connect(void *context, const char *caller, const char *address, int timeout_ms,
                        int cancel, char *trouble)
{
    (void)context, (void)caller;
    long long deadline_ms = now_ms() + timeout_ms;
    char url[ADDRESS_SIZE + sizeof("http://" PATH)];
    (void)snprintf(url, sizeof(url), "http://%s" PATH, address);
    CURLM *all = curl_multi_init();
    CURL *one = curl_easy_init();
    int fd = -1;
    /* From libcurl 8.20 on, the multi handle owns the name lookups, and has its own option for
     * them. The library at run time can be newer than these headers; an older one refuses it. */
    if (all != NULL)
        (void)curl_multi_setopt(all, (CURLMoption)MULTI_QUICK_EXIT, 1L);
    if (all != NULL && one != NULL && curl_easy_setopt(one, CURLOPT_URL, url) == CURLE_OK &&
        curl_easy_setopt(one, CURLOPT_CONNECT_ONLY, 1L) == CURLE_OK &&
        curl_easy_setopt(one, CURLOPT_HTTPPROXYTUNNEL, 1L) == CURLE_OK &&
        curl_easy_setopt(one, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
        /* Otherwise the cleanup waits for a name lookup that is still running. */
        curl_easy_setopt(one, CURLOPT_QUICK_EXIT, 1L) == CURLE_OK &&
        curl_multi_add_handle(all, one) == CURLM_OK) {
        fd = reach(all, one, cancel, deadline_ms, trouble);
        (void)curl_multi_remove_handle(all, one);
    } else {
        say(trouble, "libcurl is out of memory", "");
    }
    curl_easy_cleanup(one);
    (void)curl_multi_cleanup(all);
    if (fd >= 0 && !upgrade(fd, address, cancel, deadline_ms, trouble)) {
        (void)close(fd);
        fd = -1;
    }
    return fd;
}

/* ---- made and freed ---- */

static struct mailraft_transport *create(bool within)
{
    struct http *http = calloc(1, sizeof(*http));
    if (http == NULL || curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        free(http);
        return NULL;
    }
    pthread_mutex_init(&http->within.lock, NULL);
    http->transport =
        (struct mailraft_transport){.size = sizeof(http->transport),
                                    .context = http,
                                    .listen = within ? listen_within : listen_alone,
                                    .unlisten = within ? unlisten_within : unlisten_alone,
                                    .connect = http_connect};
    return &http->transport;
}

struct mailraft_transport *mailraft_http_create(void)
{
    return create(false);
}

struct mailraft_transport *mailraft_http_create_within(void)
{
    return create(true);
}

void mailraft_http_destroy(struct mailraft_transport *transport)
{
    if (transport == NULL)
        return;
    struct http *http = (struct http *)(void *)transport;
    pthread_mutex_destroy(&http->within.lock);
    free(http);
    curl_global_cleanup();
}
