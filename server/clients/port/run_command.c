/* run_command.c - what becomes of a parsed command: answered here, or sent to the server. */
#include "common/clock.h"
#include "server/clients/commands/argument_limit.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/port/admission.h"
#include "server/clients/requests/blocking.h"
#include "server/clients/requests/key_listing.h"
#include "server/clients/requests/login.h"
#include "server/clients/requests/prerequisite.h"
#include "server/kv/types/kv_group_arguments.h"

enum { CAPACITY_KEPT = 64 * 1024 };

/* ---- to the server ---- */

static struct allowance begin_row(struct clients *clients, struct connection *connection,
                                  enum connection_take take)
{
    dispatch_row_ends(clients);
    struct allowance allowance = connection_may_take(connection, take);
    clients->batch.row = (struct row){.connection = connection,
                                      .take = take,
                                      .left = allowance.count,
                                      .logged_data_left = allowance.logged_data};
    return allowance;
}

/* Whether the next command may be taken; if not, the connection knows what for it waits. */
static bool may_take(struct clients *clients, struct connection *connection,
                     enum connection_take take)
{
    struct row *row = &clients->batch.row;
    if ((row->left == 0 || row->take != take) && begin_row(clients, connection, take).count == 0)
        return false;
    row->left--;
    return true;
}

/* Once clients_stop has returned the server may be gone, and its liveness with it. */
static bool server_logs_reads(const struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    return !clients->stopping && liveness != NULL &&
           atomic_load_explicit(&liveness->logs_reads, memory_order_relaxed);
}

/* As may_take, for a read that can be logged. If it follows a write in flight, it joins a row of
 * writes and `*is_logged` is set. */
static bool may_take_read(struct clients *clients, struct connection *connection, bool *is_logged)
{
    struct row *row = &clients->batch.row;
    if (!server_logs_reads(clients))
        return may_take(clients, connection, TAKE_READ);
    bool continues =
        row->take == TAKE_READ || (row->take == TAKE_WRITE && row->logged_data_left > 0);
    if (row->left == 0 || !continues) {
        struct allowance allowance = begin_row(clients, connection, TAKE_READ);
        if (allowance.count == 0)
            return false;
        if (allowance.logged > 0) {
            row->take = TAKE_WRITE;
            row->left = allowance.logged;
        }
    }
    *is_logged = row->take == TAKE_WRITE;
    row->logged_data_left -= *is_logged;
    row->left--;
    return true;
}

/* As may_take, for a write. */
static bool may_take_write(struct clients *clients, struct connection *connection,
                           enum reply_kind kind)
{
    struct row *row = &clients->batch.row;
    if (kind != REPLY_SHORT && row->logged_data_left == 0)
        row->left = 0;
    if (!may_take(clients, connection, TAKE_WRITE))
        return false;
    row->logged_data_left -= kind != REPLY_SHORT;
    return true;
}

/* Whether flow control admits a command that its connection may take. */
static bool has_turn(struct clients *clients, struct connection *connection, enum lane lane,
                     enum reply_kind kind)
{
    if (flow_admits(&clients->flow, connection, lane,
                    connection_expected_reply(connection, lane, kind)))
        return true;
    connection_set_wait(connection, WAIT_TURN);
    return false;
}

/* Both of the above, for a valid store command. One that blocks needs a turn only to begin. */
static bool may_submit(struct clients *clients, struct connection *connection, bool blocks,
                       struct submission *submission)
{
    bool may = blocks ? may_take(clients, connection, TAKE_ALONE)
               : submission->class == COMMAND_WRITE
                   ? may_take_write(clients, connection, submission->reply_kind)
               : submission->then == NULL
                   ? may_take_read(clients, connection, &submission->logged_read)
                   : may_take(clients, connection, TAKE_READ);
    if (submission->logged_read)
        submission->class = COMMAND_WRITE;
    return may && has_turn(clients, connection, lane_of(submission->class), submission->reply_kind);
}

/* ---- one command ---- */

/* Behind the answers to all commands before. */
static void answer(struct clients *clients, struct connection *connection)
{
    struct buffer *reply = &clients->reply;
    dispatch_row_ends(clients);
    connection_answer_local(connection, reply->data, reply->size);
    if (reply->capacity > CAPACITY_KEPT) {
        buffer_deinit(reply);
        buffer_init(reply);
    }
}

