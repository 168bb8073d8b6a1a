/* commands.c - what a program has a running server do. See mailraft.h. */
#include <string.h>

#include "common/clock.h"
#include "server/library/misuse.h"
#include "server/library/opening.h"
#include "server/settings/next_start.h"
#include "server/settings/reread.h"

/* ---- commands and questions ---- */

/* As long as the server itself may take, and a little more: then its thread has stalled. */
static u64 deadline_of(const struct settings_values *values)
{
    return clock_monotonic_ns() + values->server.leader_wait_ns +
           values->server.forward_timeout_ns + NS_PER_S;
}

static u64 deadline(struct mailraft *server)
{
    mutex_lock(&server->settings.lock);
    u64 deadline_ns = deadline_of(&server->settings.values);
    mutex_unlock(&server->settings.lock);
    return deadline_ns;
}

/* Whether the server takes so many bytes; then also until when an answer can be waited for. */
static enum mailraft_result admit(struct mailraft *server, size_t size, u64 *deadline_ns,
                                  struct mailraft_error *error)
{
    mutex_lock(&server->settings.lock);
    u64 size_max = server->settings.values.clients.input_bytes_max;
    *deadline_ns = deadline_of(&server->settings.values);
    mutex_unlock(&server->settings.lock);
    if (size > size_max)
        return error_say(error, MAILRAFT_TOO_LARGE,
                         "%zu bytes exceed client-input-bytes, %zu: nothing was executed", size,
                         (size_t)size_max);
    return MAILRAFT_OK;
}

static enum mailraft_result post(struct mailraft *server, enum command_class class,
                                 struct span body, u64 deadline_ns, mailraft_done *done,
                                 void *context, struct mailraft_error *error)
{
    enum mailraft_result result = MAILRAFT_STOPPED;
    if (server_hold(server)) {
        result = requests_post(&server->requests, server->relay.mailbox, class, body, deadline_ns,
                               done, context);
        server_release(server);
    } else {
        span_release(&body);
    }
    if (result == MAILRAFT_OK)
        return result;
    return error_say(error, result, "%s: nothing was executed",
                     result == MAILRAFT_STOPPED ? "this server is not running"
                                                : "commands in flight exceed client-mail-bytes");
}

/* The running server's total of paused time (replica/commands/pauses.h), or 0. */
static u64 paused_ns(struct mailraft *server)
{
    if (!server_hold(server))
        return 0;
    u64 total_ns = atomic_load(&server->server->liveness.paused_ns);
    server_release(server);
    return total_ns;
}

/* Waits for the answer, and extends the deadline as the server does. */
static void wait_through_pauses(struct mailraft *server, struct wait *wait, u64 deadline_ns)
{
    u64 before_ns = paused_ns(server);
    u64 extension_ns = 0;
    while (!wait_until(wait, deadline_ns + extension_ns)) {
        u64 paused_since_ns =
            u64_min(u64_max(paused_ns(server), before_ns) - before_ns, PAUSE_NS_MAX);
        if (paused_since_ns <= extension_ns)
            return;
        extension_ns = paused_since_ns;
    }
}

/* Posts it and waits. A deadline that `is_fixed` is the caller's own, and is not extended. */
static enum mailraft_result ask_until(struct mailraft *server, enum command_class class,
                                      struct span body, u64 deadline_ns, bool is_fixed,
                                      struct mailraft_answer *answer, struct mailraft_error *error)
{
    if (opening_is_inside()) {
        span_release(&body);
        return error_say(error, MAILRAFT_MISUSE,
                         "a server callback must not make blocking calls: use mailraft_submit");
    }
    struct wait *wait = wait_create();
    enum mailraft_result result = post(server, class, body, deadline_ns, wait_done, wait, error);
    if (result != MAILRAFT_OK) {
        struct mailraft_error ignored = MAILRAFT_ERROR;
        wait_done(wait, result, NULL, &ignored);
        (void)wait_end(wait, 0, NULL, NULL);
        return result;
    }
    if (!is_fixed) {
        wait_through_pauses(server, wait, deadline_ns);
    } else if (!wait_until(wait, deadline_ns)) {
        (void)wait_end(wait, 0, NULL, NULL);
        mailraft_answer_free(answer);
        return error_say(error, MAILRAFT_UNKNOWN,
                         "the call's timeout expired; the request may still complete");
    }
    return wait_end(wait, deadline_ns, answer, error);
}

