/* session.c - see session.h. The script "agent" describes the frames. */
#include "tools/raftctl/deploy/session.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/sync.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/local.h"

#define GREETING     "mailraft-agent-begins"
#define HEARTBEAT_NS (10 * NS_PER_S)

enum { READ_SIZE = 65536, LOGIN_TEXT_MAX = 1 << 20, SSH_WORDS_MAX = SSH_OPTIONS_SIZE / 2 + 8 };

static const u8 agent[] = {
#embed "agent"
};

struct ssh_session {
    struct ssh_session *next;
    struct ssh_pool *pool;
    struct host host;
    pid_t ssh;              /* 0: none */
    int link;               /* ssh's standard input and output; -1: none */
    int errors;             /* a memory file with its standard error */
    struct buffer received; /* not yet consumed */
    struct error failure;   /* why the session is lost */
    bool is_idle;           /* a heartbeat may be sent. Guarded by the pool's lock. */
};

struct ssh_pool {
    const char *ssh_options;
    struct mutex lock;
    struct condition closing;
    bool is_closing;           /* Guarded by lock. */
    struct ssh_session *first; /* Guarded by lock. */
    struct thread heart;
    bool has_heart;
};

static void beat(void *context)
{
    struct ssh_pool *pool = context;
    mutex_lock(&pool->lock);
    while (!pool->is_closing) {
        for (const struct ssh_session *session = pool->first; session != NULL;
             session = session->next) {
            if (session->is_idle)
                (void)send(session->link, "\n", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
        }
        (void)condition_wait_until(&pool->closing, &pool->lock,
                                   clock_monotonic_ns() + HEARTBEAT_NS);
    }
    mutex_unlock(&pool->lock);
}

static void set_idle(struct ssh_session *session, bool is_idle)
{
    mutex_lock(&session->pool->lock);
    session->is_idle = is_idle;
    mutex_unlock(&session->pool->lock);
}

struct ssh_pool *ssh_pool_create(const char *ssh_options)
{
    struct ssh_pool *pool = memory_alloc_zero(1, sizeof(*pool));
    pool->ssh_options = ssh_options;
    mutex_init(&pool->lock);
    condition_init(&pool->closing);
    return pool;
}

/* Ends ssh: at once, or else when the agent has exited. */
static void hang_up(struct ssh_session *session, bool waits)
{
    set_idle(session, false);
    if (session->ssh != 0 && !waits)
        (void)kill(session->ssh, SIGTERM);
    while (session->ssh != 0 && waitpid(session->ssh, NULL, 0) < 0 && errno == EINTR)
        continue;
    if (session->link >= 0)
        (void)close(session->link);
    session->ssh = 0;
    session->link = -1;
}

void ssh_pool_destroy(struct ssh_pool *pool)
{
    mutex_lock(&pool->lock);
    pool->is_closing = true;
    condition_signal(&pool->closing);
    mutex_unlock(&pool->lock);
    if (pool->has_heart)
        thread_join(&pool->heart);
    for (const struct ssh_session *session = pool->first; session != NULL; session = session->next)
        (void)shutdown(session->link, SHUT_WR);
    while (pool->first != NULL) {
        struct ssh_session *session = pool->first;
        pool->first = session->next;
        hang_up(session, true);
        if (session->errors >= 0)
            (void)close(session->errors);
        buffer_deinit(&session->received);
        memory_free(session);
    }
    condition_deinit(&pool->closing);
    mutex_deinit(&pool->lock);
    memory_free(pool);
}

/* ---- bytes ---- */

static bool send_all(const struct ssh_session *session, const struct buffer *bytes)
{
    for (size_t done = 0; done < bytes->size;) {
        ssize_t size = send(session->link, bytes->data + done, bytes->size - done, MSG_NOSIGNAL);
        if (size < 0 && errno != EINTR)
            return false;
        done += size > 0 ? (size_t)size : 0;
    }
    return true;
}

static bool receive_more(struct ssh_session *session)
{
    ssize_t size = 0;
    do
        size = read(session->link, buffer_reserve(&session->received, READ_SIZE), READ_SIZE);
    while (size < 0 && errno == EINTR);
    session->received.size += size > 0 ? (size_t)size : 0;
    return size > 0;
}

/* Receives until `text` has come, and returns the offset after it, or 0. */
static size_t receive_through(struct ssh_session *session, const char *text)
{
    const struct buffer *received = &session->received;
    do {
        const u8 *found =
            received->size > 0 ? memmem(received->data, received->size, text, strlen(text)) : NULL;
        if (found != NULL)
            return (size_t)(found - received->data) + strlen(text);
    } while (received->size < LOGIN_TEXT_MAX && receive_more(session));
    return 0;
}

static bool receive_reply(struct ssh_session *session, int *status, struct buffer *output,
                          struct buffer *messages)
{
    size_t start = receive_through(session, "\n");
    u64 numbers[3] = {0};
    char line[64];
    char *rest = line;
    if (start == 0 || start > sizeof(line))
        return false;
    (void)snprintf(line, sizeof(line), "%.*s", (int)start - 1,
                   (const char *)session->received.data);
    for (size_t i = 0; i < ARRAY_LENGTH(numbers); i++) {
        const char *word = strsep(&rest, " ");
        if (word == NULL || !quantity_parse_u64(word, &numbers[i]) || numbers[i] > INT32_MAX)
            return false;
    }
    while (session->received.size < start + numbers[1] + numbers[2]) {
        if (!receive_more(session))
            return false;
    }
    *status = (int)numbers[0];
    if (output != NULL)
        buffer_append(output, session->received.data + start, numbers[1]);
    buffer_append(messages, session->received.data + start + numbers[1], numbers[2]);
    buffer_drop_front(&session->received, start + numbers[1] + numbers[2]);
    return true;
}

/* `text` begins the explanation, and what ssh has printed ends it. */
static enum error_code lose(struct ssh_session *session, struct buffer *text)
{
    hang_up(session, false);
    append_file(text, session->errors);
    (void)explain_exit("ssh", SSH_FAILED, text, &session->failure);
    return error_add(&session->failure, "%s", session->host.text);
}

/* ---- the login ---- */

/* Adds time limits, unless the user's configuration has its own. Behind a jump host, the limit for
 * connecting would include the time for a passphrase. */
static size_t add_limits(const char **words, size_t count, const struct host *host)
{
    struct buffer settings = {0};
    struct error ignored;
    words[count] = "-G";
    words[count + 1] = host->text;
    words[count + 2] = "sh";
    words[count + 3] = NULL;
    (void)!local_run(words, &settings, &ignored);
    const char *text = overrides_text(&settings);
    if (strstr(text, "\nconnecttimeout none\n") != NULL && strstr(text, "\nproxyjump ") == NULL &&
        strstr(text, "\nproxycommand ") == NULL)
        words[count++] = "-oConnectTimeout=10";
    if (strstr(text, "\nserveraliveinterval 0\n") != NULL)
        words[count++] = "-oServerAliveInterval=10";
    buffer_deinit(&settings);
    return count;
}

static int start_ssh(struct ssh_session *session)
{
    const char *words[SSH_WORDS_MAX] = {"ssh"};
    size_t count = 1;
    char options[SSH_OPTIONS_SIZE];
    char *position = NULL;
    int ends[2];
    (void)snprintf(options, sizeof(options), "%s", session->pool->ssh_options);
    for (const char *word = strtok_r(options, " ", &position); word != NULL;
         word = strtok_r(NULL, " ", &position))
        words[count++] = word;
    count = add_limits(words, count, &session->host);
    words[count++] = "-T";
    words[count++] = session->host.text;
    words[count++] = "sh";
    words[count] = NULL;
    session->errors = memfd_create("errors", MFD_CLOEXEC);
    if (session->errors < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return errno;
    session->link = ends[0];
    int failure =
        local_start(words, (const int[]){ends[1], ends[1], session->errors}, &session->ssh);
    (void)close(ends[1]);
    return failure;
}

/* sh reads ahead, so the agent's text follows only after the greeting. */
static bool start_agent(struct ssh_session *session)
{
    struct buffer script = {0};
    struct buffer command = {0};
    int status = 0;
    buffer_append(&script, agent, sizeof(agent));
    buffer_append_format(&command,
                         "exec $([ \"$(id -u)\" = 0 ] || echo sudo -n) bash --norc -c "
                         "'echo " GREETING "; eval \"$(head -c %zu)\"' ./agent\n",
                         script.size);
    (void)send_all(session, &command); /* a refused login may still print its reason */
    size_t start = receive_through(session, GREETING "\n");
    buffer_drop_front(&session->received, start);
    bool runs =
        start > 0 && send_all(session, &script) && receive_reply(session, &status, NULL, &command);
    buffer_deinit(&script);
    buffer_deinit(&command);
    return runs;
}

static struct ssh_session *log_in(struct ssh_pool *pool, const struct host *host)
{
    struct ssh_session *session = memory_alloc(sizeof(*session));
    *session = (struct ssh_session){.pool = pool, .host = *host, .link = -1, .errors = -1};
    mutex_lock(&pool->lock);
    session->next = pool->first;
    pool->first = session;
    mutex_unlock(&pool->lock);
    int failure = start_ssh(session);
    if (failure != 0)
        (void)error_set_errno(&session->failure, ERROR_UNAVAILABLE, failure, "run ssh");
    else if (!start_agent(session))
        (void)lose(session, &session->received);
    else
        set_idle(session, true);
    return session;
}

enum error_code ssh_open(struct ssh_pool *pool, const struct host *host,
                         struct ssh_session **session, struct error *error)
{
    if (!pool->has_heart &&
        thread_start(&pool->heart, "heartbeat", beat, pool, error) != ERROR_NONE)
        return error->code;
    pool->has_heart = true;
    struct ssh_session *found = pool->first;
    while (found != NULL && strcmp(found->host.text, host->text) != 0)
        found = found->next;
    *session = found != NULL ? found : log_in(pool, host);
    if (!ssh_is_lost(*session))
        return ERROR_NONE;
    *error = (*session)->failure;
    return error->code;
}

/* ---- requests ---- */

bool ssh_is_lost(const struct ssh_session *session)
{
    return session->failure.code != ERROR_NONE;
}

static bool compose(const struct ssh_request *request, struct buffer *frame)
{
    size_t count = 0;
    while (request->arguments != NULL && request->arguments[count] != NULL)
        count++;
    buffer_append_format(frame, "%s %zu %zu\n%s\n", request->verb, count + 1,
                         request->input != NULL ? request->input->size : 0, request->role);
    for (size_t i = 0; i < count; i++) {
        if (strchr(request->arguments[i], '\n') != NULL)
            return false;
        buffer_append_format(frame, "%s\n", request->arguments[i]);
    }
    if (request->input != NULL)
        buffer_append(frame, request->input->data, request->input->size);
    return true;
}

static bool exchange(struct ssh_session *session, const struct buffer *frame, int *status,
                     struct buffer *output, struct buffer *messages)
{
    set_idle(session, false);
    bool is_sent = send_all(session, frame);
    set_idle(session, true);
    return is_sent && receive_reply(session, status, output, messages);
}

enum error_code ssh_call(struct ssh_session *session, const struct ssh_request *request,
                         struct error *error)
{
    struct buffer frame = {0};
    struct buffer messages = {0};
    int status = 0;
    enum error_code code = ERROR_NONE;
    if (!compose(request, &frame)) {
        code = error_set(error, ERROR_USAGE, "an argument for %s has several lines", request->role);
    } else if (!ssh_is_lost(session) &&
               !exchange(session, &frame, &status, request->output, &messages)) {
        buffer_append_string(&messages, "the connection is lost. ");
        (void)lose(session, &messages);
    } else if (request->messages != NULL) {
        buffer_append(request->messages, messages.data, messages.size);
    }
    if (ssh_is_lost(session)) {
        *error = session->failure;
        code = error->code;
    } else if (status != 0) {
        (void)explain_exit(request->verb, status, &messages, error);
        code = error_add(error, "%s", session->host.text);
    }
    buffer_deinit(&frame);
    buffer_deinit(&messages);
    return code;
}

static bool take_files(struct buffer *output, struct remote_file *files, size_t count)
{
    const char *at = overrides_text(output);
    const char *end = at + output->size;
    for (size_t i = 0; i < count; i++) {
        const char *newline = strchr(at, '\n');
        files[i].exists = at[0] != '-';
        u64 size = files[i].exists ? strtoull(at, NULL, 10) : 0;
        if (newline == NULL || size >= (u64)(end - newline))
            return false;
        buffer_clear(files[i].content);
        buffer_append(files[i].content, newline + 1, size);
        (void)overrides_text(files[i].content);
        at = newline + 1 + size;
    }
    return true;
}

enum error_code ssh_read(struct ssh_session *session, struct remote_file *files, size_t count,
                         struct error *error)
{
    const char **paths = (const char **)memory_alloc_zero(count + 1, sizeof(*paths));
    struct buffer output = {0};
    for (size_t i = 0; i < count; i++)
        paths[i] = files[i].path;
    const struct ssh_request request = {"read", "host", paths, .output = &output};
    enum error_code code = ssh_call(session, &request, error);
    if (code == ERROR_NONE && !take_files(&output, files, count))
        code = error_set(error, ERROR_FORMAT, "%s sent incomplete files", session->host.text);
    buffer_deinit(&output);
    memory_free((void *)paths);
    return code;
}
