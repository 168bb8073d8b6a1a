/* transaction_commands.c - UNWATCH, MULTI, EXEC and DISCARD, and what becomes of the commands
 * between them.
 *
 * What a client sends in one piece, and what it sends one by one, is the same. Texts, and what ends
 * or spoils a transaction, are Redis'.
 *
 * Of the port's own commands INFO, CLUSTER, COMMAND and those that look at nothing but their words
 * may be queued: they are answered when they come, and the answer waits with the others. TIME,
 * PUBLISH and SPUBLISH become store commands. The rest is refused.
 *
 * All queued commands together may be as large, and have as many words, as a single one. */
#include "common/value.h"
#include "server/clients/commands/exec_submission.h"
#include "server/clients/commands/recount.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/push/audience.h"
#include "server/clients/requests/login.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/types/kv_sort_arguments.h"

/* ---- WATCH ---- */

/* A filter, because a pipelined EXEC may run as soon as the read has completed. */
static void add_watched(struct watched *watched, u32 argument, struct filtered_reply *filtered)
{
    (void)argument;
    struct slot_reply *reply = &filtered->reply;
    struct value value;
    if (value_read(reply->value, reply->size, &value) != reply->size || value.kind != VALUE_BYTES) {
        watched->has_failed = true;
        return;
    }
    const char *text = "+OK\r\n";
    kv_watched_add(&watched->keys, value.data, value.size);
    if (watched->keys.size > WATCHED_BYTES_MAX) {
        buffer_deinit(&watched->keys);
        watched->has_failed = true;
        text = "-ERR watched keys exceed 1MiB in total: see UNWATCH\r\n";
    }
    reply->value = (const u8 *)text;
    reply->size = strlen(text);
}

const struct continuation remember_watched = {.filter = add_watched};

/* ---- the queue ---- */

bool command_is_queued(const struct connection *connection, const struct kv_argument *name)
{
    return connection->transaction != NULL &&
           !command_has(command_table_find(name), LOCAL_UNQUEUED);
}

/* The limit can be above the setting, so a smaller increase may have no effect. */
#define RAISE "; split it, or raise that setting above its size"

static u64 size_limit(const struct clients *clients)
{
    const struct limits *agreed = clients->options.agreed;
    return agreed != NULL && clients->configuration.feature >= FEATURE_REFUSALS
               ? limits_transaction_bytes(agreed)
               : clients->limits.bytes_max;
}

/* Whether one more command of so many words fits; if not, the reply says so. */
static bool has_room(const struct transaction *transaction, const struct clients *clients,
                     u32 words, struct reply *reply)
{
    if (transaction->count == KV_TRANSACTION_COMMANDS_MAX &&
        clients->configuration.feature < FEATURE_REFUSALS)
        reply_error(reply,
                    "ERR a transaction is limited to %d commands until every server is upgraded",
                    KV_TRANSACTION_COMMANDS_MAX);
    else if (transaction->words + words > clients->limits.arguments_max)
        reply_error(reply, "ERR a transaction is limited to %u arguments",
                    clients->limits.arguments_max);
    else if (transaction->commands.size > size_limit(clients))
        reply_error(reply, "ERR a transaction is limited to %llu bytes (client-input-bytes)" RAISE,
                    (unsigned long long)size_limit(clients));
    else
        return true;
    return false;
}

/* Queues a command of the machine. Returns false when the reply says why not. */
static bool queue_machine(struct clients *clients, const struct connection *connection,
                          const struct kv_command_info *info, const struct kv_argument *arguments,
                          u32 count, struct reply *reply)
{
    const struct kv_limits *limits = &clients->options.limits;
    struct transaction *transaction = connection->transaction;
    if (!kv_command_check_sizes(limits, info, arguments, count, reply->to))
        return false;
    if (!kv_transaction_takes(info->command)) {
        reply_error(reply, "ERR Command not allowed inside a transaction");
        return false;
    }
    if (!dispatch_check_level(clients, info->name, kv_call_of(info, arguments, count).level,
                              reply->to))
        return false;
    struct prepared prepared;
    dispatch_prepare(clients, connection, transaction->database,
                     kv_sort_as_read(info, arguments, count), arguments, count, &prepared);
    if ((info->flags & (KV_PUBLISHES | KV_SCRIPTING)) != 0 && transaction->counted_ns == 0)
        transaction->counted_ns = clients->now_ns;
    transaction->needs_entry |= !kv_transaction_may_read(prepared.timed.info, arguments, count);
    transaction->has_budget |= prepared.origin.script.steps != 0;
    kv_transaction_add_from(&transaction->commands, limits, &prepared.origin,
                            prepared.timed.info->command, prepared.timed.arguments,
                            prepared.timed.count);
    return true;
}

/* Queues the internal form of a port command. */
static bool queue_nested(struct call *call, const struct kv_command_info *info, struct reply *reply)
{
    if ((info->flags & KV_PUBLISHES) == 0)
        return queue_machine(call->clients, call->connection, info, call->arguments + 1,
                             call->count - 1, reply);
    u8 digits[VALUE_NUMBER_SIZE];
    bool sharded = info->command == KV_RAFT_SPUBLISH;
    u32 receivers = audience_count(&call->clients->feeds.census, &call->arguments[1], sharded);
    const struct kv_argument arguments[] = {
        call->arguments[1], call->arguments[2], {digits, value_format_number(receivers, digits)}};
    return queue_machine(call->clients, call->connection, info, arguments, 3, reply);
}

