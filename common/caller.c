/* caller.c - see caller.h. */
#include "common/caller.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/resolver.h"
#include "common/text_file.h"
#include "common/tls_client.h"

enum {
    READ_SIZE = 64 * 1024,
    LINE_MAX = 64 * 1024, /* of the first line of a value; an error is one */
    ITEMS_MAX = 1 << 20,  /* of one answer */
    ANSWER_MAX = 1 << 30  /* bytes */
};

struct caller {
    int socket;                   /* -1: there is no connection, and will be none */
    struct addrinfo *found;       /* where the server may be */
    const struct addrinfo *tried; /* one of these */
    const struct addrinfo *next;  /* to be tried when that one fails */
    bool connected;
    bool accepts_any_name;
    bool may_fall_back; /* from TLS to plaintext */
    bool has_tls_input;
    bool is_tool; /* errors name the options of caller_secure_tool */
    u64 timeout_ns;
    struct tls_stream *tls; /* NULL: plain */
    struct tls *spare;      /* for a server that wants it; NULL: what it wants is known */
    char *host;             /* that its certificate must be for; NULL: so it is */
    struct buffer out;      /* commands; those that were sent, too, while `spare` is there */
    size_t sent;            /* bytes of them */
    struct buffer in;
    size_t taken;               /* bytes of answers that were taken */
    bool says_who;              /* the next answer is to that */
    struct buffer second_login; /* sent if the first AUTH is rejected; empty: there is none */
    struct buffer login;        /* waits for the reply to the probe; empty: there is no probe */
    struct buffer held;         /* commands that wait while there is either login */
};

/* ---- the connection ---- */

static void hang_up(struct caller *caller)
{
    if (caller->socket >= 0)
        (void)close(caller->socket);
    caller->socket = -1;
}

/* Begins to connect to the next address. Errors: ERROR_UNAVAILABLE, there is none left, and
 * `failure` is what became of the last. */
static enum error_code try_next(struct caller *caller, int failure, struct error *error)
{
    hang_up(caller);
    while (caller->next != NULL) {
        const struct addrinfo *info = caller->next;
        caller->tried = info;
        caller->next = info->ai_next;
        caller->socket =
            socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, info->ai_protocol);
        if (caller->socket >= 0 &&
            (connect(caller->socket, info->ai_addr, info->ai_addrlen) == 0 || errno == EINPROGRESS))
            return ERROR_NONE;
        failure = errno;
        hang_up(caller);
    }
    const char *text = strerrordesc_np(failure);
    return error_set(error, ERROR_UNAVAILABLE, "%s", text != NULL ? text : "no connection");
}

/* The host of "host:port" or "[host]:port". */
static char *host_of(const char *address)
{
    char *host = memory_copy_string(address + (address[0] == '['));
    char *end = address[0] == '[' ? strchr(host, ']') : strrchr(host, ':');
    if (end != NULL)
        *end = '\0';
    return host;
}

enum error_code caller_begin(const char *address, u64 timeout_ns, struct caller **result,
                             struct error *error)
{
    struct caller *caller = memory_alloc_zero(1, sizeof(*caller));
    struct resolver resolver = {0};
    caller->socket = -1;
    caller->timeout_ns = timeout_ns;
    caller->host = host_of(address);
    buffer_init(&caller->out);
    buffer_init(&caller->in);
    buffer_init(&caller->second_login);
    buffer_init(&caller->held);
    enum error_code code = resolver_ask(&resolver, address, false, -1,
                                        clock_monotonic_ns() + timeout_ns, &caller->found, error);
    resolver_deinit(&resolver);
    caller->next = caller->found;
    if (code == ERROR_NONE)
        code = try_next(caller, EADDRNOTAVAIL, error);
    if (code != ERROR_NONE) {
        caller_end(caller);
        caller = NULL;
    }
    *result = caller;
    return code;
}