static enum mailraft_result ask(struct mailraft *server, enum command_class class, struct span body,
                                u64 deadline_ns, struct mailraft_answer *answer,
                                struct mailraft_error *error)
{
    return ask_until(server, class, body, deadline_ns, false, answer, error);
}

enum mailraft_result server_request(struct mailraft *server, enum command_class class,
                                    struct span body, struct mailraft_answer *answer,
                                    struct mailraft_error *error)
{
    return ask(server, class, body, deadline(server), answer, error);
}

/* For the machine, in whichever class. */
static enum mailraft_result ask_machine(struct mailraft *server, enum command_class class,
                                        const void *data, size_t size,
                                        struct mailraft_answer *answer,
                                        struct mailraft_error *error)
{
    if (misuse_server(server, error) ||
        misuse_if(data == NULL && size > 0, "the data is NULL but its size is not 0", error))
        return MAILRAFT_MISUSE;
    u64 deadline_ns;
    enum mailraft_result result = admit(server, size, &deadline_ns, error);
    return result != MAILRAFT_OK
               ? result
               : ask(server, class, request_body(data, size), deadline_ns, answer, error);
}

/* Returns whether time remains afterwards. Without this, `leader-wait 0` would make a busy loop. */
static bool rest_before_retry(struct mailraft *server, u64 deadline_ns)
{
    u64 until_ns = u64_min(clock_monotonic_ns() + 10 * NS_PER_MS, deadline_ns);
    mutex_lock(&server->lock);
    while (condition_wait_until(&server->changed, &server->lock, until_ns))
        continue;
    mutex_unlock(&server->lock);
    return until_ns < deadline_ns;
}

/* The same with the caller's timeout. A request that found no leader was not executed, so it can be
 * repeated. */
static enum mailraft_result ask_machine_within(struct mailraft *server, enum command_class class,
                                               u64 timeout_ns, const void *data, size_t size,
                                               struct mailraft_answer *answer,
                                               struct mailraft_error *error)
{
    if (misuse_server(server, error) ||
        misuse_if(data == NULL && size > 0, "the data is NULL but its size is not 0", error) ||
        misuse_if(timeout_ns == 0, "timeout_ns is 0: use mailraft_submit or mailraft_ask", error))
        return MAILRAFT_MISUSE;
    u64 ignored;
    u64 deadline_ns = clock_monotonic_ns() + u64_min(timeout_ns, INT64_MAX / 2);
    enum mailraft_result result = admit(server, size, &ignored, error);
    if (result != MAILRAFT_OK)
        return result;
    do {
        result =
            ask_until(server, class, request_body(data, size), deadline_ns, true, answer, error);
    } while (result == MAILRAFT_NO_LEADER && rest_before_retry(server, deadline_ns));
    return result;
}

/* The same, without waiting. */
static enum mailraft_result tell_machine(struct mailraft *server, enum command_class class,
                                         const void *data, size_t size, mailraft_done *done,
                                         void *context)
{
    if (misuse_server(server, NULL) || done == NULL || (data == NULL && size > 0))
        return MAILRAFT_MISUSE;
    u64 ignored;
    enum mailraft_result result = admit(server, size, &ignored, NULL);
    return result != MAILRAFT_OK
               ? result
               : post(server, class, request_body(data, size), 0, done, context, NULL);
}

enum mailraft_result mailraft_do(struct mailraft *server, const void *command, size_t size,
                                 struct mailraft_answer *answer, struct mailraft_error *error)
{
    return ask_machine(server, COMMAND_WRITE, command, size, answer, error);
}

enum mailraft_result mailraft_read(struct mailraft *server, const void *question, size_t size,
                                   struct mailraft_answer *answer, struct mailraft_error *error)
{
    return ask_machine(server, COMMAND_READ, question, size, answer, error);
}

/* An empty question: see server/replica/commands/barrier.h. */
enum mailraft_result mailraft_barrier(struct mailraft *server, struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    return ask(server, COMMAND_READ, request_body(NULL, 0), deadline(server), NULL, error);
}

enum mailraft_result mailraft_do_within(struct mailraft *server, uint64_t timeout_ns,
                                        const void *command, size_t size,
                                        struct mailraft_answer *answer,
                                        struct mailraft_error *error)
{
    return ask_machine_within(server, COMMAND_WRITE, timeout_ns, command, size, answer, error);
}

enum mailraft_result mailraft_read_within(struct mailraft *server, uint64_t timeout_ns,
                                          const void *question, size_t size,
                                          struct mailraft_answer *answer,
                                          struct mailraft_error *error)
{
    return ask_machine_within(server, COMMAND_READ, timeout_ns, question, size, answer, error);
}

