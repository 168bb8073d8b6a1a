/* next_start.c - see next_start.h. */
#include "server/settings/next_start.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/address.h"
#include "common/clock.h"
#include "common/listeners.h"
#include "common/resolver.h"
#include "common/text_file.h"
#include "server/settings/endpoints.h"

#define RESOLVE_NS_MAX (5 * NS_PER_S)

/* A pipe can be read only once, and that is left to the HTTP server. */
static enum error_code read_token(const char *path, char token[HTTP_TOKEN_SIZE],
                                  struct error *error)
{
    struct stat status;
    token[0] = '\0';
    if (path[0] == '\0' || (stat(path, &status) == 0 && S_ISFIFO(status.st_mode)))
        return ERROR_NONE;
    if (text_file_secret(path, token, HTTP_TOKEN_SIZE, error) != ERROR_NONE) {
        token[0] = '\0';
        return error_add(error, "http-token-file");
    }
    token[text_file_trimmed_size(token)] = '\0';
    if (token[0] == '\0')
        return error_set(error, ERROR_CONFIG, "http-token-file %s: the file contains no token",
                         path);
    return ERROR_NONE;
}

static bool serves_http(const struct settings_values *values)
{
    return values->http_bind[0] != '\0' || values->http_base[0] != '\0';
}

void next_start_begin(struct settings *settings, server_id self, bool has_own_transport)
{
    struct error ignored; /* raftd reports it, and other programs need no token */
    settings->start.self = self;
    settings->start.has_own_transport = has_own_transport;
    if (serves_http(&settings->values))
        (void)!read_token(settings->values.http_token_file, settings->start.http_token, &ignored);
}

void next_start_add(struct buffer *pending, const char *name)
{
    buffer_append_format(pending, "%s%s", pending->size > 0 ? ", " : "", name);
}

/* ---- trying the new values ---- */

/* The settings in effect, and those of the file. */
struct comparison {
    const struct this_start *start;
    struct settings_values now; /* a shallow copy */
    struct endpoint listening[ENDPOINTS];
    struct settings next;
};

static bool is_exposed(const struct listeners *listeners)
{
    for (const char *name = listeners->names; *name != '\0'; name += strspn(name, ", ")) {
        size_t size = strcspn(name, ",");
        if (strncmp(name, "127.", 4) != 0 && (size != 3 || strncmp(name, "::1", 3) != 0))
            return true;
        name += size;
    }
    return false;
}

/* A port that this server holds will be free, so only its host is tried. A name service that does
 * not answer is no reason to refuse: a start waits for it, or is repeated. */
static enum error_code try_listening(const struct comparison *both, const struct endpoint *endpoint,
                                     bool *exposed, struct error *error)
{
    struct endpoint tried = *endpoint;
    struct resolver resolver = {0};
    struct addrinfo *found = NULL;
    struct listeners listeners;
    for (u32 i = 0; i < ENDPOINTS; i++) {
        if (endpoint_port(&both->listening[i]) == endpoint_port(endpoint))
            memcpy(strrchr(tried.address, ':'), ":0", sizeof(":0"));
    }
    enum error_code code = resolver_ask(&resolver, tried.address, true, -1,
                                        clock_monotonic_ns() + RESOLVE_NS_MAX, &found, error);
    resolver_deinit(&resolver);
    if (code != ERROR_NONE)
        return error_forgive(error, code, ERROR_UNAVAILABLE);
    code = listeners_open(&listeners, found, endpoint->address, 0, error);
    freeaddrinfo(found);
    if (code != ERROR_NONE)
        return code;
    *exposed = is_exposed(&listeners);
    listeners_close(&listeners);
    return ERROR_NONE;
}

static enum error_code check_endpoints(struct comparison *both, const struct member *line,
                                       struct error *error)
{
    const struct settings_values *next = &both->next.values;
    struct endpoint wanted[ENDPOINTS];
    const char *exposed_address = both->now.exposed_address;
    endpoints_of(next, line, wanted);
    if (both->start->has_own_transport)
        wanted[ENDPOINT_PEER].address[0] = '\0';
    bool loses_token = next->http_token_file[0] == '\0' && both->now.http_token_file[0] != '\0';
    for (u32 i = 0; i < ENDPOINTS; i++) {
        const struct endpoint *endpoint = &wanted[i];
        bool is_base = strcmp(endpoint->setting, "http-base") == 0;
        bool is_same = strcmp(endpoint->address, both->listening[i].address) == 0 &&
                       !(is_base && (loses_token || both->now.http_bind[0] != '\0'));
        bool exposed = false;
        if (endpoint->address[0] == '\0' || is_same)
            continue;
        if (endpoints_check(wanted, error) != ERROR_NONE)
            return error->code;
        if (try_listening(both, endpoint, &exposed, error) != ERROR_NONE)
            return error_add(error, "%s", endpoint->setting);
        if (exposed && is_base && next->http_token_file[0] == '\0')
            return error_set(error, ERROR_CONFIG, ENDPOINT_NEEDS_TOKEN, endpoint->address);
        if (i == ENDPOINT_PEER)
            exposed_address = exposed ? endpoint->address : "";
    }
    return settings_allow_exposure(&both->next, exposed_address, error);
}

