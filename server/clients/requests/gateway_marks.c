/* gateway_marks.c - see gateway_marks.h. */
#include "server/clients/requests/gateway_marks.h"

#include <stdio.h>

#include "common/value.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/requests/submit.h"

/* ---- cookies ---- */

/* Appends a command of the words before the first NULL. */
static void append_command(struct buffer *to, const char *const words[static 5])
{
    size_t count = 0;
    while (words[count] != nullptr)
        count++;
    value_array(to, count);
    for (size_t i = 0; i < count; i++)
        value_string(to, words[i]);
}

#define APPEND_COMMAND(to, ...) append_command(to, (const char *const[5]){__VA_ARGS__})

/* A cookie whose value is one of the preamble's own commands. */
static void set_own_cookie(struct gateway_lane *lane, enum gateway_cookie kind, u32 number,
                           const char *command, const struct kv_argument *argument)
{
    const u8 name[] = {(u8)(number >> 24), (u8)(number >> 16), (u8)(number >> 8), (u8)number};
    struct buffer value = {0};
    if (command != nullptr) {
        value_array(&value, 2);
        value_string(&value, command);
        value_bytes(&value, argument->data, argument->size);
    }
    gateway_lane_set_cookie(lane, kind, name, sizeof(name), value.data, value.size);
    buffer_deinit(&value);
}

static void delete_own_cookie(struct gateway_lane *lane, enum gateway_cookie kind, u32 number)
{
    set_own_cookie(lane, kind, number, nullptr, nullptr);
}

static const struct kv_argument no_bytes = {(const u8 *)"", 0};

/* 0 for a new connection. */
static u32 summarize_settings(const struct connection *connection)
{
    const struct connection_modes *modes = &connection->modes;
    return (u32)connection->database << 8 | (u32)(connection->replies.protocol != 2) |
           (u32)modes->readonly << 1 | (u32)modes->quiet << 2 | (u32)modes->no_evict << 3 |
           (u32)modes->no_touch << 4;
}

/* Ordinary commands restore these, so a cookie gives nobody a right that the user lacks. */
static void write_settings(const struct connection *connection, struct buffer *to)
{
    const char *version = connection->replies.protocol == 2 ? "2" : "3";
    char database[4];
    (void)snprintf(database, sizeof(database), "%u", connection->database);
    if (connection->replies.name != nullptr)
        APPEND_COMMAND(to, "hello", version, "setname", connection->replies.name);
    else if (connection->replies.protocol != 2)
        APPEND_COMMAND(to, "hello", version);
    if (connection->library_name != nullptr)
        APPEND_COMMAND(to, "client", "setinfo", "lib-name", connection->library_name);
    if (connection->library_version != nullptr)
        APPEND_COMMAND(to, "client", "setinfo", "lib-ver", connection->library_version);
    if (connection->database != 0)
        APPEND_COMMAND(to, "select", database);
    if (connection->modes.readonly)
        APPEND_COMMAND(to, "readonly");
    if (connection->modes.no_evict)
        APPEND_COMMAND(to, "client", "no-evict", "on");
    if (connection->modes.no_touch)
        APPEND_COMMAND(to, "client", "no-touch", "on");
    if (connection->modes.quiet)
        APPEND_COMMAND(to, "client", "reply", "off");
}

static void update_settings(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    u32 settings = summarize_settings(connection);
    if (settings == lane->cookies.settings && !lane->cookies.has_new_names)
        return;
    lane->cookies.settings = settings;
    lane->cookies.has_new_names = false;
    struct buffer value = {0};
    write_settings(connection, &value);
    gateway_lane_set_cookie(lane, COOKIE_SETTINGS, nullptr, 0, value.data, value.size);
    buffer_deinit(&value);
}

