/* client_commands.c - CLIENT: connections, their names, and what they do. */
#include <stdio.h>
#include <stdlib.h>

#include "common/memory.h"
#include "server/clients/commands/client_ids.h"
#include "server/clients/commands/fan_out.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/requests/blocked.h"

enum { NAME_MAX_BYTES = 4096 };

/* ---- names ---- */

/* A copy of the argument, or NULL when it is empty. */
static char *copy_argument(const struct kv_argument *argument)
{
    if (argument->size == 0)
        return NULL;
    char *text = memory_alloc(argument->size + 1U);
    memcpy(text, argument->data, argument->size);
    text[argument->size] = '\0';
    return text;
}

/* Names stand in lines of CLIENT LIST, so blanks and control characters are refused. */
static bool is_printable(const struct kv_argument *argument)
{
    for (u32 i = 0; i < argument->size; i++)
        if (argument->data[i] < '!' || argument->data[i] > '~')
            return false;
    return argument->size <= NAME_MAX_BYTES;
}

void client_note_labels(struct connection *connection)
{
    const char *labels[] = {connection->replies.name, connection->library_name,
                            connection->library_version};
    if (connection_is_lane(connection))
        connection->replies.gateway->cookies.has_new_names = true;
    connection->holdings.labels = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(labels); i++)
        connection->holdings.labels += labels[i] != NULL ? (u32)strlen(labels[i]) + 1 : 0;
}

bool connection_set_name(struct call *call, const struct kv_argument *name)
{
    if (!is_printable(name)) {
        reply_error(&call->reply,
                    "ERR Client names cannot contain spaces, newlines or special characters.");
        return false;
    }
    replies_set_name(&call->connection->replies, copy_argument(name));
    client_note_labels(call->connection);
    return true;
}

static void set_info(struct call *call)
{
    char attribute[32];
    const struct kv_argument *value = &call->arguments[3];
    char **to = NULL;
    (void)argument_text(&call->arguments[2], attribute, sizeof(attribute));
    if (kv_word_is(&call->arguments[2], "lib-name"))
        to = &call->connection->library_name;
    else if (kv_word_is(&call->arguments[2], "lib-ver"))
        to = &call->connection->library_version;
    if (to == NULL) {
        reply_error(&call->reply, "ERR Unrecognized option '%s'", attribute);
    } else if (!is_printable(value)) {
        reply_error(&call->reply, "ERR %s cannot contain spaces, newlines or special characters.",
                    attribute);
    } else {
        memory_free(*to);
        *to = copy_argument(value);
        client_note_labels(call->connection);
        reply_simple(&call->reply, "OK");
    }
}

/* ---- LIST, INFO, KILL ---- */

static const char *text_or_empty(const char *text)
{
    return text == NULL ? "" : text;
}

void client_write_line(struct clients *clients, struct connection *connection, struct buffer *to)
{
    char address[SOCKET_NAME_SIZE];
    char local[SOCKET_NAME_SIZE];
    connection_address(connection, true, address, sizeof(address));
    connection_address(connection, false, local, sizeof(local));
    u64 age_s = (clients->now_ns - connection->created_ns) / NS_PER_S;
    u64 idle_s = (clients->now_ns - connection->active_ns) / NS_PER_S;
    size_t input = connection_unparsed(connection);
    int queued = connection->transaction == NULL ? -1 : (int)connection->transaction->count;
    const struct replies_measures measures = replies_measure(&connection->replies);
    u64 output = measures.output_bytes;
    const struct tracked_client *tracked = connection->tracked;
    char flags[9] = "";
    (void)snprintf(flags, sizeof(flags), "%s%s%s%s%s%s%s%s", connection->is_monitor ? "O" : "",
                   connection_listens(connection) ? "P" : "",
                   blocked_is_waiting(connection) ? "b" : "", tracked != NULL ? "t" : "",
                   tracked != NULL && tracked->is_target_lost ? "R" : "",
                   tracking_is_broadcast(connection) ? "B" : "",
                   connection->modes.readonly ? "r" : "", connection->modes.no_evict ? "e" : "");
    buffer_append_format(
        to,
        "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%s db=%u sub=%u psub=%u "
        "ssub=%u multi=%d qbuf=%zu qbuf-free=%zu argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=%llu "
        "omem=%llu tot-mem=%llu events=%s cmd=%s user=%.*s redir=%lld resp=%u lib-name=%s "
        "lib-ver=%s",
        (unsigned long long)connection->id, address, local, connection_socket(connection),
        text_or_empty(connection->replies.name), (unsigned long long)age_s,
        (unsigned long long)idle_s, flags[0] != '\0' ? flags : "N", connection->database,
        connection->listens.count[TOPIC_CHANNEL], connection->listens.count[TOPIC_PATTERN],
        connection->listens.count[TOPIC_SHARD], queued, input,
        connection->input.bytes.capacity - connection->input.bytes.size,
        (unsigned long long)measures.slots, (unsigned long long)output,
        (unsigned long long)measures.memory, output > 0 ? "rw" : "r",
        connection->last_command == NULL ? "NULL" : connection->last_command,
        connection->user == NULL ? 6 : (int)connection->user->name.size,
        connection->user == NULL ? "(none)" : (const char *)connection->user->name.data,
        (long long)client_redirection(connection), connection->replies.protocol,
        text_or_empty(connection->library_name), text_or_empty(connection->library_version));
    buffer_append_string(to, "\n");
}