/* The files at unchanged paths are checked whenever they change. */
static enum error_code check_certificates(const struct comparison *both, struct error *error)
{
    const struct settings_values *now = &both->now;
    const struct settings_values *next = &both->next.values;
    struct tls *tls = NULL;
    if (strcmp(now->tls_cert_file, next->tls_cert_file) == 0 &&
        strcmp(now->tls_key_file, next->tls_key_file) == 0 &&
        strcmp(now->tls_ca_cert_file, next->tls_ca_cert_file) == 0 &&
        strcmp(now->tls_client_ca_cert_file, next->tls_client_ca_cert_file) == 0)
        return ERROR_NONE;
    enum error_code code = settings_tls(next, both->start->self, NULL, &tls, error);
    tls_destroy(tls);
    return code;
}

static enum error_code check_token(const struct comparison *both, struct buffer *pending,
                                   struct error *error)
{
    const char *path = both->next.values.http_token_file;
    char token[HTTP_TOKEN_SIZE];
    if (!serves_http(&both->next.values))
        return ERROR_NONE;
    bool is_same_file = serves_http(&both->now) && strcmp(path, both->now.http_token_file) == 0;
    enum error_code code = read_token(path, token, error);
    if (is_same_file && strcmp(token, both->start->http_token) == 0)
        return error_forgive(error, code, code);
    if (is_same_file)
        next_start_add(pending, "http-token-file");
    return code;
}

static enum error_code compare(struct comparison *both, const struct member *own,
                               struct buffer *pending, struct error *error)
{
    const struct settings_values *next = &both->next.values;
    const struct member *line = configuration_member(&both->next.written, own->id);
    if (strcmp(next->cluster_id, both->now.cluster_id) != 0)
        return error_set(error, ERROR_CONFIG,
                         "a cluster cannot be renamed: set cluster-id %s again",
                         both->now.cluster_id);
    if (line == NULL)
        return error_set(error, ERROR_CONFIG, "this server needs its line \"server %u ...\"",
                         own->id);
    if (next->admin_port && line->client_address[0] == '\0')
        return error_set(error, ERROR_CONFIG, SETTINGS_ADMIN_PORT_NEEDS_ADDRESS, own->id);
    if (strcmp(line->peer_address, own->peer_address) != 0 ||
        strcmp(line->client_address, own->client_address) != 0)
        next_start_add(pending, "server");
    if (check_endpoints(both, line, error) != ERROR_NONE ||
        check_certificates(both, error) != ERROR_NONE)
        return error->code;
    return check_token(both, pending, error);
}

enum error_code next_start_check(struct settings *settings, const char *path, const char *given,
                                 struct buffer *pending, struct error *error)
{
    const struct member *own = configuration_member(&settings->written, settings->start.self);
    struct comparison both = {.start = &settings->start};
    mutex_lock(&settings->lock);
    both.now = settings->values;
    mutex_unlock(&settings->lock);
    endpoints_of(&both.now, own, both.listening);
    settings_init(&both.next);
    both.next.values.no_clients = both.now.no_clients;
    enum error_code code = settings_load_all(&both.next, path, given, error);
    if (code == ERROR_NONE && compare(&both, own, pending, error) != ERROR_NONE) {
        error->code = ERROR_CONFIG;
        code = error_add(error, "%s", path);
    }
    settings_deinit(&both.next);
    return code;
}

/* ---- reporting ---- */

void next_start_record(struct settings *settings, const struct buffer *pending,
                       const struct error *refusal)
{
    struct this_start *start = &settings->start;
    mutex_lock(&settings->lock);
    start->is_refused = refusal != NULL;
    if (refusal != NULL)
        (void)snprintf(start->outcome, sizeof(start->outcome), "%s", refusal->text);
    else
        (void)snprintf(start->outcome, sizeof(start->outcome), "%.*s", (int)pending->size,
                       pending->size > 0 ? (const char *)pending->data : "");
    mutex_unlock(&settings->lock);
}

/* The kernel marks the path of a running program whose file was replaced. Reads no disk. */
static bool raftd_is_replaced(void)
{
    char path[PATH_MAX] = "";
    const char *name =
        readlink("/proc/self/exe", path, sizeof(path) - 1) > 0 ? strrchr(path, '/') : NULL;
    return name != NULL && strcmp(name, "/raftd (deleted)") == 0;
}

void next_start_describe(struct settings *settings, char *text, size_t size)
{
    const struct this_start *start = &settings->start;
    const char *program = raftd_is_replaced() ? "the installed raftd" : "";
    int length = 0;
    text[0] = '\0';
    mutex_lock(&settings->lock);
    bool has_names = start->outcome[0] != '\0';
    if (start->is_refused)
        length = snprintf(text, size, NEXT_START_FAILS "%s", start->outcome);
    else if (has_names || program[0] != '\0')
        length = snprintf(text, size, NEXT_START_NEEDED "%s%s%s", program,
                          has_names && program[0] != '\0' ? ", " : "", start->outcome);
    mutex_unlock(&settings->lock);
    if ((size_t)length >= size)
        memcpy(text + size - sizeof("..."), "...", sizeof("..."));
    for (char *at = text; (at = strpbrk(at, "\r\n")) != NULL;)
        *at = ' ';
}
