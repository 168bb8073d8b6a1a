/* gateway_resume.c - see gateway_resume.h. */
#include "server/clients/commands/gateway_resume.h"

#include "common/value.h"
#include "server/clients/commands/commands.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/requests/checks.h"
#include "server/clients/requests/gateway_entries.h"
#include "server/clients/requests/gateway_feeds.h"
#include "server/clients/requests/gateway_marks.h"
#include "server/clients/requests/login.h"
#include "server/clients/requests/permissions.h"

static enum gateway_handling end(struct connection *connection, enum end_reason why)
{
    connection_end(connection, why);
    return HANDLING_DONE;
}

bool gateway_is_logged_setting(const struct local_command *command)
{
    return command->run == command_run_acl || command->run == command_run_config ||
           command->run == command_run_bgsave;
}

/* Whether the command can have an entry of its own. */
static bool may_be_logged(const struct kv_argument *name)
{
    const struct kv_command_info *info = kv_command_find(name->data, name->size);
    if (info != nullptr)
        return info->command != KV_WATCH;
    const struct local_command *local = command_table_find(name);
    return local != nullptr &&
           (local->run == command_run_exec || local->access.keys == PORT_KEYS_CHANNEL ||
            gateway_is_logged_setting(local));
}

/* ---- the end of the preamble ---- */

/* Takes the result of the opening entry. Returns false if that has failed. */
static bool take_executed_offset(struct gateway_lane *lane, const struct buffer *result)
{
    static const char forgotten[] = "-" KV_LANE_FORGOTTEN "\r\n";
    i64 offset = 0;
    if (result->size == strlen(forgotten) && memcmp(result->data, forgotten, result->size) == 0) {
        lane->is_unsure = true;
        lane->executed = lane->attach.resent_end;
        lane->position = 0; /* only an attachment's first entry creates a lane */
        return true;
    }
    if (result->data[0] != ':' || !kv_number_parse(result->data + 1, result->size - 3, &offset))
        return false;
    lane->executed = u64_min((u64)offset, lane->attach.resent_end);
    return true;
}

/* Submits the opening entry if input was resent, and then a barrier. The entry alone is none: a
 * server without a session takes its reply from the leader. Returns HANDLING_NONE after both. */
static enum gateway_handling catch_up(struct clients *clients, struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    struct suspension *suspension = connection->suspension;
    if (suspension_follows(connection, STEP_PREREQUISITE) && suspension->result.size > 0) {
        if (lane->resume == RESUME_FENCED)
            return suspension->result.data[0] != '-' ? HANDLING_NONE : end(connection, END_MOVED);
        if (!take_executed_offset(lane, &suspension->result))
            return end(connection, END_MOVED);
        lane->resume = RESUME_FENCED;
        buffer_clear(&suspension->result);
    }
    enum command_class class = lane->resume == RESUME_FENCED ? COMMAND_READ : COMMAND_WRITE;
    if (checks_has_turn(clients, connection, lane_of(class), REPLY_SHORT))
        suspension_submit(clients, connection, STEP_PREREQUISITE,
                          (struct submission){.class = class});
    return HANDLING_WAIT;
}

/* A client without a login has had no write executed that it does not know of: that write would
 * have waited until the gateway had the login's cookie. */
static enum gateway_handling resume(struct clients *clients, struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    struct login *login = &connection->login;
    if (!checks_may_take(clients, connection, TAKE_ALONE))
        return HANDLING_WAIT;
    if (dispatch_refuses(clients, connection, nullptr))
        return end(connection, END_MOVED);
    if (connection->user != nullptr && clients->options.logins.users != nullptr &&
        !login->is_confirmed) {
        if (!login_check_users(clients, connection))
            return HANDLING_WAIT;
        if (login->check.failed)
            return end(connection, END_MOVED);
        login->is_confirmed = true;
    }
    if (connection->user == nullptr && lane->cookies.has_login)
        return end(connection, END_NO_RESUME); /* the current table has refused it */
    enum gateway_handling handling =
        connection->user != nullptr ? catch_up(clients, connection) : HANDLING_NONE;
    if (handling != HANDLING_NONE)
        return handling;
    /* The missed messages of all lanes that resume in one round would have no limit. */
    if (connection_listens(connection) && account_is_exceeded(&clients->account))
        return end(connection, END_MOVED);
    lane->step = GATEWAY_BETWEEN;
    if (!gateway_resume_feeds(clients, connection))
        return end(connection, END_GAP);
    gateway_end_preamble(connection);
    return HANDLING_DONE;
}

/* ---- cookies ---- */

struct watch_check {
    struct clients *clients;
    const struct connection *connection;
};

static bool is_allowed(const struct watch_check *check, const struct kv_argument words[static 2])
{
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    return permission_check(check->clients, check->connection->user, info,
                            info != nullptr ? nullptr : command_table_find(&words[0]), words, 2)
               .answer == ACCESS_GRANTED;
}

static bool may_watch(void *context, u8 database, const struct kv_argument *key)
{
    const struct watch_check *check = context;
    u8 digits[VALUE_NUMBER_SIZE];
    const struct kv_argument watch[] = {{(const u8 *)"watch", 5}, *key};
    const struct kv_argument select[] = {{(const u8 *)"select", 6},
                                         {digits, value_format_number(database, digits)}};
    return is_allowed(check, watch) &&
           (database == check->connection->database || is_allowed(check, select));
}