static void info(struct call *call)
{
    struct buffer text;
    buffer_init(&text);
    client_write_line(call->clients, call->connection, &text);
    reply_text(&call->reply, text.data, text.size);
    buffer_deinit(&text);
}

/* Types of clients as Redis knows them. */
enum client_type {
    CLIENT_ANY,
    CLIENT_NORMAL,
    CLIENT_PUBSUB,
    CLIENT_REPLICA /* none of ours is */
};

static bool has_type(const struct connection *connection, enum client_type type)
{
    return type == CLIENT_ANY ||
           type == (connection_listens(connection) ? CLIENT_PUBSUB : CLIENT_NORMAL);
}

/* Returns false, and answers, when there is no such type. */
static bool read_type(struct call *call, const struct kv_argument *type, enum client_type *found)
{
    static const struct {
        const char *word;
        enum client_type type;
    } types[] = {{"normal", CLIENT_NORMAL},
                 {"pubsub", CLIENT_PUBSUB},
                 {"master", CLIENT_REPLICA},
                 {"slave", CLIENT_REPLICA},
                 {"replica", CLIENT_REPLICA}};
    bool known = false;
    for (size_t i = 0; i < ARRAY_LENGTH(types) && !known; i++) {
        known = kv_word_is(type, types[i].word);
        *found = types[i].type;
    }
    if (!known) {
        char word[64];
        (void)argument_text(type, word, sizeof(word));
        reply_error(&call->reply, "ERR Unknown client type '%s'", word);
    }
    return known;
}

static int compare_ids(const void *one, const void *other)
{
    u64 left = *(const u64 *)one;
    u64 right = *(const u64 *)other;
    return (left > right) - (left < right);
}

/* `ids` is sorted; NULL lists every client of the type. */
static void put_list(struct call *call, enum client_type type, const u64 *ids, u32 count)
{
    struct buffer text;
    buffer_init(&text);
    for (struct connection *at = call->clients->connections; at != NULL; at = at->next) {
        bool listed =
            ids == NULL || bsearch(&at->id, ids, count, sizeof(*ids), compare_ids) != NULL;
        if (listed && has_type(at, type))
            client_write_line(call->clients, at, &text);
    }
    fan_out_finish(call, count == 1 ? client_id_server(ids[0]) : SERVER_NONE,
                   (struct fan_out_result){.form = FAN_OUT_TEXT, .text = text});
}

static void list_by_ids(struct call *call)
{
    u32 count = call->count - 3;
    u64 *ids = memory_alloc_zero(count, sizeof(*ids));
    for (u32 i = 0; i < count; i++) {
        if (!argument_number(&call->arguments[3 + i], &ids[i])) {
            reply_error(&call->reply, "ERR Invalid client ID");
            memory_free(ids);
            return;
        }
    }
    qsort(ids, count, sizeof(*ids), compare_ids);
    put_list(call, CLIENT_ANY, ids, count);
    memory_free(ids);
}

/* CLIENT LIST [TYPE type] | [ID id...]. */
static void list(struct call *call)
{
    enum client_type type = CLIENT_ANY;
    if (call->count > 3 && kv_word_is(&call->arguments[2], "id")) {
        list_by_ids(call);
    } else if (call->count == 2) {
        put_list(call, type, NULL, 0);
    } else if (call->count != 4 || !kv_word_is(&call->arguments[2], "type")) {
        reply_error(&call->reply, "ERR syntax error");
    } else if (read_type(call, &call->arguments[3], &type)) {
        put_list(call, type, NULL, 0);
    }
}

/* Whom CLIENT KILL means: who is all of this. */
struct kill_filter {
    u64 id;                            /* 0: whoever */
    const struct kv_argument *address; /* NULL: wherever; also the next */
    const struct kv_argument *local_address;
    const struct kv_user *user; /* the same */
    enum client_type type;
    i64 age_s_min; /* 0: any age */
    bool spares_itself;
};