enum error_code caller_begin_local(const char *path, u64 timeout_ns, struct caller **result,
                                   struct error *error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ASSERT(strlen(path) < sizeof(address.sun_path));
    memcpy(address.sun_path, path, strlen(path));
    struct caller *caller = memory_alloc_zero(1, sizeof(*caller));
    caller->timeout_ns = timeout_ns;
    caller->socket = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    caller->connected =
        caller->socket >= 0 &&
        connect(caller->socket, (const struct sockaddr *)&address, sizeof(address)) == 0;
    *result = caller->connected ? caller : NULL;
    if (caller->connected)
        return ERROR_NONE;
    (void)error_set_errno(error, ERROR_UNAVAILABLE, errno, "%s", path);
    caller_end(caller);
    return ERROR_UNAVAILABLE;
}

void caller_end(struct caller *caller)
{
    if (caller == NULL)
        return;
    hang_up(caller);
    if (caller->found != NULL)
        freeaddrinfo(caller->found);
    tls_stream_destroy(caller->tls);
    memory_free(caller->host);
    buffer_deinit(&caller->out);
    buffer_deinit(&caller->in);
    buffer_deinit(&caller->second_login);
    buffer_deinit(&caller->login);
    buffer_deinit(&caller->held);
    memory_free(caller);
}

void caller_secure(struct caller *caller, struct tls *tls)
{
    if (tls != NULL)
        caller->tls = tls_stream_create(tls, TLS_CLIENT, caller->host);
}

void caller_skip_verification(struct caller *caller)
{
    tls_skip_verification(caller->tls);
    caller->accepts_any_name = true;
}

void caller_secure_if_told(struct caller *caller, struct tls *tls)
{
    caller->spare = tls;
}

void caller_secure_tool(struct caller *caller, const struct tool_tls *choice)
{
    const char *name = choice->server_name;
    caller->accepts_any_name = name != NULL && name[0] == '\0';
    if (name != NULL && !caller->accepts_any_name) {
        memory_free(caller->host);
        caller->host = memory_copy_string(name);
    }
    caller->is_tool = true;
    caller->may_fall_back = choice->may_fall_back;
    if (choice->at_once)
        caller_secure(caller, choice->tls);
    else
        caller_secure_if_told(caller, choice->tls);
}

int caller_socket(const struct caller *caller)
{
    return caller->socket;
}

/* Whether there is a connection: an address that fails gives way to the next one. */
static enum error_code go_on_connecting(struct caller *caller, bool *connected, struct error *error)
{
    struct pollfd polled = {.fd = caller->socket, .events = POLLOUT};
    int failure = 0;
    socklen_t size = sizeof(failure);
    *connected = false;
    if (poll(&polled, 1, 0) <= 0)
        return ERROR_NONE;
    if (getsockopt(caller->socket, SOL_SOCKET, SO_ERROR, &failure, &size) != 0)
        failure = errno;
    if (failure != 0)
        return try_next(caller, failure, error);
    caller->connected = true;
    *connected = true;
    return ERROR_NONE;
}

/* ---- bytes ---- */

static void encode(struct buffer *to, u32 count, const char *const *words)
{
    buffer_append_format(to, "*%u\r\n", count);
    for (u32 i = 0; i < count; i++) {
        buffer_append_format(to, "$%zu\r\n", strlen(words[i]));
        buffer_append_string(to, words[i]);
        buffer_append_string(to, "\r\n");
    }
}

static struct buffer *queue_of(struct caller *caller)
{
    return caller->login.size > 0 || caller->second_login.size > 0 ? &caller->held : &caller->out;
}

void caller_put(struct caller *caller, u32 count, const char *const *words)
{
    encode(queue_of(caller), count, words);
}

void caller_put_encoded(struct caller *caller, const struct buffer *commands)
{
    buffer_append(queue_of(caller), commands->data, commands->size);
}

void caller_say_who(struct caller *caller, const struct credentials *credentials)
{
    const char *words[] = {"AUTH", credentials->user, credentials->password};
    if (!credentials->are_given)
        return;
    /* A server that requires TLS refuses any first command. This one needs no login. */
    bool probes = caller->is_tool && caller->tls == NULL;
    if (probes)
        caller_put(caller, 1, (const char *const[]){"RESET"});
    encode(probes ? &caller->login : &caller->out, ARRAY_LENGTH(words), words);
    caller->says_who = true;
    char trimmed[CREDENTIAL_SIZE] = "";
    memcpy(trimmed, credentials->password, text_file_trimmed_size(credentials->password));
    words[2] = trimmed;
    if (credentials->may_trim && trimmed[0] != '\0' && strcmp(trimmed, credentials->password) != 0)
        encode(&caller->second_login, ARRAY_LENGTH(words), words);
}

