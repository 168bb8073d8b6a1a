/* site.c - see site.h. */
#include "tools/page/site.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "common/memory.h"
#include "common/rng.h"

enum { HEAD_SIZE = 64, PATIENCE_S = 5, CALLERS_MAX = 32 };

struct open_site {
    const struct site *given;
    char token[40]; /* what an order needs; "": none is taken */
    u16 port;
};

/* ---- who asks ---- */

/* A page of another site, whose name was made to lead here, is not let in: it would say its own
 * name. */
static bool is_for_us(const struct open_site *site, struct MHD_Connection *connection)
{
    static const char *const names[] = {"127.0.0.1", "localhost"};
    const char *host =
        MHD_lookup_connection_value(connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_HOST);
    char own[HEAD_SIZE];
    for (size_t i = 0; host != NULL && i < ARRAY_LENGTH(names); i++) {
        (void)snprintf(own, sizeof(own), "%s:%u", names[i], site->port);
        if (strcmp(host, own) == 0)
            return true;
    }
    return false;
}

static bool may_order(const struct open_site *site, struct MHD_Connection *connection)
{
    const char *token = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "X-Token");
    return site->token[0] != '\0' && token != NULL && strcmp(token, site->token) == 0;
}

/* ---- what is answered ---- */

static void choose(const struct open_site *site, struct MHD_Connection *connection, const char *url,
                   const char *order, struct site_answer *page)
{
    const struct site *given = site->given;
    if (!is_for_us(site, connection)) {
        page->status = SITE_FORBIDDEN;
        buffer_append_format(&page->text, "This page is served only at http://127.0.0.1:%u/\n",
                             site->port);
    } else if (order != NULL && !may_order(site, connection)) {
        page->status = SITE_FORBIDDEN;
        buffer_append_string(&page->text, given->refusal);
    } else if (order == NULL && strcmp(url, "/") == 0) {
        page->type = "text/html; charset=utf-8";
        buffer_append(&page->text, given->page, (size_t)(given->page_end - given->page));
    } else {
        given->answer(given->context, url, order, page);
    }
}

static enum MHD_Result reply(struct MHD_Connection *connection, const struct site_answer *page)
{
    static const char *const heads[][2] = {
        {MHD_HTTP_HEADER_CACHE_CONTROL, "no-store"},
        {"X-Frame-Options", "DENY"},
        {"Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; script-src "
                                    "'unsafe-inline' data:; connect-src 'self'; img-src data:"}};
    struct MHD_Response *response =
        MHD_create_response_from_buffer(page->text.size, page->text.data, MHD_RESPMEM_MUST_COPY);
    if (response == NULL)
        return MHD_NO;
    enum MHD_Result result =
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, page->type);
    for (size_t i = 0; i < ARRAY_LENGTH(heads) && result == MHD_YES; i++)
        result = MHD_add_response_header(response, heads[i][0], heads[i][1]);
    if (result == MHD_YES)
        result = MHD_queue_response(connection, page->status, response);
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result handle(void *context, struct MHD_Connection *connection, const char *url,
                              const char *method, const char *version, const char *upload,
                              size_t *upload_size, void **state)
{
    const struct open_site *site = context;
    struct buffer *body = *state;
    (void)version;
    if (body == NULL) { /* its head has come; it is called again with the rest */
        *state = memory_alloc(sizeof(*body));
        buffer_init(*state);
        return MHD_YES;
    }
    if (*upload_size > 0) {
        if (*upload_size > site->given->order_size_max - body->size)
            return MHD_NO;
        buffer_append(body, upload, *upload_size);
        *upload_size = 0;
        return MHD_YES;
    }
    bool posted = strcmp(method, MHD_HTTP_METHOD_POST) == 0;
    struct site_answer page = {.status = SITE_OK, .type = "text/plain; charset=utf-8"};
    buffer_init(&page.text);
    buffer_append(body, "", 1);
    choose(site, connection, url, posted ? (const char *)body->data : NULL, &page);
    enum MHD_Result result = reply(connection, &page);
    buffer_deinit(&page.text);
    return result;
}

static void forget(void *context, struct MHD_Connection *connection, void **state,
                   enum MHD_RequestTerminationCode how)
{
    (void)context, (void)connection, (void)how;
    if (*state != NULL)
        buffer_deinit(*state);
    memory_free(*state);
    *state = NULL;
}

/* ---- serving ---- */

enum error_code site_serve(const struct site *given, struct error *error)
{
    struct open_site site = {.given = given, .port = given->port};
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(site.port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (given->takes_orders)
        (void)snprintf(site.token, sizeof(site.token), "%016" PRIx64 "%016" PRIx64, rng_entropy(),
                       rng_entropy());
    struct MHD_Daemon *daemon = MHD_start_daemon(
        MHD_USE_EPOLL, 0, NULL, NULL, handle, &site, MHD_OPTION_SOCK_ADDR, &address,
        MHD_OPTION_CONNECTION_LIMIT, (unsigned)CALLERS_MAX, MHD_OPTION_CONNECTION_TIMEOUT,
        (unsigned)PATIENCE_S, MHD_OPTION_NOTIFY_COMPLETED, forget, NULL, MHD_OPTION_END);
    if (daemon == NULL)
        return error_set_errno(error, ERROR_SYSTEM, errno, "listen at 127.0.0.1:%u", site.port);
    if (site.port == 0) /* before anybody knows where to ask */
        site.port = MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_BIND_PORT)->port;
    printf("http://127.0.0.1:%u/%s%s shows the cluster; press Ctrl-C to stop\n", site.port,
           site.token[0] != '\0' ? "#" : "", site.token);
    (void)fflush(stdout);
    while (MHD_run_wait(daemon, -1) == MHD_YES)
        continue;
    MHD_stop_daemon(daemon);
    return error_set(error, ERROR_SYSTEM, "wait for requests at 127.0.0.1:%u", site.port);
}
