/* web.c - see web.h. */
#include "server/raftd/web.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/tcp.h>
#include <microhttpd.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/clock.h"
#include "common/listeners.h"
#include "common/memory.h"
#include "common/quantity.h"
#include "common/report.h"
#include "common/resolver.h"
#include "common/text_file.h"

enum {
    CALLERS_MAX = 64, /* at one address; whoever has been there longest gives way */
    CONNECTIONS_MAX = 2 * CALLERS_MAX, /* with those that are being hung up on */
    PATIENCE_S = 5,                    /* with one that says nothing */
    TOKEN_SIZE = 512,
    NAME_PATIENCE_S = 10
};

/* Who is connected to one address. Its daemon's thread alone uses it. */
struct door {
    struct web *web;
    bool is_loopback;
    struct report_limit refusals;
    int callers[CONNECTIONS_MAX]; /* their sockets, the oldest first */
    u32 count;
};

struct web {
    struct mailraft *server;
    struct MHD_Daemon *daemons[LISTENERS_MAX]; /* one for each address */
    struct door doors[LISTENERS_MAX];          /* of these */
    char token[TOKEN_SIZE];                    /* "": none is asked for */
    const char *setting;                       /* that gave the address */
};

/* ---- what is answered ---- */

struct page {
    unsigned status;
    const char *type;
    struct buffer text;
};

static const char plain[] = "text/plain; charset=utf-8";

static bool has_parameter(struct MHD_Connection *request, const char *name)
{
    return MHD_lookup_connection_value_n(request, MHD_GET_ARGUMENT_KIND, name, strlen(name), NULL,
                                         NULL) == MHD_YES;
}

static void tell_live(struct web *web, struct MHD_Connection *request, struct page *page)
{
    struct mailraft_health health = MAILRAFT_HEALTH;
    (void)request;
    /* One that does not run is starting: when it has ended, so has this process. */
    bool runs = mailraft_health(web->server, &health, NULL) == MAILRAFT_OK;
    bool alive = !runs || health.alive;
    page->status = alive ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
    buffer_append_string(&page->text, !runs   ? "not running\n"
                                      : alive ? "ok\n"
                                              : "the server thread is stalled\n");
}

static void tell_ready(struct web *web, struct MHD_Connection *request, struct page *page)
{
    static const char *const words[] = {
        [MAILRAFT_CHECK_OK] = "ok", [MAILRAFT_CHECK_WARN] = "warn", [MAILRAFT_CHECK_FAIL] = "fail"};
    /* With "http-check disable-on-404", HAProxy keeps the open connections. */
    static const unsigned statuses[] = {[MAILRAFT_ROUTING_OPEN] = MHD_HTTP_OK,
                                        [MAILRAFT_ROUTING_DRAIN] = MHD_HTTP_NOT_FOUND,
                                        [MAILRAFT_ROUTING_CLOSE] = MHD_HTTP_SERVICE_UNAVAILABLE};
    struct mailraft_health health = MAILRAFT_HEALTH;
    (void)mailraft_health(web->server, &health, NULL);
    bool ready = health.ready && mailraft_running(web->server);
    bool verbose = has_parameter(request, "verbose");
    if (has_parameter(request, "voter") && !health.voting) {
        ready = false;
        buffer_append_string(&page->text,
                             "voter fail: this server has no vote, or has not caught up\n");
    }
    if (has_parameter(request, "voter"))
        page->status = ready ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
    else
        page->status =
            statuses[mailraft_routing(web->server, &health, has_parameter(request, "balancer"))];
    for (u32 i = 0; i < health.check_count; i++) {
        const struct mailraft_check *check = &health.checks[i];
        if (verbose || check->verdict == MAILRAFT_CHECK_FAIL)
            buffer_append_format(&page->text, "%s %s%s%s\n", check->name, words[check->verdict],
                                 check->why[0] != '\0' ? ": " : "", check->why);
    }
    buffer_append_string(&page->text, ready ? "ready\n" : "not ready\n");
}

static void tell_leader(struct web *web, struct MHD_Connection *request, struct page *page)
{
    struct mailraft_status status = MAILRAFT_STATUS;
    (void)request;
    bool leads = mailraft_status(web->server, &status, NULL) == MAILRAFT_OK &&
                 status.state == MAILRAFT_STATE_LEADER && status.stalled_ns == 0;
    page->status = leads ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
    if (status.leader == 0)
        buffer_append_string(&page->text, "no leader is known\n");
    else
        buffer_append_format(&page->text, "server %" PRIu32 " leads in term %" PRIu64 "\n",
                             status.leader, status.term);
}