/* Only a reply to the command shows that the server accepts plaintext. Other errors, such as that
 * for too many clients, are sent before it reads anything. */
static bool take_probe(struct caller *caller, const struct answer *reply)
{
    bool is_accepted = reply->kind != VALUE_ERROR || strstr(reply->text, "NOAUTH") == reply->text ||
                       strstr(reply->text, "ERR unknown command") == reply->text;
    if (!is_accepted) {
        caller->says_who = false;
        hang_up(caller);
        return false;
    }
    buffer_append(&caller->out, caller->login.data, caller->login.size);
    buffer_clear(&caller->login);
    if (caller->second_login.size == 0 && caller->held.size > 0) {
        buffer_append(&caller->out, caller->held.data, caller->held.size);
        buffer_clear(&caller->held);
    }
    return true;
}

/* Handles the reply to AUTH or to its probe. Returns false if it is an error that the user must
 * see. */
static bool take_login(struct caller *caller, const struct answer *reply)
{
    if (caller->login.size > 0)
        return take_probe(caller, reply);
    bool failed = reply->kind == VALUE_ERROR;
    bool retries =
        failed && caller->second_login.size > 0 && strstr(reply->text, "WRONGPASS") != NULL;
    if (retries)
        buffer_append(&caller->out, caller->second_login.data, caller->second_login.size);
    if (caller->held.size > 0 && (retries || !failed))
        buffer_append(&caller->out, caller->held.data, caller->held.size);
    buffer_clear(&caller->second_login);
    buffer_clear(&caller->held);
    caller->says_who = retries;
    return retries || !failed;
}

short caller_events(const struct caller *caller)
{
    if (!caller->connected)
        return POLLOUT;
    if (caller->tls != NULL && (caller->host != NULL || caller->out.size == 0))
        return tls_unsent(caller->tls) > 0 ? POLLIN | POLLOUT : POLLIN;
    return caller->sent < caller->out.size ? POLLIN | POLLOUT : POLLIN;
}

/* How a call on the socket has failed; nothing has when it only has to wait. */
static enum error_code judge_failure(int failure, struct error *error)
{
    if (failure == EAGAIN || failure == EINTR)
        return ERROR_NONE;
    const char *text = strerrordesc_np(failure);
    return error_set(error, ERROR_UNAVAILABLE, "%s", text != NULL ? text : "failed");
}