static bool is_to_kill(const struct call *call, const struct connection *connection,
                       const struct kill_filter *filter)
{
    char address[SOCKET_NAME_SIZE];
    if (!has_type(connection, filter->type) || (filter->id != 0 && filter->id != connection->id) ||
        (filter->user != NULL && filter->user != connection->user) ||
        (i64)((call->clients->now_ns - connection->created_ns) / NS_PER_S) < filter->age_s_min ||
        (filter->spares_itself && connection == call->connection))
        return false;
    if (filter->address != NULL) {
        connection_address(connection, true, address, sizeof(address));
        if (!kv_word_is(filter->address, address))
            return false;
    }
    if (filter->local_address != NULL) {
        connection_address(connection, false, address, sizeof(address));
        return kv_word_is(filter->local_address, address);
    }
    return true;
}

static void kill_all(struct call *call, const struct kill_filter *filter, enum fan_out_form form)
{
    u64 killed = 0;
    struct connection *next;
    for (struct connection *at = call->clients->connections; at != NULL; at = next) {
        next = at->next;
        if (at->replies.ending == END_KILLED || !is_to_kill(call, at, filter))
            continue;
        killed++;
        if (at == call->connection)
            connection_end(at, END_QUIT);
        else
            call_kill(call, at);
    }
    fan_out_finish(call, client_id_server(filter->id),
                   (struct fan_out_result){.form = form, .count = killed});
}

static bool read_user(struct call *call, const struct kv_argument *name,
                      const struct kv_user **user)
{
    char word[64];
    *user = kv_users_find(call->clients->access.users, name);
    if (*user != NULL)
        return true;
    (void)argument_text(name, word, sizeof(word));
    reply_error(&call->reply, "ERR No such user '%s'", word);
    return false;
}

/* One "name value" of CLIENT KILL. Returns false when it has answered an error. */
static bool read_kill_filter(struct call *call, const struct kv_argument *name,
                             struct kill_filter *filter)
{
    const struct kv_argument *value = name + 1;
    if (kv_word_is(name, "id")) {
        if (argument_number(value, &filter->id) && filter->id > 0)
            return true;
        reply_error(&call->reply, "ERR client-id should be greater than 0");
        return false;
    }
    if (kv_word_is(name, "maxage")) {
        if (!argument_integer(value, &filter->age_s_min))
            reply_error(&call->reply, "ERR maxage is not an integer or out of range");
        else if (filter->age_s_min <= 0)
            reply_error(&call->reply, "ERR maxage should be greater than 0");
        else
            return true;
        return false;
    }
    if (kv_word_is(name, "type"))
        return read_type(call, value, &filter->type);
    if (kv_word_is(name, "user"))
        return read_user(call, value, &filter->user);
    if (kv_word_is(name, "addr")) {
        filter->address = value;
        return true;
    }
    if (kv_word_is(name, "laddr")) {
        filter->local_address = value;
        return true;
    }
    if (kv_word_is(name, "skipme") && (kv_word_is(value, "yes") || kv_word_is(value, "no"))) {
        filter->spares_itself = kv_word_is(value, "yes");
        return true;
    }
    reply_error(&call->reply, "ERR syntax error");
    return false;
}

/* CLIENT KILL address, or CLIENT KILL with pairs of ID, ADDR, LADDR, TYPE, USER, MAXAGE and SKIPME.
 */
static void kill_client(struct call *call)
{
    if (call->count == 3) {
        const struct kill_filter filter = {.address = &call->arguments[2]};
        kill_all(call, &filter, FAN_OUT_FOUND);
        return;
    }
    struct kill_filter filter = {.spares_itself = true};
    if (call->count % 2 != 0) {
        reply_error(&call->reply, "ERR syntax error");
        return;
    }
    for (u32 i = 2; i < call->count; i += 2)
        if (!read_kill_filter(call, &call->arguments[i], &filter))
            return;
    kill_all(call, &filter, FAN_OUT_COUNT);
}

