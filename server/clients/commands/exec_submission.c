/* exec_submission.c - see exec_submission.h. */
#include "server/clients/commands/exec_submission.h"

#include "common/clock.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/requests/checks.h"
#include "server/clients/requests/login.h"

/* A further attempt fails only if the record of removals overflows again while it is in flight. */
enum { ATTEMPTS_MAX = 8 };

static void take_result(struct completion *completion);
static void take_barrier(struct completion *completion);

static const struct continuation after_exec = {.resume = take_result, .relays = true};
static const struct continuation after_barrier = {.resume = take_barrier, .relays = true};

bool exec_may_submit(struct clients *clients, struct connection *connection)
{
    struct transaction *transaction = connection->transaction;
    bool refuses = dispatch_refuses(clients, connection, NULL);
    if (transaction != NULL)
        transaction->path = EXEC_WRITE;
    if (transaction == NULL || transaction->needs_entry || refuses ||
        clients->configuration.feature < FEATURE_DUE_KEYS)
        return checks_may_take(clients, connection, TAKE_WRITE) &&
               (refuses || checks_has_turn(clients, connection, LANE_LOG, REPLY_DATA));
    /* The transaction carries the result of its WATCH, which a write waits for anyway. */
    if (connection->input.has_watch && !checks_may_take(clients, connection, TAKE_ALONE))
        return false;
    bool is_logged = false;
    if (!checks_may_read_transaction(clients, connection, &is_logged))
        return false;
    transaction->path = is_logged ? EXEC_LOGGED_READ : EXEC_READ;
    return true;
}

static struct submission encode(struct clients *clients, bool is_lane, enum exec_path path,
                                const struct buffer *watched, struct buffer *commands)
{
    kv_transaction_set_clock(commands, clock_wall_ns() / NS_PER_US);
    u32 size = (u32)kv_transaction_size(watched, commands);
    u8 *to = NULL;
    struct span body = path == EXEC_READ ? submit_read_body(clients, size, &to)
                                         : submit_entry_body(clients, is_lane, size, &to);
    kv_transaction_encode(&clients->options.limits, watched, commands, to);
    clients->counters.logged_reads += path == EXEC_LOGGED_READ;
    return (struct submission){.class = path == EXEC_READ ? COMMAND_READ : COMMAND_WRITE,
                               .body = body,
                               .reply_kind = REPLY_DATA,
                               .logged_read = path == EXEC_LOGGED_READ};
}

void exec_submit(struct call *call, struct buffer *watched)
{
    struct connection *connection = call->connection;
    struct transaction *transaction = connection->transaction;
    struct key_watcher *watcher =
        kv_watched_has_missing(watched)
            ? watched_keys_find(&call->clients->feeds.watched_keys, connection->id)
            : NULL;
    struct submission submission = encode(call->clients, connection_is_lane(connection),
                                          transaction->path, watched, &transaction->commands);
    if (watcher != NULL || transaction->database != connection->database ||
        connection->login.saved != NULL) {
        suspension_begin(connection);
        submission.then = &after_exec;
        submission.argument = transaction->database;
    }
    call_submit(call, submission);
    if (watcher == NULL || !call->submitted)
        return;
    watcher->attempts = 1;
    watcher->is_muted = connection_is_muted(connection);
    watcher->only_reads = transaction->path != EXEC_WRITE;
    watcher->watched = *watched;
    watcher->commands = transaction->commands;
    *watched = transaction->commands = (struct buffer){0};
}

/* ---- the outcome ---- */

/* NULL if the transaction cannot be repeated, or the connection has closed. */
static struct key_watcher *watcher_of(const struct completion *completion)
{
    return watched_keys_find(&completion->clients->feeds.watched_keys, completion->connection->id);
}

/* A queued SELECT or AUTH lasts only if the transaction is executed. */
static void finish(const struct completion *completion, bool was_executed)
{
    if (was_executed)
        completion->connection->database = (u8)completion->argument;
    login_end_transaction(completion->clients, completion->connection, was_executed);
    watched_keys_remove(&completion->clients->feeds.watched_keys, watcher_of(completion));
}

/* The completed step leaves its reply empty, and this one takes the next slot. */
static void submit_step(struct completion *completion, const struct key_watcher *watcher,
                        struct submission step, const struct continuation *then)
{
    struct connection *connection = completion->connection;
    step.then = then;
    step.argument = completion->argument;
    connection->modes.quiet_this = watcher->is_muted;
    submit(completion->clients, connection, &step);
    connection->modes.quiet_this = false;
    replies_guard_newest(&connection->replies);
}

static void take_result(struct completion *completion)
{
    static const char unsure[] = "-" KV_WATCH_UNSURE "\r\n";
    const struct slot_reply *result = &completion->result;
    const struct key_watcher *watcher = watcher_of(completion);
    if (watcher != NULL && watcher->attempts < ATTEMPTS_MAX && result->size == strlen(unsure) &&
        memcmp(result->value, unsure, result->size) == 0) {
        submit_step(completion, watcher, (struct submission){.class = COMMAND_READ},
                    &after_barrier);
        return;
    }
    finish(completion, result->value[0] == '*' && result->value[1] != '-');
    completion_relay(completion);
}

static void take_barrier(struct completion *completion)
{
    struct clients *clients = completion->clients;
    struct key_watcher *watcher = watcher_of(completion);
    enum kv_watch_verdict verdict =
        watcher != NULL && completion->result.value[0] != '-'
            ? watched_keys_renew(&clients->feeds.watched_keys, &watcher->watched)
            : KV_WATCH_UNKNOWN;
    if (verdict == KV_WATCH_UNCHANGED) {
        watcher->attempts++;
        /* The keys that it reads were registered for the first attempt's slot. */
        if (completion->connection->tracked != NULL)
            tracking_note_unknown_keys(completion->connection);
        enum exec_path path = watcher->only_reads ? EXEC_READ : EXEC_WRITE;
        submit_step(completion, watcher,
                    encode(clients, connection_is_lane(completion->connection), path,
                           &watcher->watched, &watcher->commands),
                    &after_exec);
        return;
    }
    if (completion->result.outcome.failed && connection_is_lane(completion->connection))
        completion_relay(completion); /* another server repeats the transaction */
    else if (verdict == KV_WATCH_CHANGED)
        reply_null_array(&completion->reply);
    else
        reply_error(&completion->reply, KV_WATCH_UNSURE);
    finish(completion, false);
}
