/* http.c - see http.h. */
#include "tools/raftgate/http/http.h"

#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>

#include "common/memory.h"

constexpr unsigned CONNECTIONS_MAX = 32; /* at one address */
constexpr unsigned TIMEOUT_S = 5;

struct http {
    struct MHD_Daemon *daemons[LISTENERS_MAX];
};

static enum MHD_Result handle(void *context, struct MHD_Connection *connection, const char *url,
                              const char *method, [[maybe_unused]] const char *version,
                              [[maybe_unused]] const char *upload,
                              [[maybe_unused]] size_t *upload_size, [[maybe_unused]] void **request)
{
    struct page page = {.status = MHD_HTTP_METHOD_NOT_ALLOWED, .type = "text/plain"};
    if (strcmp(method, MHD_HTTP_METHOD_GET) == 0 || strcmp(method, MHD_HTTP_METHOD_HEAD) == 0)
        page = pages_get(context, url);
    else
        buffer_append_string(&page.text, "Only GET and HEAD are supported.\n");
    struct MHD_Response *response =
        MHD_create_response_from_buffer(page.text.size, page.text.data, MHD_RESPMEM_MUST_COPY);
    buffer_deinit(&page.text);
    if (response == nullptr)
        return MHD_NO;
    enum MHD_Result result =
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, page.type);
    if (result == MHD_YES)
        result = MHD_queue_response(connection, page.status, response);
    MHD_destroy_response(response);
    return result;
}

enum error_code http_open(const struct listeners *listeners, struct pages *pages,
                          struct http **http, struct error *error)
{
    struct http *made = memory_alloc_zero(1, sizeof(*made));
    *http = nullptr;
    for (u32 i = 0; i < listeners->count; i++) {
        int fd = fcntl(listeners->fd[i], F_DUPFD_CLOEXEC, 0);
        if (fd >= 0)
            made->daemons[i] = MHD_start_daemon(
                MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_POLL | MHD_USE_ITC, 0, nullptr, nullptr,
                handle, pages, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
                CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT, TIMEOUT_S, MHD_OPTION_END);
        if (made->daemons[i] == nullptr) {
            enum error_code code = error_set_errno(error, ERROR_SYSTEM, errno, "serve HTTP");
            sockets_close(fd);
            http_close(made);
            return code;
        }
    }
    *http = made;
    return ERROR_NONE;
}

void http_close(struct http *http)
{
    for (u32 i = 0; http != nullptr && i < LISTENERS_MAX; i++) {
        if (http->daemons[i] != nullptr)
            MHD_stop_daemon(http->daemons[i]);
    }
    memory_free(http);
}
