/* run_command.c - looks a parsed command up, checks it, and passes it to its handler or the server.
 */
#include "common/clock.h"
#include "server/clients/commands/argument_limit.h"
#include "server/clients/commands/exec_submission.h"
#include "server/clients/commands/gateway_resume.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/port/admission.h"
#include "server/clients/port/gateway.h"
#include "server/clients/requests/blocked.h"
#include "server/clients/requests/blocking.h"
#include "server/clients/requests/checks.h"
#include "server/clients/requests/gateway_entries.h"
#include "server/clients/requests/key_listing.h"
#include "server/clients/requests/login.h"
#include "server/clients/requests/publishing.h"
#include "server/clients/requests/revocation.h"
#include "server/kv/types/kv_group_arguments.h"
#include "server/kv/types/kv_sort_arguments.h"

static void answer(struct clients *clients, struct connection *connection)
{
    dispatch_reply(clients, connection, (struct command_outcome){0});
}

static enum dispatched end(struct connection *connection, enum end_reason why)
{
    connection_end(connection, why);
    return DISPATCH_DONE;
}

/* If the rejected command is a WATCH, the next EXEC aborts: it may already be in the pipeline. */
static void fail_watch(struct connection *connection, const struct kv_command_info *rejected)
{
    if (rejected != NULL && rejected->command == KV_WATCH)
        replies_fail_watch(&connection->replies);
}

static enum dispatched dispatch_listing(struct clients *clients, struct connection *connection,
                                        const struct kv_argument *pattern)
{
    if (!checks_may_take(clients, connection, TAKE_ALONE))
        return DISPATCH_WAIT;
    connection->last_command = "keys";
    struct command_outcome outcome = {0};
    if (!key_listing_advance(clients, connection, pattern, &outcome))
        return DISPATCH_WAIT;
    command_times_note(&clients->times, KV_KEYS, clients->now_ns - connection->active_ns,
                       clients->reply.data[0] == '-');
    dispatch_reply(clients, connection, outcome);
    return DISPATCH_DONE;
}

