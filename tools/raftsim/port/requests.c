/* requests.c - encodes an actor's commands, and recognises their tokens and values. */
#include <stdarg.h>
#include <stdlib.h>

#include "tools/raftsim/port/roles.h"

enum { LINE_SIZE = 256, WORDS_MAX = 12, INLINE_ONE_IN = 8, TOKEN_WITHIN = 1024 };

void actor_fail(const struct actor *actor, const struct request *request, const char *property,
                const char *format, ...)
{
    char text[FAILURE_TEXT_SIZE / 2];
    char about[96] = "";
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (request != NULL)
        (void)snprintf(about, sizeof(about), "; request %u, %s, sent at %" PRIu64 " ms",
                       request->id, request->name, request->created_ns / NS_PER_MS);
    const struct sim_socket *socket = &actor->client.socket;
    const struct sim_port *port = actor->lane_port != NULL ? actor->lane_port : socket->port;
    PORT_FAIL(port, property, "%s (%s %u %sat server %u%s)", text, actor->role->name,
              socket->number, actor_has_gateway(actor) ? "through the gateway, last " : "",
              port->server->id, about);
}

/* ---- values ---- */

static void format_token(u32 id, char token[TOKEN_SIZE + 1])
{
    (void)snprintf(token, TOKEN_SIZE + 1, "~#%08x#", id);
}

/* The run of filler at `offset` of the request's value, up to its end. */
static const u8 *filler_at(const struct request *request, size_t offset, size_t *size)
{
    size_t at = (offset + (size_t)request->id * 7) % FILLER_SIZE;
    *size = u64_min(FILLER_SIZE - at, request->size - offset);
    return request->actor->workload->filler + at;
}

static void append_value(struct buffer *to, const struct request *request, const char *token)
{
    buffer_append_format(to, "$%u\r\n%s", request->size, token);
    (void)buffer_reserve(to, request->size);
    for (size_t offset = TOKEN_SIZE, size = 0; offset < request->size; offset += size) {
        const u8 *filler = filler_at(request, offset, &size);
        buffer_append(to, filler, size);
    }
    buffer_append(to, "\r\n", 2);
}

bool request_has_value(const struct request *request, const struct resp_value *value)
{
    if (request == NULL || value->is_null)
        return request == NULL && value->is_null;
    if (value->type != '$' || value->size != request->size ||
        request_find(request->actor->workload, value->text, TOKEN_SIZE) != request)
        return false;
    for (size_t offset = TOKEN_SIZE, size = 0; offset < request->size; offset += size) {
        const u8 *filler = filler_at(request, offset, &size);
        if (memcmp(value->text + offset, filler, size) != 0)
            return false;
    }
    return true;
}

struct request *request_find(const struct workload *workload, const u8 *bytes, size_t size)
{
    const u8 *end = bytes + u64_min(size, TOKEN_WITHIN);
    for (const u8 *at = bytes; end - at >= TOKEN_SIZE; at++) {
        if (at[0] != '~' || at[1] != '#' || at[TOKEN_SIZE - 1] != '#')
            continue;
        unsigned long id = strtoul((const char *)at + 2, NULL, 16);
        if (id >= 1 && id <= workload->request_count)
            return workload->requests[id];
    }
    return NULL;
}

/* ---- commands ---- */

/* Expands `@` and `_`. */
static void expand(const char *word, const char *token, char to[LINE_SIZE + TOKEN_SIZE])
{
    for (; *word != '\0'; word++) {
        if (*word == '@')
            to = stpcpy(to, token);
        else if (*word == '\\')
            *to++ = *++word;
        else
            *to++ = (char)(*word == '_' ? ' ' : *word);
    }
    *to = '\0';
}