/* No WATCH is in flight at a mark. Each adds one cookie, so many of them cost no more than one. */
static void update_watches(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    struct gateway_cookies *cookies = &lane->cookies;
    const struct watched *watched = &connection->replies.watched;
    if (watched->keys.size < cookies->watch_bytes ||
        watched->has_failed < cookies->has_failed_watch) {
        while (cookies->watch_count > 0)
            delete_own_cookie(lane, COOKIE_WATCH, --cookies->watch_count);
        cookies->watch_bytes = 0;
        cookies->has_failed_watch = false;
    }
    if (watched->keys.size > cookies->watch_bytes) {
        const struct kv_argument added = {watched->keys.data + cookies->watch_bytes,
                                          (u32)watched->keys.size - cookies->watch_bytes};
        set_own_cookie(lane, COOKIE_WATCH, cookies->watch_count++, LANE_WATCH, &added);
        cookies->watch_bytes += added.size;
    }
    if (watched->has_failed && !cookies->has_failed_watch)
        set_own_cookie(lane, COOKIE_WATCH, cookies->watch_count++, LANE_WATCH, &no_bytes);
    cookies->has_failed_watch = watched->has_failed;
}

/* A command that was refused might be accepted when the transaction is queued again. */
static void update_abort(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    bool aborts = connection->transaction != nullptr && connection->transaction->spoilt;
    if (aborts != lane->cookies.has_abort)
        set_own_cookie(lane, COOKIE_ABORT, 0, aborts ? LANE_ABORT : nullptr, &no_bytes);
    lane->cookies.has_abort = aborts;
}

void gateway_note_login(struct connection *connection, const struct kv_argument *user,
                        const struct kv_argument *password)
{
    struct buffer *value = &connection->replies.gateway->queued_login;
    buffer_clear(value);
    value_array(value, 3);
    value_string(value, "auth");
    value_bytes(value, user->data, user->size);
    value_bytes(value, password->data, password->size);
    if (connection->transaction == nullptr)
        gateway_end_transaction(connection, true);
}

/* A client that needed no password has a login too. If that is withdrawn, the client must not
 * continue as a stranger, who would get NOAUTH for a write that was executed. */
static void update_login(struct connection *connection)
{
    if (!connection->replies.gateway->cookies.has_login && connection->user != nullptr &&
        connection->login.is_confirmed)
        gateway_note_login(connection, &connection->user->name, &no_bytes);
}

void gateway_end_transaction(struct connection *connection, bool was_executed)
{
    struct gateway_lane *lane = connection->replies.gateway;
    struct buffer *value = &lane->queued_login;
    if (was_executed && value->size > 0) {
        gateway_lane_set_cookie(lane, COOKIE_LOGIN, nullptr, 0, value->data, value->size);
        lane->cookies.has_login = true;
    }
    buffer_deinit(value);
}

void gateway_note_stream_ids(struct connection *connection, const struct buffer *ids)
{
    struct gateway_lane *lane = connection->replies.gateway;
    set_own_cookie(lane, COOKIE_STREAM_IDS, 0, LANE_STREAM_IDS,
                   &(struct kv_argument){ids->data, (u32)ids->size});
    lane->cookies.has_stream_ids = true;
    connection_repeat_mark(connection);
}

/* ---- marks ---- */

/* Whether the commands since the last checkpoint are state that the next one depends on. */
static bool is_open(const struct connection *connection)
{
    return connection->transaction != nullptr || connection->modes.quiet_next ||
           tracking_awaits_command(connection);
}

static void mark(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    bool keeps = is_open(connection);
    if (!keeps) {
        update_login(connection);
        update_settings(connection);
        update_watches(connection);
    }
    update_abort(connection);
    if (lane->cookies.has_stream_ids) {
        delete_own_cookie(lane, COOKIE_STREAM_IDS, 0);
        buffer_deinit(&lane->stream_ids);
        lane->cookies.has_stream_ids = false;
    }
    lane->attach.waited_ms = 0;
    lane->step = GATEWAY_BETWEEN;
    connection_mark(connection, lane->current, keeps);
}

/* Call when the current command has its reply: until then it may submit further attempts. */
static void await_delivery_unless_kept(struct gateway_lane *lane)
{
    if (!lane->is_kept)
        lane->needs_delivery = lane->current;
}