/* If the rejected command is a WATCH, the next EXEC aborts: it may already be in the pipeline. */
static void fail_watch(struct connection *connection, const struct kv_command_info *rejected)
{
    if (rejected == NULL || rejected->command != KV_WATCH)
        return;
    mutex_lock(&connection->lock);
    connection->watch_failed = true;
    mutex_unlock(&connection->lock);
}

static enum dispatched dispatch_listing(struct clients *clients, struct connection *connection,
                                        const struct kv_argument *pattern)
{
    if (!may_take(clients, connection, TAKE_ALONE))
        return DISPATCH_WAIT;
    connection->last_command = "keys";
    if (connection->listing.stage == LISTING_NONE)
        connection->active_ns = clients->now_ns;
    if (!key_listing_advance(clients, connection, pattern)) {
        (void)may_take(clients, connection, TAKE_ALONE); /* waits for that read */
        return DISPATCH_WAIT;
    }
    command_times_note(&clients->times, KV_KEYS, clients->now_ns - connection->active_ns,
                       clients->reply.data[0] == '-');
    answer(clients, connection);
    return DISPATCH_DONE;
}

static enum dispatched dispatch_machine(struct clients *clients, struct connection *connection,
                                        const struct kv_command_info *info,
                                        const struct kv_argument *arguments, u32 count)
{
    buffer_clear(&clients->reply);
    const struct kv_call described = kv_call_of(info, arguments, count);
    bool good = kv_command_check(&clients->options.limits, info, arguments, count, &clients->reply);
    good = good && dispatch_check_level(clients, info->name, described.level, &clients->reply) &&
           !dispatch_refuses(clients, connection);
    if (good && info->command == KV_RAFT_USER)
        good = users_check_rules(clients, arguments, count, &clients->reply);
    if (good && info->command == KV_KEYS && key_listing_is_needed(clients, connection))
        return dispatch_listing(clients, connection, &arguments[0]);
    struct blocking_form form;
    bool blocks = good && blocking_form_parse(info, arguments, count, &form);
    struct submission submission = {
        .class = kv_command_is_logged(info, arguments, count) ? COMMAND_WRITE : COMMAND_READ,
        .then = info->command == KV_WATCH ? &remember_watched : NULL,
        .reply_kind = good ? reply_kind_of(&described) : REPLY_SHORT,
        .number = (u16)info->command};
    if (good ? !may_submit(clients, connection, blocks, &submission)
             : !may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    connection->last_command = info->name;
    if (!good || dispatch_refuses_pipeline(clients, connection)) {
        command_times_note_rejected(&clients->times, (u16)info->command);
        if (count != 0) /* as in Redis, a WATCH without keys changes nothing */
            fail_watch(connection, info);
        answer(clients, connection);
        return DISPATCH_DONE;
    }
    if (info->command == KV_RAFT_USER) {
        const struct call call = {.clients = clients,
                                  .connection = connection,
                                  .arguments = arguments - 1, /* with the name */
                                  .count = count + 1};
        users_log_change(&call, "RAFT.USER");
    }
    if (blocks) {
        blocking_begin(clients, connection, info, arguments, count, &form);
        return DISPATCH_DONE;
    }
    struct prepared prepared;
    dispatch_prepare(clients, connection, connection->database, info, arguments, count, &prepared);
    prepared.logged_read = submission.logged_read;
    clients->counters.logged_reads += submission.logged_read;
    submission.body = dispatch_encode(clients, &prepared);
    submit(clients, connection, &submission);
    return DISPATCH_DONE;
}

static enum connection_take take_of(const struct local_command *command,
                                    const struct kv_argument *arguments, u32 count)
{
    /* CLIENT CACHING precedes each read of a pipeline, and must not wait for the previous one. */
    if (command->run == command_run_client && count > 1 && kv_word_is(&arguments[1], "caching"))
        return TAKE_LOCAL;
    /* Commands in flight would be counted after the reset. */
    if (command->run == command_run_config && count > 1 && kv_word_is(&arguments[1], "resetstat"))
        return TAKE_ALONE;
    if (command->run == command_run_config && config_find_notify(arguments, count) != NULL)
        return TAKE_ALONE;
    return command->take;
}

static enum dispatched dispatch_local(struct clients *clients, struct connection *connection,
                                      const struct local_command *command,
                                      const struct kv_argument *arguments, u32 count)
{
    bool is_logged = clients->options.publish_path == PUBLISH_LOG &&
                     (command->run == command_run_publish || command->run == command_run_spublish);
    if (!may_take(clients, connection, is_logged ? TAKE_WRITE : take_of(command, arguments, count)))
        return DISPATCH_WAIT;
    if (is_logged && !dispatch_refuses(clients, connection) &&
        !has_turn(clients, connection, LANE_LOG, REPLY_SHORT))
        return DISPATCH_WAIT;
    /* Administrative commands bypass flow control. */
    bool is_exec = command->run == command_run_exec;
    if ((is_exec || command->run == command_run_memory) && !dispatch_refuses(clients, connection) &&
        !has_turn(clients, connection, is_exec ? LANE_LOG : LANE_READS, REPLY_DATA))
        return DISPATCH_WAIT;
    connection->last_command = command->name;
    if (command->access.keys == PORT_KEYS_CHANNEL)
        connection->has_published = true;
    buffer_clear(&clients->reply);
    struct call call = {
        .clients = clients,
        .connection = connection,
        .arguments = arguments,
        .count = count,
        .reply = {&clients->reply, connection->protocol},
        .number = command_table_number(command),
    };
    u64 began_ns = command_has(command, LOCAL_INSTANT) ? 0 : clock_monotonic_ns();
    if (!command_arity_fits(command->arity, count))
        command_refuse_arity(&call, command->name);
    else if (argument_limit_check(&call))
        command->run(&call);
    if (connection->closed)
        return DISPATCH_END;
    if (connection->prerequisite == PREREQUISITE_PENDING) {
        (void)may_take(clients, connection, TAKE_ALONE); /* waits for it */
        return DISPATCH_WAIT;
    }
    if (!call.submitted) {
        call_note(&call, began_ns);
        answer(clients, connection);
    }
    if (call.closes)
        connection_close_when_done(connection);
    return call.closes ? DISPATCH_END : DISPATCH_DONE;
}

static enum dispatched dispatch_unknown(struct clients *clients, struct connection *connection,
                                        const struct kv_argument *arguments, u32 count)
{
    if (!may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    buffer_clear(&clients->reply);
    struct reply reply = {&clients->reply, connection->protocol};
    command_write_unknown(arguments, count, &reply);
    answer(clients, connection);
    return DISPATCH_DONE;
}

static enum dispatched dispatch_queued(struct clients *clients, struct connection *connection,
                                       const struct kv_argument *arguments, u32 count)
{
    if (!may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    buffer_clear(&clients->reply);
    command_queue(clients, connection, arguments, count);
    answer(clients, connection);
    return DISPATCH_DONE;
}

/* A client of RESP2 that listens to something could not tell answers from messages. Returns whether
 * the command is refused for that. */
static bool is_restricted(const struct connection *connection, const struct local_command *local,
                          int arity, u32 count)
{
    if (!connection_is_restricted(connection) || !command_arity_fits(arity, count))
        return false; /* a wrong number of arguments is said first */
    return !command_has(local, LOCAL_SUBSCRIBED);
}

static enum dispatched dispatch_restricted(struct clients *clients, struct connection *connection,
                                           const char *name)
{
    if (!may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    buffer_clear(&clients->reply);
    struct reply reply = {&clients->reply, connection->protocol};
    reply_error(&reply,
                "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
                "RESET are allowed in this context",
                name);
    answer(clients, connection);
    return DISPATCH_DONE;
}

/* The reply says why. */
static enum dispatched dispatch_denied(struct clients *clients, struct connection *connection)
{
    if (!may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    if (connection->transaction != NULL)
        connection->transaction->spoilt = true;
    answer(clients, connection);
    return DISPATCH_DONE;
}

/* Returns true if the command may run now; otherwise `*result` is what has become of it. */
static bool confirm_login(struct clients *clients, struct connection *connection,
                          const struct kv_command_info *info, const struct local_command *local,
                          enum dispatched *result)
{
    *result = DISPATCH_WAIT;
    if (!may_take(clients, connection, TAKE_ALONE))
        return false;
    if (!dispatch_refuses(clients, connection)) {
        switch (login_advance(clients, connection)) {
        case LOGIN_CONFIRMED:
            return true;
        case LOGIN_PENDING:
            (void)may_take(clients, connection, TAKE_ALONE); /* waits for that read */
            return false;
        case LOGIN_UNAVAILABLE:
            if (!clients->access.guarded && command_has(local, LOCAL_SUBSCRIBED))
                return true; /* it receives nothing before login_has_caught_up */
            buffer_clear(&clients->reply);
            failure_value(&(struct failure){.why = connection->login.failure}, &clients->reply);
            break;
        }
    }
    fail_watch(connection, info);
    *result = dispatch_denied(clients, connection);
    return false;
}

/* "PUT /path HTTP/1.1". A web page can make a browser send commands as the body of a request. */
static bool is_http_request(const struct kv_argument *arguments, u32 count)
{
    static const char *const methods[] = {"get",     "head",  "put",     "delete",
                                          "options", "patch", "connect", "trace"};
    if (count != 3 || arguments[2].size != 8 || memcmp(arguments[2].data, "HTTP/1.", 7) != 0)
        return false;
    for (size_t i = 0; i < ARRAY_LENGTH(methods); i++)
        if (kv_word_is(&arguments[0], methods[i]))
            return true;
    return false;
}

/* The port's command of that name, if this connection has it. */
static const struct local_command *find_local(const struct clients *clients,
                                              const struct connection *connection,
                                              const struct kv_argument *name)
{
    const struct local_command *local = command_table_find(name);
    if (local == NULL)
        return NULL;
    if (connection->is_sentinel)
        return command_has(local, LOCAL_SENTINEL) ? local : NULL;
    return local->run != command_run_sentinel || clients->options.mode == REDIS_MODE_ALL ? local
                                                                                         : NULL;
}

/* Excludes HELLO, PING, SELECT and CLIENT SETNAME, with which libraries open a connection. */
static bool is_for_operators(const struct local_command *local, const struct kv_argument *arguments,
                             u32 count)
{
    if (local != NULL && local->run == command_run_acl)
        return true;
    if (local == NULL || !command_has(local, LOCAL_ADMIN))
        return false;
    if (local->run == command_run_client)
        return count > 1 &&
               (kv_word_is(&arguments[1], "list") || kv_word_is(&arguments[1], "kill"));
    return local->run == command_run_auth || strcmp(local->group, "connection") != 0;
}

static enum dispatched dispatch_over_limit(struct clients *clients, struct connection *connection)
{
    if (!may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    dispatch_row_ends(clients);
    admission_refuse(clients, connection);
    return DISPATCH_END;
}

/* Ends a connection that sends a data or pub/sub command while the server sheds its clients.
 * Pub/sub gets no error: libraries repeat a subscription only if the connection has failed, and
 * socket.io does not handle an error from PUBLISH. */
static enum dispatched dispatch_shed(struct clients *clients, struct connection *connection,
                                     bool is_data)
{
    if (!may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    if (is_data) {
        buffer_clear(&clients->reply);
        failure_value(&(struct failure){.why = clients->shedding.why}, &clients->reply);
        answer(clients, connection);
    }
    connection_close_when_done(connection);
    return DISPATCH_END;
}

static bool is_shed(const struct clients *clients, const struct kv_command_info *info,
                    const struct local_command *local)
{
    return clients->shedding.is_active &&
           (info != NULL || (local != NULL && strcmp(local->group, "pubsub") == 0));
}

/* As in Redis, MONITOR omits administrative commands. They and unknown ones can hold passwords. */
static bool is_monitored(const struct kv_command_info *info, const struct local_command *local,
                         const struct kv_argument *arguments, u32 count)
{
    if (info != NULL)
        return info->command != KV_RAFT_USER && command_arity_fits(command_arity(info), count);
    return local != NULL && command_arity_fits(local->arity, count) &&
           access_right_of(&local->access, arguments + 1, count - 1) != KV_MAY_ADMIN;
}

static enum dispatched dispatch_one(struct clients *clients, struct connection *connection,
                                    const struct kv_argument *arguments, u32 count)
{
    if (connection->login.changes_users || connection->awaits_peers) {
        if (!may_take(clients, connection, TAKE_ALONE))
            return DISPATCH_WAIT;
        connection->awaits_peers = false;
        connection->login.changes_users = false;
        users_take(clients);
    }
    if (connection->selects) {
        if (!may_take(clients, connection, TAKE_ALONE))
            return DISPATCH_WAIT;
        connection->selects = false;
        mutex_lock(&connection->lock);
        connection->database = connection->next_database;
        bool was_executed = connection->was_executed;
        mutex_unlock(&connection->lock);
        login_end_transaction(clients, connection, was_executed);
    }
    if (connection->commands == 0 && is_http_request(arguments, count))
        port_close(clients, connection);
    if (connection->closed)
        return DISPATCH_END;
    const struct kv_command_info *info =
        connection->is_sentinel ? NULL : kv_command_find(arguments[0].data, arguments[0].size);
    const struct local_command *local =
        info != NULL ? NULL : find_local(clients, connection, &arguments[0]);
    if (connection->is_reserved && !admission_promote(clients, connection) &&
        !is_for_operators(local, arguments, count))
        return dispatch_over_limit(clients, connection);
    const char *name = info != NULL ? info->name : local != NULL ? local->name : NULL;
    int arity = info != NULL ? command_arity(info) : local != NULL ? local->arity : 0;
    if (clients->access.guarded || connection->user == NULL) {
        struct reply reply = {&clients->reply, connection->protocol};
        buffer_clear(&clients->reply);
        if (!command_is_allowed(clients, connection, info, local, arguments, count, &reply)) {
            if (dispatch_denied(clients, connection) == DISPATCH_WAIT)
                return DISPATCH_WAIT;
            command_log_denial(clients, connection, info, local, arguments, count);
            return DISPATCH_DONE;
        }
    }
    if (clients->options.admin_only && name != NULL &&
        (local == NULL || !command_has(local, LOCAL_ADMIN))) {
        buffer_clear(&clients->reply);
        reply_error(&(struct reply){&clients->reply, connection->protocol}, ADMIN_ONLY_ERROR);
        return dispatch_denied(clients, connection);
    }
    if (is_shed(clients, info, local))
        return dispatch_shed(clients, connection, info != NULL);
    enum dispatched result;
    /* A malformed command gets its own error, with or without a quorum. */
    bool may_be_due = local != NULL
                          ? command_arity_fits(local->arity, count)
                          : info != NULL && !connection->login.is_confirmed &&
                                kv_command_check_sizes(&clients->options.limits, info,
                                                       arguments + 1, count - 1, &clients->reply);
    if (may_be_due && login_is_due(clients, connection, local, arguments, count) &&
        !confirm_login(clients, connection, info, local, &result))
        return result;
    if (monitors_exist(&clients->monitors) && is_monitored(info, local, arguments, count))
        monitors_prepare(&clients->monitors, connection, arguments, count);
    if (command_is_queued(connection, &arguments[0]))
        return dispatch_queued(clients, connection, arguments, count);
    if (name != NULL && is_restricted(connection, local, arity, count))
        return dispatch_restricted(clients, connection, name);
    if (info != NULL)
        return dispatch_machine(clients, connection, info, arguments + 1, count - 1);
    if (local != NULL)
        return dispatch_local(clients, connection, local, arguments, count);
    return dispatch_unknown(clients, connection, arguments, count);
}

static enum dispatched dispatch_refused(struct clients *clients, struct connection *connection,
                                        const struct kv_argument *name, const char *error)
{
    buffer_clear(&clients->reply);
    reply_error(&(struct reply){&clients->reply, connection->protocol}, "%s", error);
    fail_watch(connection, kv_command_find(name->data, name->size));
    return dispatch_denied(clients, connection);
}

/* If `error` is not NULL, it is the reply, and the command does not run. */
static enum dispatched dispatch_or_refuse(struct clients *clients, struct connection *connection,
                                          const struct kv_argument *arguments, u32 count,
                                          const char *error)
{
    /* CLIENT REPLY SKIP itself sets it again for the command behind it. */
    bool quiet = connection->quiet_next;
    connection->quiet_this = quiet;
    connection->quiet_next = false;
    if (connection->tracked != NULL)
        tracking_begin_command(connection, &arguments[0]);
    enum dispatched done = connection->prerequisite == PREREQUISITE_FAILED ? DISPATCH_DONE
                           : error == NULL
                               ? dispatch_one(clients, connection, arguments, count)
                               : dispatch_refused(clients, connection, &arguments[0], error);
    connection->quiet_this = false;
    if (clients->monitors.line.size > 0)
        monitors_finish(&clients->monitors, &clients->push, done != DISPATCH_WAIT);
    if (done == DISPATCH_WAIT) {
        connection->quiet_next = quiet;
        return done;
    }
    connection->active_ns = clients->now_ns;
    if (connection->listing.stage != LISTING_NONE)
        key_listing_reset(&connection->listing);
    connection->queued_ns = 0;
    connection->prerequisite = PREREQUISITE_NONE;
    connection->commands++;
    clients->counters.commands++;
    return done;
}

enum dispatched dispatch_command(struct clients *clients, struct connection *connection,
                                 const struct kv_argument *arguments, u32 count)
{
    return dispatch_or_refuse(clients, connection, arguments, count, NULL);
}

enum dispatched dispatch_skipped(struct clients *clients, struct connection *connection,
                                 const struct resp_parser *parser)
{
    return dispatch_or_refuse(clients, connection, parser->arguments, 1, parser->error);
}