/* The same of the port's own. */
static bool queue_local(struct call *call, struct transaction *transaction,
                        const struct local_command *command, struct reply *reply)
{
    if (!command_arity_fits(command->arity, call->count)) {
        reply_error(reply, "ERR wrong number of arguments for '%s' command", command->name);
        return false;
    }
    const struct kv_command_info *nested = kv_command_find_nested(&call->arguments[0]);
    if (nested != NULL)
        return queue_nested(call, nested, reply);
    if (!command_has(command, LOCAL_INSTANT) && !command_has(command, LOCAL_IN_MULTI)) {
        reply_error(reply, "ERR Command not allowed inside a transaction");
        return false;
    }
    struct buffer answer;
    buffer_init(&answer);
    call->reply = (struct reply){&answer, 3}; /* the client's protocol comes in at the end */
    if (command->run == command_run_unwatch)  /* too late to change anything */
        command_run_ok(call);
    else
        command->run(call);
    bool is_malformed = call->rejected && command_has(command, LOCAL_IN_MULTI); /* a subcommand */
    if (is_malformed)
        buffer_append(reply->to, answer.data, answer.size);
    else
        kv_transaction_add_answered(&transaction->commands, answer.data, answer.size);
    buffer_deinit(&answer);
    return !is_malformed;
}

void command_queue(struct clients *clients, struct connection *connection,
                   const struct kv_argument *arguments, u32 count)
{
    struct transaction *transaction = connection->transaction;
    struct reply reply = {&clients->reply, connection->replies.protocol};
    const struct kv_command_info *info = kv_command_find(arguments[0].data, arguments[0].size);
    const struct local_command *local = info != NULL ? NULL : command_table_find(&arguments[0]);
    size_t size_before = transaction->commands.size;
    bool queued = false;
    if (info != NULL && info->command == KV_WATCH && count > 1) {
        reply_error(&reply, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    if (info != NULL) {
        queued = queue_machine(clients, connection, info, arguments + 1, count - 1, &reply);
    } else if (local != NULL) {
        struct call call = {
            .clients = clients, .connection = connection, .arguments = arguments, .count = count};
        queued = queue_local(&call, transaction, local, &reply);
    } else {
        command_write_unknown(arguments, count, &reply);
    }
    if (!queued || !has_room(transaction, clients, count, &reply)) {
        transaction->commands.size = size_before;
        transaction->spoilt = true;
        return;
    }
    transaction->count++;
    transaction->words += count;
    reply_simple(&reply, "QUEUED");
}

/* ---- its begin and its end ---- */

static void unwatch(const struct call *call)
{
    struct watched watched = replies_take_watched(&call->connection->replies);
    buffer_deinit(&watched.keys);
    call->connection->input.has_watch = false;
    struct watched_keys *table = &call->clients->feeds.watched_keys;
    struct key_watcher *watcher = watched_keys_find(table, call->connection->id);
    if (watcher != NULL && watcher->attempts == 0)
        watched_keys_remove(table, watcher);
}

void command_drop_transaction(const struct call *call)
{
    struct connection *connection = call->connection;
    if (!call->submitted)
        login_end_transaction(call->clients, connection, false);
    unwatch(call);
    transaction_destroy(connection->transaction);
    connection->transaction = NULL;
}

void command_run_unwatch(struct call *call)
{
    unwatch(call);
    reply_simple(&call->reply, "OK");
}

void command_run_multi(struct call *call)
{
    if (call->connection->transaction != NULL) {
        reply_error(&call->reply, "ERR MULTI calls can not be nested");
        return;
    }
    call->connection->transaction = transaction_create();
    call->connection->transaction->database = call->connection->database;
    reply_simple(&call->reply, "OK");
}

void command_run_discard(struct call *call)
{
    if (call->connection->transaction == NULL) {
        reply_error(&call->reply, "ERR DISCARD without MULTI");
        return;
    }
    command_drop_transaction(call);
    reply_simple(&call->reply, "OK");
}

void command_run_exec(struct call *call)
{
    struct transaction *transaction = call->connection->transaction;
    const struct kv_user *user = call->connection->user;
    if (user != NULL && !kv_rules_allow(&user->rules, "exec", 0, NULL, 0)) {
        reply_error(&call->reply,
                    "EXECABORT Transaction discarded because of: NOPERM this user has "
                    "no permissions to run the 'exec' command");
        command_log_denial(call->clients, call->connection, NULL,
                           command_table_find(call->arguments), call->arguments, call->count);
        command_drop_transaction(call);
        return;
    }
    if (transaction == NULL) {
        reply_error(&call->reply, "ERR EXEC without MULTI");
        return;
    }
    struct watched watched = replies_take_watched(&call->connection->replies);
    recount_transaction(call->clients, transaction);
    if (transaction->spoilt || watched.has_failed) {
        reply_error(&call->reply, "EXECABORT Transaction discarded because of previous errors.");
    } else if (kv_transaction_size(&watched.keys, &transaction->commands) >
               size_limit(call->clients)) {
        reply_error(
            &call->reply,
            "ERR the transaction and its watched keys exceed %llu bytes (client-input-bytes)" RAISE,
            (unsigned long long)size_limit(call->clients));
    } else {
        exec_submit(call, &watched.keys);
    }
    buffer_deinit(&watched.keys);
    command_drop_transaction(call);
}

void command_refuse_arity(struct call *call, const char *name)
{
    struct transaction *transaction = call->connection->transaction;
    if (strcmp(name, "exec") == 0) {
        reply_error(&call->reply, "EXECABORT Transaction discarded because of: wrong number of "
                                  "arguments for 'exec' command");
        command_drop_transaction(call);
        return;
    }
    call_wrong_arity(call, name);
    if (transaction != NULL)
        transaction->spoilt = true;
}