static void tell_metrics(struct web *web, struct MHD_Connection *request, struct page *page)
{
    struct mailraft_answer text = MAILRAFT_ANSWER;
    (void)request;
    bool runs = mailraft_metrics(web->server, &text, NULL) == MAILRAFT_OK;
    page->status = runs ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
    page->type = "text/plain; version=0.0.4; charset=utf-8";
    buffer_append(&page->text, text.data, text.data_size);
    mailraft_answer_free(&text);
}

static const struct {
    const char *path;
    void (*tell)(struct web *web, struct MHD_Connection *request, struct page *page);
} pages[] = {{"/livez", tell_live},
             {"/readyz", tell_ready},
             {"/leader", tell_leader},
             {"/metrics", tell_metrics}};

/* ---- who asks ---- */

static int socket_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

/* Nothing of what was sent is repeated: it may hold a token. */
static void log_refusal(struct door *door, struct MHD_Connection *connection, const char *why)
{
    char host[INET6_ADDRSTRLEN] = "an unknown address";
    char sentence[256];
    u64 left_out;
    if (!report_allows(&door->refusals, &left_out))
        return;
    const struct sockaddr *from =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    socklen_t from_size =
        from->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    (void)getnameinfo(from, from_size, host, sizeof(host), NULL, 0, NI_NUMERICHOST);
    int size = snprintf(sentence, sizeof(sentence), "an HTTP client at %s %s", host, why);
    if (left_out > 0)
        (void)snprintf(sentence + size, sizeof(sentence) - (size_t)size, "; left_out=%" PRIu64,
                       left_out);
    mailraft_say(door->web->server, MAILRAFT_SAY_WARN, sentence);
}

/* Whether it is the token; how long that takes says nothing of how much of it is right. */
static bool is_token(const struct web *web, const char *given)
{
    size_t size = strlen(web->token);
    size_t given_size = text_file_trimmed_size(given);
    unsigned differs = size != given_size;
    for (size_t i = 0; i < given_size; i++)
        differs |= (unsigned)(given[i] ^ web->token[i % (size + 1)]);
    return differs == 0;
}

static bool may_ask(const struct door *door, struct MHD_Connection *connection)
{
    const struct web *web = door->web;
    static const char scheme[] = "Bearer ";
    const char *given =
        MHD_lookup_connection_value(connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_AUTHORIZATION);
    if (web->token[0] == '\0')
        return door->is_loopback;
    return (given != NULL && strncmp(given, scheme, sizeof(scheme) - 1) == 0 &&
            is_token(web, given + sizeof(scheme) - 1));
}

/* Supervisors and load balancers need no token, and get only the status code. */
static bool is_plain_probe(struct MHD_Connection *connection, const char *url)
{
    return (strcmp(url, "/livez") == 0 || strcmp(url, "/readyz") == 0 ||
            strcmp(url, "/leader") == 0) &&
           MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, "verbose",
                                         strlen("verbose"), NULL, NULL) != MHD_YES;
}

static void choose_page(struct web *web, bool is_trusted, struct MHD_Connection *connection,
                        const char *url, const char *method, struct page *page)
{
    if (!is_trusted && !is_plain_probe(connection, url)) {
        page->status = MHD_HTTP_UNAUTHORIZED;
        buffer_append_string(&page->text, "Missing or invalid token.\n");
        return;
    }
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0) {
        page->status = MHD_HTTP_METHOD_NOT_ALLOWED;
        buffer_append_string(&page->text, "Only GET and HEAD are supported.\n");
        return;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(pages); i++) {
        if (strcmp(url, pages[i].path) == 0) {
            pages[i].tell(web, connection, page);
            return;
        }
    }
    page->status = MHD_HTTP_NOT_FOUND;
    buffer_append_string(&page->text, "Not found. Try /livez, /readyz, /leader or /metrics.\n");
}