/* A WATCH that cannot be restored makes the transaction abort. */
static enum gateway_handling restore_watch(struct clients *clients, struct connection *connection,
                                           const struct kv_argument *keys)
{
    if (!checks_may_take(clients, connection, TAKE_ALONE))
        return HANDLING_WAIT;
    struct watch_check check = {clients, connection};
    if (keys->size > 0 && connection->user != nullptr &&
        keys->size <= WATCHED_BYTES_MAX - connection->replies.watched.keys.size &&
        kv_watched_all(keys->data, keys->size, may_watch, &check))
        replies_add_watched(&connection->replies, keys->data, keys->size);
    else
        replies_fail_watch(&connection->replies);
    connection->input.has_watch = true;
    connection->replies.gateway->cookies.watch_count++;
    return HANDLING_DONE;
}

static enum gateway_handling handle_preamble(struct clients *clients, struct connection *connection,
                                             const struct kv_argument *arguments, u32 count)
{
    struct gateway_lane *lane = connection->replies.gateway;
    if (lane->current >= lane->attach.start)
        return lane->current == lane->attach.start && kv_word_is(&arguments[0], LANE_RESUME)
                   ? resume(clients, connection)
                   : end(connection, END_NO_RESUME);
    if (may_be_logged(&arguments[0]) || kv_word_is(&arguments[0], "multi"))
        return end(connection, END_NO_RESUME);
    if (count != 2)
        return HANDLING_NONE;
    if (kv_word_is(&arguments[0], LANE_WATCH))
        return restore_watch(clients, connection, &arguments[1]);
    if (kv_word_is(&arguments[0], LANE_ABORT)) {
        lane->cookies.has_abort = true;
    } else if (kv_word_is(&arguments[0], LANE_STREAM_IDS)) {
        buffer_clear(&lane->stream_ids);
        buffer_append(&lane->stream_ids, arguments[1].data, arguments[1].size);
        lane->cookies.has_stream_ids = true;
    } else {
        return HANDLING_NONE;
    }
    return HANDLING_DONE;
}

/* ---- resent commands ---- */

/* Never a close instead of the error: a library would then send the command again. */
static void recall_reply(struct clients *clients, struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    struct buffer kept = {0};
    lane->is_kept = !lane->is_unsure && gateway_find_reply(clients, connection, &kept);
    if (lane->is_kept)
        reply_convert(&clients->reply, connection->replies.protocol, kept.data, kept.size);
    else
        value_error(&clients->reply, "%s",
                    lane->is_unsure ? failure_words(COMMAND_UNKNOWN_OUTCOME) : KV_LANE_EXECUTED);
    buffer_deinit(&kept);
}

/* A queued SELECT or AUTH lasts if the transaction was executed. */
static void end_recalled_transaction(struct clients *clients, struct connection *connection)
{
    const struct gateway_lane *lane = connection->replies.gateway;
    const u8 *reply = clients->reply.data;
    bool was_executed = lane->is_kept ? reply[0] == '*' && reply[1] != '-' : !lane->is_unsure;
    if (was_executed)
        connection->database = connection->transaction->database;
    login_end_transaction(clients, connection, was_executed);
    command_drop_transaction(&(struct call){.clients = clients, .connection = connection});
}

/* Only logged commands and executed transactions precede the last executed offset. */
static enum gateway_handling recall(struct clients *clients, struct connection *connection,
                                    const struct kv_argument *name)
{
    struct gateway_lane *lane = connection->replies.gateway;
    bool is_queued = command_is_queued(connection, name);
    bool begins = connection->transaction == nullptr && kv_word_is(name, "multi");
    bool changes_state = kv_word_is(name, "select") || kv_word_is(name, "auth");
    if (is_queued || begins ? lane->is_unsure || changes_state : !may_be_logged(name))
        return HANDLING_NONE;
    if (!checks_may_take(clients, connection, TAKE_LOCAL))
        return HANDLING_WAIT;
    buffer_clear(&clients->reply);
    struct call call = {.clients = clients,
                        .connection = connection,
                        .reply = {&clients->reply, connection->replies.protocol}};
    if (begins)
        command_run_multi(&call);
    else if (is_queued)
        reply_simple(&call.reply, "QUEUED");
    else
        recall_reply(clients, connection);
    if (!begins && !is_queued && connection->transaction != nullptr)
        end_recalled_transaction(clients, connection);
    dispatch_reply(clients, connection, (struct command_outcome){0});
    if (lane->is_kept && connection->tracked != nullptr) /* its keys may have changed since */
        tracking_invalidate_all(connection);
    return HANDLING_DONE;
}

enum gateway_handling gateway_handle(struct clients *clients, struct connection *connection,
                                     const struct kv_argument *arguments, u32 count)
{
    const struct gateway_lane *lane = connection->replies.gateway;
    /* A gateway that stops refuses the rest of a pipeline, as a server does. */
    if (connection->replies.phase == PHASE_REFUSING)
        return connection->replies.ending == END_UNBLOCKED ? HANDLING_NONE
                                                           : end(connection, END_MOVED);
    if (gateway_lane_is_resuming(lane))
        return handle_preamble(clients, connection, arguments, count);
    return lane->current <= lane->executed ? recall(clients, connection, &arguments[0])
                                           : HANDLING_NONE;
}
