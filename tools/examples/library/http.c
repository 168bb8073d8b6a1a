/* http.c - a replicated key-value server that is spoken to over HTTP.
 *
 *     cc http.c -o http $(pkg-config --cflags --libs mailraft libmicrohttpd)
 *     ./http 1 4001     # and in two more terminals ./http 2 4002 and ./http 3 4003
 *
 *     curl -d mailraft localhost:4001/db/name
 *     curl localhost:4002/db/name
 *
 * Requests are answered when the cluster has answered: no thread of the web server waits. */
#include <mailraft.h>
#include <microhttpd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BODY_MAX = 65536 };

/* ---- the machine: a list of texts; a command is a key, a NUL, and its value ---- */

struct item {
    struct item *next;
    char *key, *value;
    size_t size;
};

static void *create(void *context)
{
    (void)context;
    return calloc(1, sizeof(struct item *));
}

static void destroy(void *state)
{
    struct item **first = state;
    while (*first != NULL) {
        struct item *item = *first;
        *first = item->next;
        free(item->key);
        free(item->value);
        free(item);
    }
    free(state);
}

static struct item *find(struct item *item, const char *key, size_t size)
{
    while (item != NULL && (strlen(item->key) != size || memcmp(item->key, key, size) != 0))
        item = item->next;
    return item;
}

static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    struct item **first = state;
    const char *key = command;
    size_t key_size = strlen(key);
    struct item *item = find(*first, key, key_size);
    (void)entry;
    (void)answer;
    if (item == NULL) {
        item = calloc(1, sizeof(*item));
        item->key = strdup(key);
        item->next = *first;
        *first = item;
    }
    item->size = size - key_size - 1;
    item->value = realloc(item->value, item->size + 1);
    memcpy(item->value, key + key_size + 1, item->size);
}

static void read_key(void *state, const struct mailraft_entry *entry, const void *question,
                     size_t size, struct mailraft_writer *answer)
{
    const struct item *item = find(*(struct item **)state, question, size);
    (void)entry;
    if (item != NULL)
        answer->write(answer, item->value, item->size);
}

/* ---- the web server ---- */

static struct mailraft *server;

struct request {
    struct MHD_Connection *connection;
    size_t size;
    bool asked;
    enum mailraft_result result;
    struct MHD_Response *response;
    char body[BODY_MAX];
};

static void answered(void *context, enum mailraft_result result,
                     const struct mailraft_answer *answer, const struct mailraft_error *error)
{
    struct request *request = context;
    const char *text = result == MAILRAFT_OK ? answer->data : error->text;
    size_t size = result == MAILRAFT_OK ? answer->data_size : strlen(text);
    request->response = MHD_create_response_from_buffer(size, (void *)text, MHD_RESPMEM_MUST_COPY);
    request->result = result;
    MHD_resume_connection(request->connection);
}

static enum MHD_Result serve(void *context, struct MHD_Connection *connection, const char *url,
                             const char *method, const char *version, const char *data,
                             size_t *size, void **kept)
{
    struct request *request = *kept;
    (void)context;
    (void)version;
    if (strncmp(url, "/db/", 4) != 0 || strlen(url) > 1000)
        return MHD_NO;
    if (request == NULL) {
        request = *kept = calloc(1, sizeof(*request));
        request->connection = connection;
        request->size = (size_t)sprintf(request->body, "%s", url + 4) + 1;
        return MHD_YES;
    }
    if (*size > 0) { /* a piece of the body */
        if (request->size + *size > BODY_MAX)
            return MHD_NO;
        memcpy(request->body + request->size, data, *size);
        request->size += *size;
        *size = 0;
        return MHD_YES;
    }
    if (!request->asked) {
        request->asked = true;
        MHD_suspend_connection(connection);
        enum mailraft_result result =
            strcmp(method, "POST") == 0
                ? mailraft_submit(server, request->body, request->size, answered, request)
                : mailraft_ask(server, url + 4, strlen(url + 4), answered, request);
        if (result != MAILRAFT_OK) { /* it was not taken */
            const struct mailraft_answer none = MAILRAFT_ANSWER;
            const struct mailraft_error error = MAILRAFT_ERROR;
            answered(request, result, &none, &error);
        }
        return MHD_YES;
    }
    return MHD_queue_response(connection, request->result == MAILRAFT_OK ? 200 : 503,
                              request->response);
}

static void end(void *context, struct MHD_Connection *connection, void **kept,
                enum MHD_RequestTerminationCode how)
{
    struct request *request = *kept;
    (void)context;
    (void)connection;
    (void)how;
    if (request != NULL && request->response != NULL)
        MHD_destroy_response(request->response);
    free(request);
}

int main(int argc, char **argv)
{
    const struct mailraft_machine table = {.size = sizeof(table),
                                           .create = create,
                                           .destroy = destroy,
                                           .apply = apply,
                                           .read = read_key};
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_error error = MAILRAFT_ERROR;
    char data[32];
    sigset_t stop;
    int number;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    sigaddset(&stop, SIGINT);
    sigprocmask(SIG_BLOCK, &stop, NULL);
    options.id = argc > 1 ? (uint32_t)atoi(argv[1]) : 1;
    options.config = "server 1 127.0.0.1:7231\nserver 2 127.0.0.1:7232\nserver 3 127.0.0.1:7233\n";
    snprintf(data, sizeof(data), "http.data/%u", options.id);
    options.data = data;
    options.founding = MAILRAFT_AUTO;
    options.machine = &table;
    if (mailraft_create(&options, &server, &error) || mailraft_start(server, &error)) {
        fprintf(stderr, "http: %s\n", error.text);
        return 1;
    }
    struct MHD_Daemon *daemon =
        MHD_start_daemon(MHD_USE_EPOLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME,
                         (uint16_t)(argc > 2 ? atoi(argv[2]) : 4001), NULL, NULL, serve, NULL,
                         MHD_OPTION_NOTIFY_COMPLETED, end, NULL, MHD_OPTION_END);
    if (daemon != NULL)
        sigwait(&stop, &number);
    mailraft_stop(server, NULL); /* what waits is answered */
    if (daemon != NULL)
        MHD_stop_daemon(daemon);
    mailraft_destroy(server);
    return daemon == NULL;
}