static enum MHD_Result reply(struct MHD_Connection *connection, const struct page *page)
{
    enum MHD_Result result = MHD_NO;
    struct MHD_Response *response =
        MHD_create_response_from_buffer(page->text.size, page->text.data, MHD_RESPMEM_MUST_COPY);
    if (response == NULL)
        return MHD_NO;
    if (MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, page->type) == MHD_YES &&
        (page->status != MHD_HTTP_UNAUTHORIZED ||
         MHD_add_response_header(response, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer") == MHD_YES))
        result = MHD_queue_response(connection, page->status, response);
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result handle(void *context, struct MHD_Connection *connection, const char *url,
                              const char *method, const char *version, const char *upload,
                              size_t *upload_size, void **request)
{
    static char seen;
    struct door *door = context;
    struct page page = {.type = plain};
    (void)version, (void)upload;
    *upload_size = 0;
    if (*request == NULL) { /* its head has come; it is called again when all has */
        bool *has_asked =
            MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
        *has_asked = true;
        *request = &seen;
        return MHD_YES;
    }
    buffer_init(&page.text);
    bool is_trusted = may_ask(door, connection);
    choose_page(door->web, is_trusted, connection, url, method, &page);
    if (!is_trusted &&
        (page.status == MHD_HTTP_OK || page.status == MHD_HTTP_SERVICE_UNAVAILABLE)) {
        buffer_clear(&page.text);
        buffer_append_string(&page.text, page.status == MHD_HTTP_OK ? "ok\n" : "unavailable\n");
    }
    if (page.status == MHD_HTTP_UNAUTHORIZED)
        log_refusal(door, connection, "sent a missing or invalid token");
    enum MHD_Result result = reply(connection, &page);
    buffer_deinit(&page.text);
    return result;
}

/* ---- who is connected ---- */

/* A load balancer that only tries the port sends nothing; its FIN counts as a byte. */
static bool has_sent_anything(int socket)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    return getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           info.tcpi_bytes_received > 1;
}

/* Who connects is always let in: if there are too many then, the oldest is hung up on. So those
 * that only stay keep nobody out, from whatever address they come. */
static void note_caller(void *context, struct MHD_Connection *connection, void **has_asked,
                        enum MHD_ConnectionNotificationCode what)
{
    struct door *door = context;
    int socket = socket_of(connection);
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *has_asked = memory_alloc_zero(1, sizeof(bool));
        if (door->count == CONNECTIONS_MAX) { /* the library lets in no more */
            (void)shutdown(socket, SHUT_RDWR);
            return;
        }
        door->callers[door->count++] = socket;
        /* Those before this one have been hung up on, and are about to go. */
        if (door->count > CALLERS_MAX)
            (void)shutdown(door->callers[door->count - 1 - CALLERS_MAX], SHUT_RDWR);
        return;
    }
    if (!*(bool *)*has_asked && has_sent_anything(socket))
        log_refusal(door, connection, "sent an invalid request; this port serves HTTP without TLS");
    memory_free(*has_asked);
    u32 at = 0;
    while (at < door->count && door->callers[at] != socket)
        at++;
    if (at == door->count)
        return;
    door->count--;
    memmove(&door->callers[at], &door->callers[at + 1],
            (door->count - at) * sizeof(door->callers[0]));
}

/* ---- listening ---- */

static bool is_loopback(int fd)
{
    struct sockaddr_storage bound = {0};
    socklen_t size = sizeof(bound);
    if (getsockname(fd, (struct sockaddr *)&bound, &size) != 0)
        return false;
    const struct sockaddr_in *v4 = (const void *)&bound;
    const struct sockaddr_in6 *v6 = (const void *)&bound;
    return bound.ss_family == AF_INET
               ? ntohl(v4->sin_addr.s_addr) >> 24 == 127
               : bound.ss_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
}

/* "HOST:8000" is "HOST:8003" for server 3: one file is for all, on one machine too. */
static enum error_code own_address(const char *base, u32 id, char address[MAILRAFT_ADDRESS_SIZE],
                                   struct error *error)
{
    const char *colon = strrchr(base, ':');
    u64 port;
    if (colon == NULL || colon == base || !quantity_parse_u64(colon + 1, &port) ||
        port + id > UINT16_MAX)
        return error_set(error, ERROR_CONFIG,
                         "http-base \"%s\": expected HOST:PORT; server N listens at PORT + N",
                         base);
    (void)snprintf(address, MAILRAFT_ADDRESS_SIZE, "%.*s:%" PRIu64, (int)(colon - base), base,
                   port + id);
    return ERROR_NONE;
}

static enum error_code read_token(struct web *web, const char *path, struct error *error)
{
    if (text_file_secret(path, web->token, sizeof(web->token), error) != ERROR_NONE)
        return error_add(error, "http-token-file");
    web->token[text_file_trimmed_size(web->token)] = '\0';
    return web->token[0] != '\0'
               ? ERROR_NONE
               : error_set(error, ERROR_CONFIG, "http-token-file %s: the file contains no token",
                           path);
}

/* Hands the sockets over, a daemon each. */
static enum error_code serve(struct web *web, struct listeners *listeners, const char *address,
                             struct error *error)
{
    for (u32 i = 0; i < listeners->count; i++) {
        web->doors[i].is_loopback = is_loopback(listeners->fd[i]);
        if (web->token[0] == '\0' && !web->doors[i].is_loopback &&
            strcmp(web->setting, "http-base") == 0)
            return error_set(
                error, ERROR_CONFIG,
                "http-base: %s is not a loopback address, so http-token-file is required; or use "
                "http-bind, which serves only the probes without a token",
                address);
    }
    for (u32 i = 0; i < listeners->count; i++) {
        web->doors[i].web = web;
        int fd = fcntl(listeners->fd[i], F_DUPFD_CLOEXEC, 0);
        if (fd >= 0)
            web->daemons[i] = MHD_start_daemon(
                MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_POLL, 0, NULL, NULL, handle,
                &web->doors[i], MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
                (unsigned)CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)PATIENCE_S,
                MHD_OPTION_NOTIFY_CONNECTION, note_caller, &web->doors[i], MHD_OPTION_END);
        if (web->daemons[i] == NULL) {
            int number = errno;
            if (fd >= 0)
                (void)close(fd);
            return error_set_errno(error, ERROR_SYSTEM, number, "serve HTTP at %s", address);
        }
    }
    return ERROR_NONE;
}