enum mailraft_result mailraft_barrier_within(struct mailraft *server, uint64_t timeout_ns,
                                             struct mailraft_error *error)
{
    return ask_machine_within(server, COMMAND_READ, timeout_ns, NULL, 0, NULL, error);
}

enum mailraft_result mailraft_submit(struct mailraft *server, const void *command, size_t size,
                                     mailraft_done *done, void *context)
{
    return tell_machine(server, COMMAND_WRITE, command, size, done, context);
}

enum mailraft_result mailraft_ask(struct mailraft *server, const void *question, size_t size,
                                  mailraft_done *done, void *context)
{
    return tell_machine(server, COMMAND_READ, question, size, done, context);
}

/* ---- settings ---- */

static enum mailraft_result set(struct mailraft *server, const char *key, const char *value,
                                const char *who, struct mailraft_error *error)
{
    struct error failure = {0};
    struct buffer change;
    buffer_init(&change);
    settings_change(&change, key, value, who);
    enum error_code code =
        settings_check(&server->settings, (const char *)change.data, change.size, &key, &failure);
    struct block *block = block_create_copy(change.data, (u32)change.size);
    struct span body = span_of(block, block->data, block->size);
    block_release(block);
    buffer_deinit(&change);
    if (code == ERROR_NONE)
        return ask(server, COMMAND_SETTING, body, deadline(server), NULL, error);
    span_release(&body);
    return error_give(error, code, &failure);
}

enum mailraft_result mailraft_set(struct mailraft *server, const char *key, const char *value,
                                  struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(key, error) || MISUSE_NULL(value, error))
        return MAILRAFT_MISUSE;
    return set(server, key, value, "the embedding application", error);
}

enum mailraft_result mailraft_get(struct mailraft *server, const char *key, char *value,
                                  size_t size, struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(key, error) ||
        misuse_if(value == NULL && size > 0, "value is NULL", error))
        return MAILRAFT_MISUSE;
    struct error failure = {0};
    enum error_code code = settings_get(&server->settings, key, value, size, &failure);
    return error_give(error, code, &failure);
}

static enum error_code set_again(void *context, const char *key, const char *value,
                                 struct error *error)
{
    struct mailraft_error failure = MAILRAFT_ERROR;
    return set(context, key, value, "configuration reload", &failure) == MAILRAFT_OK
               ? ERROR_NONE
               : error_set(error, ERROR_CONFIG, "%s", failure.text);
}

enum mailraft_result mailraft_reload(struct mailraft *server, struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    if (server->options.config_file == NULL)
        return error_say(error, MAILRAFT_MISUSE, "this server has no options.config_file");
    if (opening_is_inside())
        return error_say(error, MAILRAFT_MISUSE, "a server callback must not make blocking calls");
    if (!mailraft_running(server))
        return error_say(error, MAILRAFT_STOPPED, "this server is not running: nothing changed");
    struct error refused = {0};
    if (server_hold(server)) {
        (void)!tls_reload(server->tls, &refused);
        if (server->login_watch != NULL)
            login_watch_reload(server->login_watch, server->options.config_file,
                               server->options.config);
        server_release(server);
    }
    const struct reread_set set = {set_again, server};
    struct error failure = {0};
    enum error_code code = reread(&server->settings, server->options.config_file,
                                  server->options.config, &set, &server->report, &failure);
    if (code != ERROR_NONE)
        return error_give(error, code, &failure);
    if (refused.code != ERROR_NONE)
        return error_give(error, refused.code, &refused);
    char pending[ERROR_TEXT_SIZE];
    next_start_describe(&server->settings, pending, sizeof(pending));
    return error_say(error, MAILRAFT_OK, "%s", pending);
}

/* ---- orders ---- */

#define SNAPSHOT_NS NS_PER_S * 3600 /* a large state on a slow disk */

enum mailraft_result mailraft_repair(struct mailraft *server, struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    return ask(server, COMMAND_REPAIR, (struct span){0}, deadline(server), NULL, error);
}

enum mailraft_result mailraft_snapshot(struct mailraft *server, struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    return ask(server, COMMAND_SNAPSHOT, (struct span){0}, clock_monotonic_ns() + SNAPSHOT_NS, NULL,
               error);
}

enum mailraft_result mailraft_transfer(struct mailraft *server, uint32_t to,
                                       struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    return ask(server, COMMAND_TRANSFER, command_order_body(to), deadline(server), NULL, error);
}