/* CLIENT UNBLOCK id [TIMEOUT | ERROR]. */
static void unblock(struct call *call)
{
    i64 id;
    bool with_error = call->count == 4 && kv_word_is(&call->arguments[3], "error");
    if (call->count > 4) {
        reply_error(&call->reply, "ERR syntax error");
    } else if (call->count == 4 && !with_error && !kv_word_is(&call->arguments[3], "timeout")) {
        reply_error(&call->reply, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    } else if (!argument_integer(&call->arguments[2], &id)) {
        reply_error(&call->reply, "ERR value is not an integer or out of range");
    } else {
        struct connection *found = call->clients->connections;
        while (found != NULL && found->id != (u64)id)
            found = found->next;
        bool unblocked =
            found != NULL && blocked_unblock(&call->clients->feeds.waiters, found, with_error);
        fan_out_finish(call, client_id_server((u64)id),
                       (struct fan_out_result){.form = FAN_OUT_COUNT, .count = unblocked});
    }
}

void client_run_for_peer(struct call *call)
{
    const struct kv_argument *name = &call->arguments[1];
    if (kv_word_is(name, "list"))
        list(call);
    else if (kv_word_is(name, "kill") && call->count > 2)
        kill_client(call);
    else if (kv_word_is(name, "unblock") && call->count > 2)
        unblock(call);
}

/* ---- switches ---- */

static bool read_switch(struct call *call, bool *value)
{
    *value = kv_word_is(&call->arguments[2], "on");
    if (*value || kv_word_is(&call->arguments[2], "off"))
        return true;
    reply_error(&call->reply, "ERR syntax error");
    return false;
}

static void reply_mode(struct call *call)
{
    struct connection *connection = call->connection;
    const struct kv_argument *mode = &call->arguments[2];
    if (kv_word_is(mode, "on")) {
        connection->modes.quiet = false;
        connection->modes.quiet_this = false; /* this answer is heard, whatever was said before */
        reply_simple(&call->reply, "OK");
    } else if (kv_word_is(mode, "off")) {
        connection->modes.quiet = true;
    } else if (kv_word_is(mode, "skip")) {
        connection->modes.quiet_next = !connection->modes.quiet;
    } else {
        reply_error(&call->reply, "ERR syntax error");
    }
}

static void set_flag(struct call *call, bool *flag)
{
    bool value;
    if (!read_switch(call, &value))
        return;
    *flag = value;
    reply_simple(&call->reply, "OK");
}

static void get_name(struct call *call)
{
    if (call->connection->replies.name == NULL)
        reply_null(&call->reply);
    else
        reply_string(&call->reply, call->connection->replies.name);
}

static void set_name(struct call *call)
{
    if (connection_set_name(call, &call->arguments[2]))
        reply_simple(&call->reply, "OK");
}

static void get_id(struct call *call)
{
    reply_integer(&call->reply, (i64)call->connection->id);
}

static void no_evict(struct call *call)
{
    set_flag(call, &call->connection->modes.no_evict);
}

static void no_touch(struct call *call)
{
    set_flag(call, &call->connection->modes.no_touch);
}

void command_run_client(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"caching", 3, client_run_caching, "CACHING (YES|NO)",
         "Tracks the next command in OPTIN mode, or skips it in OPTOUT mode."},
        {"getname", 2, get_name, "GETNAME", "Returns this connection's name."},
        {"getredir", 2, client_run_getredir, "GETREDIR",
         "Returns the ID of the client that receives invalidations; 0: this one; -1: none."},
        {"id", 2, get_id, "ID", "Returns this connection's ID."},
        {"info", 2, info, "INFO", "Describes this connection."},
        {"kill", -3, kill_client,
         "KILL <address> | (ID|ADDR|LADDR|TYPE|USER|MAXAGE|SKIPME) <value> [...]",
         "Closes the connections that match all filters."},
        {"list", -2, list, "LIST [TYPE <type> | ID <id> ...]", "Lists client connections."},
        {"no-evict", 3, no_evict, "NO-EVICT (ON|OFF)",
         "Evicts this connection last when client memory is short."},
        {"no-touch", 3, no_touch, "NO-TOUCH (ON|OFF)",
         "Has no effect; access times are not recorded."},
        {"reply", 3, reply_mode, "REPLY (ON|OFF|SKIP)", "Turns replies on or off."},
        {"setinfo", 4, set_info, "SETINFO (LIB-NAME|LIB-VER) <value>",
         "Sets the client library's name or version."},
        {"setname", 3, set_name, "SETNAME <name>", "Sets this connection's name."},
        {"tracking", -3, client_run_tracking,
         "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN|OPTOUT] [NOLOOP]",
         "Turns invalidation messages for client-side caching on or off."},
        {"trackinginfo", 2, client_run_trackinginfo, "TRACKINGINFO",
         "Returns this connection's tracking options."},
        {"unblock", -3, unblock, "UNBLOCK <id> [TIMEOUT|ERROR]",
         "Ends a client's blocking command with a null reply or an error."},
    };
    static const struct container container = {"CLIENT", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}