bool gateway_settle(struct connection *connection)
{
    if (connection->replies.gateway->step != GATEWAY_UNMARKED || connection->blocked != nullptr ||
        connection_has_ended(connection) || replies_measure(&connection->replies).slots > 0)
        return false;
    await_delivery_unless_kept(connection->replies.gateway);
    mark(connection);
    return true;
}

bool gateway_may_parse(struct connection *connection)
{
    if (connection->replies.gateway->step != GATEWAY_UNMARKED || gateway_settle(connection))
        return true;
    /* Behind a deferred read, WAIT_ALL would be over at once, and the port would spin. */
    return replies_may_take(&connection->replies, TAKE_ALONE, 0).count > 0 &&
           gateway_settle(connection);
}

/* ---- commands ---- */

void gateway_begin_command(struct connection *connection, size_t end)
{
    struct gateway_lane *lane = connection->replies.gateway;
    ASSERT(lane->step == GATEWAY_BETWEEN);
    lane->current = lane->parsed + end;
    lane->is_kept = lane->has_error = false;
    lane->step =
        lane->current <= lane->attach.progress.delivered ? GATEWAY_REPLAYING : GATEWAY_RUNNING;
}

/* A denial may be due to a table of users that this server could not bring up to date. */
static enum end_reason why_replay_failed(const struct clients *clients,
                                         const struct connection *connection)
{
    bool is_in_doubt = connection->login.check.failed || clients->service.failure.failed ||
                       dispatch_refuses(clients, connection, nullptr);
    return is_in_doubt ? END_MOVED : END_NO_RESUME;
}

/* Each replayed command after the preamble had MARK_KEEP, and must leave that state again. If MULTI
 * is now refused, the queued commands would otherwise be executed one by one. */
static void end_replayed_command(const struct clients *clients, struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    bool was_kept = lane->current > lane->attach.start;
    if (was_kept ? !is_open(connection) : gateway_lane_is_resuming(lane) && lane->has_error)
        connection_end(connection, why_replay_failed(clients, connection));
    if (connection->transaction != nullptr && lane->cookies.has_abort)
        connection->transaction->spoilt = true;
}

void gateway_end_command(const struct clients *clients, struct connection *connection,
                         const struct kv_argument *name, bool is_done)
{
    struct gateway_lane *lane = connection->replies.gateway;
    bool is_replay = lane->current <= lane->attach.progress.delivered;
    lane->step = GATEWAY_BETWEEN;
    if (!is_done || connection_has_ended(connection))
        return;
    if (gateway_lane_is_resuming(lane) && lane->current >= lane->attach.start) {
        connection_end(connection, END_NO_RESUME); /* an empty command in place of LANE.RESUME */
        return;
    }
    if (is_replay) {
        end_replayed_command(clients, connection);
        return;
    }
    /* MULTI and each queued command get the same reply again. */
    bool is_queued = connection->transaction != nullptr && !lane->has_error;
    bool watches = name != nullptr && connection->transaction == nullptr &&
                   connection->input.has_watch && kv_word_is(name, "watch");
    if (connection->blocked == nullptr && !connection->is_suspended && !watches) {
        if (name != nullptr && !is_queued)
            await_delivery_unless_kept(lane);
        mark(connection);
        return;
    }
    lane->step = GATEWAY_UNMARKED;
    if (connection->blocked == nullptr) /* so that the port is told of the reply */
        replies_set_wait(&connection->replies, WAIT_ALL);
}

void gateway_end_preamble(struct connection *connection)
{
    struct gateway_lane *lane = connection->replies.gateway;
    lane->cookies.settings = summarize_settings(connection);
    lane->cookies.has_new_names = false;
    lane->cookies.watch_bytes = (u32)connection->replies.watched.keys.size;
    lane->cookies.has_failed_watch = connection->replies.watched.has_failed;
    lane->resume = RESUME_DONE;
    connection->input.takes_turns = true;
}