static enum error_code send_commands(struct caller *caller, struct error *error)
{
    while (caller->sent < caller->out.size) {
        ssize_t sent = send(caller->socket, caller->out.data + caller->sent,
                            caller->out.size - caller->sent, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (sent < 0)
            return judge_failure(errno, error);
        caller->sent += (size_t)sent;
    }
    if (caller->spare != NULL)
        return ERROR_NONE;
    buffer_clear(&caller->out);
    caller->sent = 0;
    return ERROR_NONE;
}

static enum error_code read_answers(struct caller *caller, struct error *error)
{
    ssize_t got;
    do {
        if (caller->in.size - caller->taken > ANSWER_MAX)
            return error_set(error, ERROR_UNAVAILABLE, "reply exceeds %d bytes", ANSWER_MAX);
        u8 *to = buffer_reserve(&caller->in, READ_SIZE);
        got = recv(caller->socket, to, READ_SIZE, MSG_DONTWAIT);
        if (got > 0)
            caller->in.size += (size_t)got;
    } while (got == READ_SIZE);
    if (got == 0)
        return error_set(error, ERROR_UNAVAILABLE, "connection closed by the server");
    return got < 0 ? judge_failure(errno, error) : ERROR_NONE;
}

/* Shakes hands, and looks at the certificate. Errors: ERROR_MISMATCH, ERROR_UNAVAILABLE. */
static enum error_code go_on_greeting(struct caller *caller, struct error *error)
{
    bool shaken = false;
    enum error_code code = tls_shake_hands(caller->tls, &shaken, error);
    if (code != ERROR_NONE || !shaken)
        return code;
    if (!caller->accepts_any_name && !tls_is_for(caller->tls, caller->host)) {
        char names[TLS_NAMES_SIZE];
        return error_set(error, ERROR_MISMATCH, "its certificate is for %.80s, not for %.80s%s",
                         tls_name(caller->tls, 0, names) ? tls_names(caller->tls, names)
                                                         : "no host",
                         caller->host, caller->is_tool ? "; " CALLER_ADVICE_NAME : "");
    }
    memory_free(caller->host);
    caller->host = NULL;
    return ERROR_NONE;
}

static enum error_code receive_tls(struct caller *caller, bool *ended, struct error *error)
{
    u8 bytes[READ_SIZE];
    ssize_t got;
    do {
        got = recv(caller->socket, bytes, sizeof(bytes), MSG_DONTWAIT);
        if (got > 0 && !caller->has_tls_input && bytes[0] == '-') { /* no TLS record begins so */
            buffer_append(&caller->in, bytes, (size_t)got);
            return ERROR_NONE;
        }
        caller->has_tls_input |= got > 0;
        if (got > 0)
            tls_feed(caller->tls, bytes, (size_t)got);
    } while (got == READ_SIZE);
    *ended = got == 0;
    return got < 0 ? judge_failure(errno, error) : ERROR_NONE;
}

static enum error_code read_tls(struct caller *caller, struct error *error)
{
    size_t got;
    enum error_code code;
    do {
        if (caller->in.size - caller->taken > ANSWER_MAX)
            return error_set(error, ERROR_UNAVAILABLE, "reply exceeds %d bytes", ANSWER_MAX);
        code =
            tls_read(caller->tls, buffer_reserve(&caller->in, READ_SIZE), READ_SIZE, &got, error);
        caller->in.size += got;
    } while (code == ERROR_NONE && got > 0);
    return code;
}

static enum error_code reconnect(struct caller *caller, struct error *error)
{
    buffer_clear(&caller->in);
    caller->sent = 0;
    caller->connected = false;
    caller->next = caller->tried;
    return try_next(caller, EADDRNOTAVAIL, error);
}

/* The server replied to the handshake with a RESP error, so no command has been sent. */
static enum error_code take_plain_reply(struct caller *caller, struct error *error)
{
    if (caller->may_fall_back) {
        tls_stream_destroy(caller->tls);
        caller->tls = NULL;
        return reconnect(caller, error);
    }
    buffer_append(&caller->in, "", 1);
    const char *text = (const char *)caller->in.data + 1;
    /* A server that has TLS also sends these, before it reads anything. */
    if (strstr(text, "ERR max number") == text || strstr(text, "DENIED") == text)
        (void)error_set(error, ERROR_MISMATCH, "%.*s", (int)strcspn(text, "\r\n"), text);
    else
        (void)error_set(error, ERROR_MISMATCH, "it does not offer TLS%s",
                        caller->is_tool ? "; " CALLER_ADVICE_NO_TLS : "");
    buffer_clear(&caller->in);
    hang_up(caller);
    return ERROR_MISMATCH;
}

/* Hands are shaken first; then commands go out as soon as there are any. */
static enum error_code serve_tls(struct caller *caller, struct error *error)
{
    bool ended = false;
    enum error_code code = receive_tls(caller, &ended, error);
    if (!caller->has_tls_input && caller->in.size > 0)
        return take_plain_reply(caller, error);
    if (code == ERROR_NONE && caller->host != NULL)
        code = go_on_greeting(caller, error);
    if (code == ERROR_NONE && caller->host == NULL)
        code = read_tls(caller, error);
    if (code == ERROR_NONE && caller->host == NULL && caller->out.size > 0 &&
        tls_write(caller->tls, caller->out.data, caller->out.size))
        buffer_clear(&caller->out);
    if (!tls_send(caller->tls, caller->socket) && code == ERROR_NONE)
        code = judge_failure(errno, error);
    if (code == ERROR_NONE && ended)
        code = error_set(error, ERROR_UNAVAILABLE, "connection closed by the server%s",
                         caller->host != NULL ? " during the TLS handshake" : "");
    return code;
}

/* Looks at the first that comes: a server that wants TLS is called once more. */
static enum error_code hear_first(struct caller *caller, struct error *error)
{
    static const char refusal[] = TLS_ONLY;
    struct tls *spare = caller->spare;
    if (spare == NULL || caller->in.size == 0)
        return ERROR_NONE;
    caller->spare = NULL;
    if (caller->in.size < sizeof(refusal) - 1 ||
        memcmp(caller->in.data, refusal, sizeof(refusal) - 1) != 0)
        return ERROR_NONE;
    caller_secure(caller, spare);
    return reconnect(caller, error);
}

enum error_code caller_serve(struct caller *caller, struct error *error)
{
    bool connected = caller->connected;
    enum error_code code = ERROR_NONE;
    if (caller->socket < 0)
        return error_set(error, ERROR_UNAVAILABLE, "not connected");
    if (!connected)
        code = go_on_connecting(caller, &connected, error);
    if (code == ERROR_NONE && connected && caller->tls != NULL)
        return serve_tls(caller, error);
    if (code == ERROR_NONE && connected)
        code = send_commands(caller, error);
    if (code == ERROR_NONE && connected)
        code = read_answers(caller, error);
    if (code == ERROR_NONE && connected)
        code = hear_first(caller, error);
    return code;
}

/* ---- answers ---- */

enum piece { PIECE_WHOLE, PIECE_PART, PIECE_WRONG };

/* The value, or the head of one, that begins at `from`. */
static enum piece read_piece(const u8 *from, size_t size, struct value *value, size_t *whole)
{
    if (size == 0)
        return PIECE_PART;
    if (from[0] == '\0' || strchr("+-:$*_#,(=!%~>", from[0]) == NULL)
        return PIECE_WRONG;
    const u8 *end = memchr(from, '\n', u64_min(size, LINE_MAX));
    if (end == NULL)
        return size < LINE_MAX ? PIECE_PART : PIECE_WRONG;
    *whole = value_read(from, size, value);
    if (*whole != 0)
        return PIECE_WHOLE;
    /* What announces a size, or a number of values, may have more to come. */
    bool announces = strchr("$=!*%~>", from[0]) != NULL && end[-1] == '\r';
    long long announced = announces ? strtoll((const char *)from + 1, NULL, 10) : 0;
    return announced > 0 && announced <= ANSWER_MAX &&
                   (size_t)announced + 2 > size - (size_t)(end + 1 - from)
               ? PIECE_PART
               : PIECE_WRONG;
}

/* The size of the whole answer that begins at `from`, and of how many values it is. */
static enum piece measure(const u8 *from, size_t size, size_t *whole, u32 *count)
{
    u64 missing = 1;
    *whole = 0;
    *count = 0;
    while (missing > 0) {
        struct value value;
        size_t piece_size = 0;
        enum piece piece = read_piece(from + *whole, size - *whole, &value, &piece_size);
        if (piece != PIECE_WHOLE)
            return piece;
        missing += value.count;
        missing--;
        *whole += piece_size;
        (*count)++;
        if (missing > ITEMS_MAX || *count > ITEMS_MAX)
            return PIECE_WRONG;
    }
    return PIECE_WHOLE;
}

/* Takes values apart in place: where a line ended, a NUL ends the text. */
static struct answer *make_answer(const u8 *from, size_t size, u32 count)
{
    struct answer *answers = memory_alloc(count * sizeof(*answers) + size + 1);
    u8 *bytes = (u8 *)(answers + count);
    memcpy(bytes, from, size);
    size_t at = 0;
    for (u32 i = 0; i < count; i++) {
        struct value value;
        at += value_read(bytes + at, size - at, &value);
        answers[i] = (struct answer){.kind = value.kind, .text = "", .size = value.size};
        if (value.kind == VALUE_ARRAY || value.count > 0) {
            answers[i].count = (u32)value.count;
            answers[i].items = &answers[i + 1];
        }
        if (value.data != NULL) {
            answers[i].text = (const char *)value.data;
            if (value.kind == VALUE_INTEGER)
                answers[i].integer = strtoll((const char *)value.data, NULL, 10);
        }
    }
    for (u32 i = 0; i < count; i++) {
        if (answers[i].text[0] != '\0' || answers[i].size > 0)
            bytes[(size_t)((const u8 *)answers[i].text - bytes) + answers[i].size] = '\0';
    }
    return answers;
}

enum error_code caller_take(struct caller *caller, struct answer **answer, struct error *error)
{
    size_t size;
    u32 count;
    const u8 *from = caller->in.data + caller->taken;
    *answer = NULL;
    enum piece piece = caller->in.size == caller->taken
                           ? PIECE_PART
                           : measure(from, caller->in.size - caller->taken, &size, &count);
    if (piece == PIECE_WRONG)
        return error_set(error, ERROR_FORMAT, "the server uses an unknown protocol");
    if (piece == PIECE_PART)
        return ERROR_NONE;
    *answer = make_answer(from, size, count);
    caller->taken += size;
    if (caller->taken == caller->in.size) {
        buffer_clear(&caller->in);
        caller->taken = 0;
    } else if (caller->taken > READ_SIZE && caller->taken > caller->in.size / 2) {
        buffer_drop_front(&caller->in, caller->taken);
        caller->taken = 0;
    }
    if (!caller->says_who || !take_login(caller, *answer))
        return ERROR_NONE;
    answer_free(*answer);
    return caller_take(caller, answer, error);
}

struct answer *answer_parse(const u8 *bytes, size_t size)
{
    size_t whole;
    u32 count;
    return measure(bytes, size, &whole, &count) == PIECE_WHOLE ? make_answer(bytes, whole, count)
                                                               : NULL;
}

void answer_free(struct answer *answer)
{
    memory_free(answer);
}

/* ---- for who waits ---- */

/* Serves the connection once it has something, until `until_ns`. */
static enum error_code serve_until(struct caller *caller, u64 until_ns, struct error *error)
{
    u64 now_ns = clock_monotonic_ns();
    if (now_ns >= until_ns)
        return error_set(error, ERROR_UNAVAILABLE, "timed out waiting for a reply");
    struct pollfd polled = {.fd = caller->socket, .events = caller_events(caller)};
    (void)poll(&polled, 1, (int)((until_ns - now_ns) / NS_PER_MS) + 1);
    return caller_serve(caller, error);
}

enum error_code caller_connect(struct caller *caller, u64 timeout_ns, struct error *error)
{
    u64 until_ns = clock_monotonic_ns() + timeout_ns;
    enum error_code code = ERROR_NONE;
    while (code == ERROR_NONE &&
           (!caller->connected || (caller->tls != NULL && caller->host != NULL)))
        code = serve_until(caller, until_ns, error);
    return code;
}

enum error_code caller_wait(struct caller *caller, struct answer **answer, struct error *error)
{
    enum error_code code = caller_take(caller, answer, error);
    u64 heard_ns = *answer == NULL ? clock_monotonic_ns() : 0;
    while (code == ERROR_NONE && *answer == NULL) {
        size_t before = caller->in.size;
        code = serve_until(caller, heard_ns + caller->timeout_ns, error);
        if (caller->in.size == before)
            continue;
        heard_ns = clock_monotonic_ns();
        struct error ignored;
        enum error_code taken = caller_take(caller, answer, code == ERROR_NONE ? error : &ignored);
        if (*answer != NULL || code == ERROR_NONE)
            code = taken; /* a last answer counts, whatever became of the connection behind it */
    }
    return code;
}

enum error_code caller_ask(struct caller *caller, u32 count, const char *const *words,
                           struct answer **answer, struct error *error)
{
    caller_put(caller, count, words);
    return caller_wait(caller, answer, error);
}