static enum error_code listen_at(struct web *web, const char *address, struct error *error)
{
    struct resolver resolver = {0};
    struct addrinfo *found = NULL;
    struct listeners listeners;
    enum error_code code =
        resolver_ask(&resolver, address, true, -1,
                     clock_monotonic_ns() + NAME_PATIENCE_S * NS_PER_S, &found, error);
    resolver_deinit(&resolver);
    if (code != ERROR_NONE)
        return error_add(error, "%s", web->setting);
    code = listeners_open(&listeners, found, address, CALLERS_MAX, error);
    freeaddrinfo(found);
    if (code != ERROR_NONE)
        return error_add(error, "%s", web->setting);
    code = serve(web, &listeners, address, error);
    if (code == ERROR_NONE) {
        char sentence[MAILRAFT_ADDRESS_SIZE + 64];
        (void)snprintf(sentence, sizeof(sentence), "serving HTTP at %s", address);
        mailraft_say(web->server, MAILRAFT_SAY_INFO, sentence);
    }
    listeners_close(&listeners);
    return code;
}

enum error_code web_open(struct mailraft *server, u32 id, struct web **web, struct error *error)
{
    char base[MAILRAFT_ADDRESS_SIZE] = "";
    char address[MAILRAFT_ADDRESS_SIZE] = "";
    char token_path[4096] = "";
    *web = NULL;
    (void)mailraft_get(server, "http-base", base, sizeof(base), NULL);
    (void)mailraft_get(server, "http-token-file", token_path, sizeof(token_path), NULL);
    (void)mailraft_get(server, "http-bind", address, sizeof(address), NULL);
    bool is_fixed = address[0] != '\0';
    if (base[0] == '\0' && !is_fixed)
        return ERROR_NONE;
    struct web *made = memory_alloc(sizeof(*made));
    *made = (struct web){.server = server, .setting = is_fixed ? "http-bind" : "http-base"};
    enum error_code code = is_fixed ? ERROR_NONE : own_address(base, id, address, error);
    if (code == ERROR_NONE && token_path[0] != '\0')
        code = read_token(made, token_path, error);
    if (code == ERROR_NONE)
        code = listen_at(made, address, error);
    if (code == ERROR_NONE)
        *web = made;
    else
        web_close(made);
    return code;
}

void web_close(struct web *web)
{
    if (web == NULL)
        return;
    for (u32 i = 0; i < LISTENERS_MAX; i++) {
        if (web->daemons[i] != NULL)
            MHD_stop_daemon(web->daemons[i]);
    }
    memory_free(web);
}