static void encode(struct request *request, char *line)
{
    struct actor *actor = request->actor;
    struct buffer *to = &actor->client.unsent;
    char token[TOKEN_SIZE + 1];
    char text[LINE_SIZE + TOKEN_SIZE];
    char *words[WORDS_MAX] = {0};
    char *rest = NULL;
    u32 count = 0;
    format_token(request->id, token);
    for (char *word = strtok_r(line, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        ASSERT(count < WORDS_MAX);
        words[count++] = word;
    }
    ASSERT(count > 0);
    (void)snprintf(request->name, sizeof(request->name), "%s", words[0]);
    bool is_inline = request->size == TOKEN_SIZE && rng_chance(&actor->rng, 1, INLINE_ONE_IN);
    if (!is_inline)
        buffer_append_format(to, "*%u\r\n", count);
    for (u32 i = 0; i < count; i++) {
        bool is_value = strcmp(words[i], "$") == 0;
        expand(is_value ? "@" : words[i], token, text);
        if (is_inline)
            buffer_append_format(to, strchr(text, ' ') != NULL || i % 2 == 1 ? "\"%s\" " : "%s ",
                                 text);
        else if (is_value)
            append_value(to, request, token);
        else
            buffer_append_format(to, "$%zu\r\n%s\r\n", strlen(text), text);
    }
    if (is_inline)
        buffer_append_string(to, request->id % 2 == 0 ? "\r\n" : "\n");
}

struct request *request_send(struct actor *actor, enum request_kind kind, u32 size,
                             const char *format, ...)
{
    struct workload *workload = actor->workload;
    struct request *request = sim_alloc(sizeof(*request));
    *request = (struct request){.actor = actor,
                                .id = ++workload->request_count,
                                .kind = kind,
                                .database = actor->database,
                                .size = (u32)u64_max(size, TOKEN_SIZE),
                                .created_ns = actor_now_ns(actor),
                                .known_index = workload->known_index,
                                .floor = workload->floor,
                                .ban = actor->is_ending ? BAN_AFTER_END : BAN_NONE};
    workload->requests =
        sim_grow(workload->requests, &workload->request_capacity, request->id, sizeof(request));
    workload->requests[request->id] = request;
    char line[LINE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    ASSERT(vsnprintf(line, sizeof(line), format, arguments) < LINE_SIZE);
    va_end(arguments);
    encode(request, line);
    request->end = resp_client_queued(&actor->client);
    *(actor->last != NULL ? &actor->last->next : &actor->first) = request;
    actor->last = request;
    if (actor->pending == NULL) {
        actor->pending = request;
        actor->progress_ns = request->created_ns;
    }
    if (actor->unwritten == NULL)
        actor->unwritten = request;
    return request;
}

/* ---- requests that must have no effect ---- */

void request_check_ban(const struct request *request)
{
    static const struct {
        const char *property;
        const char *text;
    } bans[] = {
        [BAN_REJECTED] = {"port: definite errors", "it was refused"},
        [BAN_PIPELINE] = {"port: definite errors",
                          "it was sent together with an earlier command that got -CLUSTERDOWN"},
        [BAN_DENIED] = {"port: access control", "its user may not run it"},
        [BAN_UNANSWERED] = {"port: orderly closes reply first",
                            "the server closed the connection without its reply"},
        [BAN_DRAINED] = {"port: a drain replies to all that it executes",
                         "a stopping server closed the connection without its reply"},
        [BAN_AFTER_END] = {"port: nothing runs after the end",
                           "it follows QUIT or a protocol error"}};
    if (request->ban != BAN_NONE)
        actor_fail(request->actor, request, bans[request->ban].property,
                   "a command was executed although %s", bans[request->ban].text);
}

void request_ban(struct request *request, enum request_ban ban)
{
    if (request->ban == BAN_NONE)
        request->ban = ban;
    /* A blocking pop that finds nothing is applied without an effect. */
    bool is_applied = request->kind == REQUEST_POP ? request->result != NULL : request->index != 0;
    if ((is_applied && !request->is_aborted) || request->is_delivered)
        request_check_ban(request);
}