static enum dispatched dispatch_machine(struct clients *clients, struct connection *connection,
                                        const struct kv_command_info *info,
                                        const struct kv_argument *arguments, u32 count)
{
    buffer_clear(&clients->reply);
    const struct kv_call described = kv_call_of(info, arguments, count);
    bool good = kv_command_check(&clients->options.limits, info, arguments, count, &clients->reply);
    good = good && dispatch_check_level(clients, info->name, described.level, &clients->reply);
    enum command_failure why = COMMAND_STOPPING;
    bool is_refused = good && dispatch_refuses(clients, connection, &why);
    good = good && !is_refused;
    if (good && info->command == KV_RAFT_USER)
        good = users_check_rules(clients, arguments, count, &clients->reply);
    if (good && info->command == KV_KEYS && key_listing_is_needed(clients, connection))
        return dispatch_listing(clients, connection, &arguments[0]);
    const struct kv_command_info *executed = kv_sort_as_read(info, arguments, count);
    struct blocking_form form;
    bool blocks = good && blocking_form_parse(info, arguments, count, &form);
    if (blocks && connection->replies.link == LINK_RESET) /* nothing is popped for it */
        return end(connection, END_CLIENT_LEFT);
    struct submission submission = {
        .class = kv_command_is_logged(executed, arguments, count) ? COMMAND_WRITE : COMMAND_READ,
        .then = info->command == KV_WATCH ? &remember_watched : NULL,
        .reply_kind = good ? reply_kind_of(&described) : REPLY_SHORT,
        .number = (u16)info->command};
    if (good ? !checks_may_submit(clients, connection, blocks, &submission)
             : !checks_may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    connection->last_command = info->name;
    is_refused |= good && replies_refuse_pipeline(&connection->replies, &why);
    if (!good || is_refused) {
        command_times_note_rejected(&clients->times, (u16)info->command);
        if (count != 0) /* as in Redis, a WATCH without keys changes nothing */
            fail_watch(connection, info);
        dispatch_reply(clients, connection,
                       is_refused ? slot_reply_of_failure(&clients->reply, why).outcome
                                  : (struct command_outcome){0});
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
    if (info->command == KV_WATCH) {
        connection->input.has_watch = true;
        watched_keys_add(&clients->feeds.watched_keys, connection->id, connection->database,
                         arguments, count);
    }
    struct prepared prepared;
    dispatch_prepare(clients, connection, connection->database, executed, arguments, count,
                     &prepared);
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
    bool is_logged = publishing_is_logged(clients, connection) &&
                     (command->run == command_run_publish || command->run == command_run_spublish);
    enum connection_take take = is_logged ? TAKE_WRITE : take_of(command, arguments, count);
    if (command->run == command_run_exec ? !exec_may_submit(clients, connection)
                                         : !checks_may_take(clients, connection, take))
        return DISPATCH_WAIT;
    if (is_logged && !dispatch_refuses(clients, connection, NULL) &&
        !checks_has_turn(clients, connection, LANE_LOG, REPLY_SHORT))
        return DISPATCH_WAIT;
    if (connection_is_lane(connection) && gateway_is_logged_setting(command) &&
        !gateway_may_log(connection))
        return DISPATCH_WAIT;
    /* Administrative commands bypass flow control. */
    if (command->run == command_run_memory && !dispatch_refuses(clients, connection, NULL) &&
        !checks_has_turn(clients, connection, LANE_READS, REPLY_DATA))
        return DISPATCH_WAIT;
    connection->last_command = command->name;
    if (command->access.keys == PORT_KEYS_CHANNEL) {
        connection->delivery.has_published = true;
        if (!is_logged && connection->replies.effect != EFFECT_DONE)
            replies_set_effect(&connection->replies, EFFECT_DONE);
    }
    buffer_clear(&clients->reply);
    struct call call = {
        .clients = clients,
        .connection = connection,
        .arguments = arguments,
        .count = count,
        .reply = {&clients->reply, connection->replies.protocol},
        .number = command_table_number(command),
    };
    u64 began_ns = command_has(command, LOCAL_INSTANT) ? 0 : clock_monotonic_ns();
    if (!command_arity_fits(command->arity, count))
        command_refuse_arity(&call, command->name);
    else if (argument_limit_check(&call))
        command->run(&call);
    port_close_killed(clients);
    if (connection_is_closed(connection))
        return DISPATCH_DONE;
    if (suspension_is_in_flight(connection))
        return DISPATCH_WAIT;
    if (!call.submitted) {
        call_note(&call, began_ns);
        dispatch_reply(clients, connection, call.outcome);
    }
    return DISPATCH_DONE;
}

static enum dispatched dispatch_unknown(struct clients *clients, struct connection *connection,
                                        const struct kv_argument *arguments, u32 count)
{
    if (!checks_may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    buffer_clear(&clients->reply);
    struct reply reply = {&clients->reply, connection->replies.protocol};
    command_write_unknown(arguments, count, &reply);
    answer(clients, connection);
    return DISPATCH_DONE;
}

static enum dispatched dispatch_queued(struct clients *clients, struct connection *connection,
                                       const struct kv_argument *arguments, u32 count)
{
    if (!checks_may_take(clients, connection, TAKE_LOCAL))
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
    if (!checks_may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    buffer_clear(&clients->reply);
    struct reply reply = {&clients->reply, connection->replies.protocol};
    reply_error(&reply,
                "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
                "RESET are allowed in this context",
                name);
    answer(clients, connection);
    return DISPATCH_DONE;
}

/* clients->reply says why. */
static enum dispatched dispatch_denied(struct clients *clients, struct connection *connection,
                                       struct command_outcome outcome)
{
    if (!checks_may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    if (connection->transaction != NULL)
        connection->transaction->spoilt = true;
    dispatch_reply(clients, connection, outcome);
    return DISPATCH_DONE;
}

/* Pub/sub gets no error, as in dispatch_shed. */
static bool closes_unconfirmed(struct clients *clients, struct connection *connection,
                               const struct local_command *local)
{
    return clients->tunables.sheds_clients && !clients->access.guarded && local != NULL &&
           strcmp(local->group, "pubsub") == 0 && login_has_caught_up(clients) &&
           steering_verdict(clients, connection, AT_PUBSUB).action == ACTION_CLOSE;
}

/* Returns true if the command may run now; otherwise `*result` is what has become of it. */
static bool confirm_login(struct clients *clients, struct connection *connection,
                          const struct kv_command_info *info, const struct local_command *local,
                          const struct kv_argument *arguments, u32 count, enum dispatched *result)
{
    struct login *login = &connection->login;
    enum command_failure why = COMMAND_STOPPING;
    *result = DISPATCH_WAIT;
    if (!checks_may_take(clients, connection, TAKE_ALONE))
        return false;
    connection->last_command = info != NULL ? info->name : local->name;
    if (!dispatch_refuses(clients, connection, &why)) {
        if (!login_check_users(clients, connection))
            return false;
        login->is_unavailable = login->check.failed && !login->is_confirmed;
        login->is_confirmed |= !login->check.failed;
        /* A subscriber receives nothing before login_has_caught_up. */
        if (!login->check.failed ||
            (!clients->access.guarded && command_has(local, LOCAL_SUBSCRIBED) &&
             !login_has_caught_up(clients)))
            return true;
        why = login->check.why;
    }
    if (login_is_waived(clients, connection, local, arguments, count))
        return true;
    if (closes_unconfirmed(clients, connection, local)) {
        *result = end(connection, END_SHED);
        return false;
    }
    fail_watch(connection, info);
    *result =
        dispatch_denied(clients, connection, slot_reply_of_failure(&clients->reply, why).outcome);
    if (*result != DISPATCH_WAIT && local != NULL && local->run == command_run_exec)
        command_drop_transaction(&(struct call){.clients = clients, .connection = connection});
    return false;
}

/* Whether the command must wait while the table of users is brought up to date. A server that is
 * cut off does not try. */
static bool awaits_users(struct clients *clients, struct connection *connection)
{
    if (clients->options.logins.users == NULL || service_is_cut_off(&clients->service) ||
        connection->login.checked_at == connection->input.received ||
        dispatch_refuses(clients, connection, NULL))
        return false;
    return !checks_may_take(clients, connection, TAKE_ALONE) ||
           !login_check_users(clients, connection);
}

/* As confirm_login, for the user's permissions. */
static bool is_permitted(struct clients *clients, struct connection *connection,
                         const struct kv_command_info *info, const struct local_command *local,
                         const struct kv_argument *arguments, u32 count, enum dispatched *result)
{
    struct reply reply = {&clients->reply, connection->replies.protocol};
    const struct kv_user *user = connection->user;
    buffer_clear(&clients->reply);
    *result = DISPATCH_WAIT;
    if ((!clients->access.guarded && user != NULL) ||
        command_is_allowed(clients, connection, info, local, arguments, count, &reply))
        return local == NULL || !login_doubts_users(clients, local, arguments, count) ||
               !awaits_users(clients, connection);
    if (user != NULL && user != access_guest(&clients->access) && awaits_users(clients, connection))
        return false;
    *result = dispatch_denied(clients, connection, (struct command_outcome){0});
    if (*result != DISPATCH_WAIT)
        command_log_denial(clients, connection, info, local, arguments, count);
    return false;
}

/* A server that is far behind can take longer to check its users than a client waits. That client
 * has resent the command elsewhere (thaw.c). */
static bool has_moved_on(const struct clients *clients, struct connection *connection)
{
    return suspension_checks_users(connection) && connection->input.takes_turns &&
           clients->configuration.count > 1 &&
           clients->now_ns > connection->suspension->began_ns + clients->tunables.leader_wait_ns &&
           connection_has_left(connection);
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

/* Handles a first command that begins another protocol. Returns whether it was one. */
static bool dispatch_opening(struct clients *clients, struct connection *connection,
                             const struct kv_argument *arguments, u32 count)
{
    if (is_http_request(arguments, count))
        port_close(clients, connection, END_KILLED);
    else if (kv_word_is(&arguments[0], "raft.gateway") && !connection_is_lane(connection))
        gateway_greet(clients, connection, arguments, count);
    else
        return false;
    return true;
}

/* The port's command of that name, if this connection has it. */
static const struct local_command *find_local(const struct connection *connection,
                                              const struct kv_argument *name)
{
    const struct local_command *local = command_table_find(name);
    return !connection->is_sentinel || command_has(local, LOCAL_SENTINEL) ? local : NULL;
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
    if (!checks_may_take(clients, connection, TAKE_LOCAL))
        return DISPATCH_WAIT;
    dispatch_row_ends(clients);
    admission_refuse(clients, connection);
    return DISPATCH_DONE;
}

/* For a data or pub/sub command, or EXEC, while the server sheds its clients. */
static enum dispatched dispatch_shed(struct clients *clients, struct connection *connection,
                                     const struct kv_command_info *info,
                                     const struct local_command *local)
{
    bool is_exec = local != NULL && local->run == command_run_exec;
    if (!checks_may_take(clients, connection, is_exec ? TAKE_ALONE : TAKE_LOCAL))
        return DISPATCH_WAIT;
    struct port_verdict verdict =
        steering_verdict(clients, connection, info != NULL || is_exec ? AT_COMMAND : AT_PUBSUB);
    if (verdict.action == ACTION_REFUSE) {
        fail_watch(connection, info);
        if (connection->transaction != NULL)
            connection->transaction->spoilt = true;
        dispatch_reply(
            clients, connection,
            slot_reply_of_failure(&clients->reply, clients->service.failure.why).outcome);
    }
    if (is_exec)
        command_drop_transaction(&(struct call){.clients = clients, .connection = connection});
    return end(connection, verdict.why);
}

static bool is_data_command(const struct kv_command_info *info, const struct local_command *local)
{
    return info != NULL || (local != NULL && (local->access.keys == PORT_KEYS_CHANNEL ||
                                              local->run == command_run_multi));
}

/* connection_hold_input ends the wait. */
static enum dispatched dispatch_held(struct clients *clients, struct connection *connection)
{
    dispatch_row_ends(clients);
    replies_set_wait(&connection->replies, WAIT_BLOCKED);
    return DISPATCH_WAIT;
}

/* A transaction is refused at its EXEC, so that the close cannot fall between its commands. */
static bool is_shed(const struct clients *clients, const struct connection *connection,
                    const struct kv_command_info *info, const struct local_command *local)
{
    if (!clients->service.sheds)
        return false;
    if (connection->transaction != NULL && local != NULL && local->run == command_run_exec)
        return true;
    return (connection->transaction == NULL || !connection->login.is_confirmed) &&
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
    if (connection->commands == 0 && dispatch_opening(clients, connection, arguments, count))
        return DISPATCH_DONE;
    const struct kv_command_info *info =
        connection->is_sentinel ? NULL : kv_command_find(arguments[0].data, arguments[0].size);
    const struct local_command *local = info != NULL ? NULL : find_local(connection, &arguments[0]);
    if (connection->is_reserved && !admission_promote(clients, connection) &&
        !is_for_operators(local, arguments, count))
        return dispatch_over_limit(clients, connection);
    const char *name = info != NULL ? info->name : local != NULL ? local->name : NULL;
    int arity = info != NULL ? command_arity(info) : local != NULL ? local->arity : 0;
    enum dispatched result = DISPATCH_WAIT;
    if (!is_permitted(clients, connection, info, local, arguments, count, &result))
        return result;
    if (clients->options.admin_only && name != NULL &&
        (local == NULL || !command_has(local, LOCAL_ADMIN))) {
        buffer_clear(&clients->reply);
        reply_error(&(struct reply){&clients->reply, connection->replies.protocol},
                    ADMIN_ONLY_ERROR);
        return dispatch_denied(clients, connection, (struct command_outcome){0});
    }
    if (is_data_command(info, local)) {
        connection->input.uses_data = true;
        if (connection->replies.phase == PHASE_HELD && !connection_is_in_transaction(connection))
            return dispatch_held(clients, connection);
    }
    if (is_shed(clients, connection, info, local))
        return dispatch_shed(clients, connection, info, local);
    /* A malformed command gets its own error, with or without a quorum. */
    bool may_be_due =
        local != NULL ? command_arity_fits(local->arity, count)
                      : info != NULL &&
                            (!connection->login.is_confirmed || revocation_doubts_users(clients)) &&
                            kv_command_check_sizes(&clients->options.limits, info, arguments + 1,
                                                   count - 1, &clients->reply);
    if (may_be_due && login_is_due(clients, connection, local, arguments, count) &&
        !confirm_login(clients, connection, info, local, arguments, count, &result))
        return result;
    if (has_moved_on(clients, connection))
        return end(connection, END_CLIENT_LEFT);
    if (monitors_exist(&clients->feeds.monitors) && is_monitored(info, local, arguments, count))
        monitors_prepare(&clients->feeds.monitors, connection, arguments, count);
    if (info != NULL && command_may_lengthen_string(info->command))
        connection->input.string_bytes_max = STRING_BYTES_UNKNOWN;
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
    reply_error(&(struct reply){&clients->reply, connection->replies.protocol}, "%s", error);
    fail_watch(connection, kv_command_find(name->data, name->size));
    return dispatch_denied(clients, connection, (struct command_outcome){0});
}

/* CLIENT REPLY still runs, because the client counts on it to know which commands get a reply. */
static enum dispatched dispatch_before_close(struct clients *clients, struct connection *connection,
                                             const struct kv_argument *arguments, u32 count)
{
    const struct local_command *local = find_local(connection, &arguments[0]);
    if (local != NULL && local->run == command_run_client && count == 3 &&
        kv_word_is(&arguments[1], "reply"))
        return dispatch_local(clients, connection, local, arguments, count);
    return dispatch_refused(clients, connection, &arguments[0],
                            connection->replies.ending == END_UNBLOCKED ? BLOCKED_STOPPING_ERROR
                                                                        : INTERRUPTED_ERROR);
}

static enum dispatched dispatch_any(struct clients *clients, struct connection *connection,
                                    const struct kv_argument *arguments, u32 count,
                                    const char *error)
{
    enum gateway_handling handling = connection_is_lane(connection)
                                         ? gateway_handle(clients, connection, arguments, count)
                                         : HANDLING_NONE;
    if (handling != HANDLING_NONE)
        return handling == HANDLING_DONE ? DISPATCH_DONE : DISPATCH_WAIT;
    if (connection->replies.phase == PHASE_REFUSING)
        return dispatch_before_close(clients, connection, arguments, count);
    return error == NULL ? dispatch_one(clients, connection, arguments, count)
                         : dispatch_refused(clients, connection, &arguments[0], error);
}

static void end_command(struct clients *clients, struct connection *connection)
{
    connection_end_suspension(connection);
    connection->active_ns = clients->now_ns;
    connection->turn.queued_ns = 0;
    connection->commands++;
    clients->counters.commands++;
}

enum dispatched dispatch_command(struct clients *clients, struct connection *connection,
                                 const struct kv_argument *arguments, u32 count, const char *error)
{
    struct connection_modes *modes = &connection->modes;
    if (connection->is_suspended) {
        if (!checks_may_take(clients, connection, TAKE_ALONE))
            return DISPATCH_WAIT;
        connection->is_suspended = false;
        users_take(clients);
    }
    if (connection->replies.link == LINK_RESET && !input_may_finish(clients, connection))
        connection_end(connection, END_CLIENT_LEFT);
    if (connection_has_ended(connection))
        return DISPATCH_DONE;
    bool is_guarded = connection->transaction != NULL &&
                      (connection->input.has_watch || connection->transaction->spans_pipelines);
    /* CLIENT REPLY SKIP itself sets it again for the next command. */
    bool is_quiet = modes->quiet_this = modes->quiet_next;
    modes->quiet_next = false;
    if (connection->tracked != NULL)
        tracking_begin_command(connection, &arguments[0]);
    enum dispatched done = dispatch_any(clients, connection, arguments, count, error);
    modes->quiet_this = false;
    if (is_guarded && connection->transaction == NULL) {
        dispatch_row_ends(clients);
        replies_guard_newest(&connection->replies);
    }
    if (clients->feeds.monitors.line.size > 0)
        monitors_finish(&clients->feeds.monitors, &clients->feeds.push, done != DISPATCH_WAIT);
    if (done != DISPATCH_WAIT) {
        end_command(clients, connection);
        return done;
    }
    modes->quiet_next = is_quiet;
    if (suspension_is_in_flight(connection))
        (void)checks_may_take(clients, connection, TAKE_ALONE); /* begins the wait for that step */
    return DISPATCH_WAIT;
}
