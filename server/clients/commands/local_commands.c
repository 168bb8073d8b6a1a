/* local_commands.c - commands about the connection or the server that need nobody but the port. */
#include <ctype.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/clients/commands/commands.h"
#include "server/clients/commands/status_text.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/push/lane_cookies.h"
#include "server/clients/requests/login.h"
#include "server/status/health.h"

enum {
    SETTING_TEXT_MAX = 1024,
    LOG_BYTES_MAX = 1024 * 1024 /* of entries at once, if more than one */
};

void command_run_ok(struct call *call)
{
    reply_simple(&call->reply, "OK");
}

void command_run_ping(struct call *call)
{
    if (call->count > 2) {
        call_wrong_arity(call, "ping");
    } else if (connection_is_restricted(call->connection) && !call->connection->is_monitor) {
        reply_array(&call->reply, 2);
        reply_string(&call->reply, "pong");
        reply_bulk(&call->reply, call->count == 2 ? call->arguments[1].data : (const u8 *)"",
                   call->count == 2 ? call->arguments[1].size : 0);
    } else if (call->count == 2) {
        reply_bulk(&call->reply, call->arguments[1].data, call->arguments[1].size);
    } else {
        reply_simple(&call->reply, "PONG");
    }
}

void command_run_echo(struct call *call)
{
    reply_bulk(&call->reply, call->arguments[1].data, call->arguments[1].size);
}

void command_run_time(struct call *call)
{
    u64 now_ns = clock_wall_ns();
    reply_array(&call->reply, 2);
    reply_format(&call->reply, "%llu", (unsigned long long)(now_ns / NS_PER_S));
    reply_format(&call->reply, "%llu", (unsigned long long)(now_ns % NS_PER_S / NS_PER_US));
}

void command_run_select(struct call *call)
{
    struct connection *connection = call->connection;
    u8 database = 0;
    const char *error = kv_database_parse(&call->arguments[1], &database);
    if (error != NULL) {
        reply_error(&call->reply, "%s", error);
        return;
    }
    if (database != 0 &&
        !dispatch_check_level(call->clients, "select", FEATURE_QUOTAS, call->reply.to))
        return;
    if (connection->transaction != NULL)
        connection->transaction->database = database;
    else
        connection->database = database;
    reply_simple(&call->reply, "OK");
}

/* Checks the timeout, which is the last argument. Returns false after replying with an error. */
static bool check_wait_timeout(struct call *call)
{
    i64 timeout;
    if (!argument_integer(&call->arguments[call->count - 1], &timeout))
        reply_error(&call->reply, "ERR timeout is not an integer or out of range");
    else if (timeout < 0)
        reply_error(&call->reply, "ERR timeout is negative");
    else
        return true;
    return false;
}

/* The size of a majority, less one. */
static u32 durable_replicas(struct clients *clients)
{
    const struct configuration *members = &clients->configuration;
    u32 voters = 0;
    dispatch_take_members(clients);
    for (u32 i = 0; i < members->count; i++)
        voters += configuration_keeps_vote(members, members->members[i].id);
    return voters / 2;
}

/* These two run after the connection's earlier commands, whose writes are then durable on a
 * majority. */
void command_run_wait(struct call *call)
{
    i64 replicas;
    if (!argument_integer(&call->arguments[1], &replicas))
        reply_error(&call->reply, "ERR value is not an integer or out of range");
    else if (check_wait_timeout(call))
        reply_integer(&call->reply, durable_replicas(call->clients));
}

void command_run_waitaof(struct call *call)
{
    i64 local;
    i64 replicas;
    if (!argument_integer(&call->arguments[1], &local)) {
        reply_error(&call->reply, "ERR value is not an integer or out of range");
    } else if (local < 0 || local > 1) {
        reply_error(&call->reply, "ERR value is out of range, value must between 0 and 1");
    } else if (!argument_integer(&call->arguments[2], &replicas) || replicas < 0) {
        reply_error(&call->reply, "ERR value is out of range, must be positive");
    } else if (check_wait_timeout(call)) {
        reply_array(&call->reply, 2);
        reply_integer(&call->reply, 1);
        reply_integer(&call->reply, durable_replicas(call->clients));
    }
}

void command_run_quit(struct call *call)
{
    reply_simple(&call->reply, "OK");
    connection_end(call->connection, END_QUIT);
}

void command_run_http(struct call *call)
{
    REPORT_LIMITED(call->clients->report, &call->clients->lines.strangers, REPORT_WARN, "clients",
                   "client %llu sent HTTP, possibly a cross-protocol attack: connection closed",
                   (unsigned long long)call->connection->id);
    call_kill(call, call->connection);
}

/* ---- who the client is, and how it wants its answers ---- */

static void write_hello(struct completion *completion)
{
    struct reply *reply = &completion->reply;
    reply_map(reply, 7);
    reply_string(reply, "server");
    reply_string(reply, "redis");
    reply_string(reply, "version");
    reply_string(reply, reported_version(completion->clients));
    reply_string(reply, "proto");
    reply_integer(reply, reply->protocol);
    reply_string(reply, "id");
    reply_integer(reply, (i64)completion->connection->id);
    reply_string(reply, "mode");
    reply_string(reply, mode_name(completion->clients, completion->connection));
    reply_string(reply, "role");
    bool is_standalone = appears_standalone(completion->clients, completion->connection);
    bool is_master = (is_standalone || status_leads(completion->status)) &&
                     !service_is_cut_off(&completion->clients->service);
    reply_string(reply, is_master ? "master" : "replica");
    reply_string(reply, "modules");
    reply_array(reply, 0);
}

/* HELLO [2|3 [AUTH user password] [SETNAME name]]. Nothing is changed unless all of it is good. */
void command_run_hello(struct call *call)
{
    i64 version = call->connection->replies.protocol;
    if (call->count > 1 && !argument_integer(&call->arguments[1], &version)) {
        reply_error(&call->reply, "ERR Protocol version is not an integer or out of range");
        return;
    }
    if (version != 2 && version != 3) {
        reply_error(&call->reply, "NOPROTO unsupported protocol version");
        return;
    }
    const struct kv_argument *name = NULL;
    for (u32 i = 2; i < call->count; i++) {
        const struct kv_argument *option = &call->arguments[i];
        u32 left = call->count - 1 - i;
        if (kv_word_is(option, "auth") && left >= 2) {
            if (!call_authenticate(call, option + 1, option + 2))
                return;
            i += 2;
        } else if (kv_word_is(option, "setname") && left >= 1) {
            name = option + 1;
            i++;
        } else {
            char word[64];
            (void)argument_text(option, word, sizeof(word));
            reply_error(&call->reply, "ERR Syntax error in HELLO option '%s'", word);
            return;
        }
    }
    if (call->connection->user == NULL) {
        reply_error(&call->reply,
                    "NOAUTH HELLO must be called with the client already authenticated, otherwise "
                    "the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the "
                    "client and select the RESP protocol version at the same time");
        return;
    }
    if (name != NULL && !connection_set_name(call, name))
        return;
    replies_set_protocol(&call->connection->replies, (u8)version);
    if (connection_is_lane(call->connection) && call->connection->tracked != NULL)
        lane_cookies_note_tracking(call->connection);
    /* The protocol has changed already, so the reply must not be an error. */
    static const struct continuation then = {.resume = write_hello, .status_is_optional = true};
    call_request_status(call, &then, 0);
}

void command_run_reset(struct call *call)
{
    struct connection *connection = call->connection;
    command_drop_transaction(call);
    if (connection_is_lane(connection))
        gateway_lane_reset(connection->replies.gateway);
    replies_set_name(&connection->replies, NULL);
    client_note_labels(connection);
    login_begin(connection, call->clients->access.first, NULL);
    connection->modes.redirect = call->clients->options.redirect;
    connection->modes.quiet = false;
    connection->modes.readonly = false;
    connection->modes.no_evict = false;
    connection->modes.no_touch = false;
    connection->database = 0;
    feeds_forget(&call->clients->feeds, connection);
    replies_set_protocol(&connection->replies, 2);
    reply_simple(&call->reply, "RESET");
}

void command_run_monitor(struct call *call)
{
    monitors_add(&call->clients->feeds.monitors, call->connection);
    reply_simple(&call->reply, "OK");
}

void command_run_readonly(struct call *call)
{
    call->connection->modes.readonly = true;
    command_run_ok(call);
}

void command_run_readwrite(struct call *call)
{
    call->connection->modes.readonly = false;
    command_run_ok(call);
}

void command_run_redirect(struct call *call)
{
    bool on = kv_word_is(&call->arguments[1], "on");
    if (!on && !kv_word_is(&call->arguments[1], "off")) {
        reply_error(&call->reply, "ERR syntax error: RAFT.REDIRECT on|off");
        return;
    }
    call->connection->modes.redirect = on;
    reply_simple(&call->reply, "OK");
}

static void write_status(struct completion *completion)
{
    struct buffer text;
    buffer_init(&text);
    status_write(completion->status, &text);
    reply_text(&completion->reply, text.data, text.size);
    buffer_deinit(&text);
}

void command_run_status(struct call *call)
{
    static const struct continuation then = {.resume = write_status};
    call_request_status(call, &then, 0);
}

static void write_health(struct completion *completion)
{
    static const struct health_world nothing;
    const struct clients_options *options = &completion->clients->options;
    struct health health;
    if (options->peers.judge != NULL)
        options->peers.judge(options->peers.judge_context, completion->status, &health);
    else
        health_judge(completion->status, &nothing, &health);
    struct buffer text;
    buffer_init(&text);
    health_write(&health, &text);
    reply_text(&completion->reply, text.data, text.size);
    buffer_deinit(&text);
}

void command_run_health(struct call *call)
{
    static const struct continuation then = {.resume = write_health};
    call_request_status(call, &then, 0);
}

/* A read with an empty body: see replica/commands/barrier.h. */
void command_run_barrier(struct call *call)
{
    call_submit(call, (struct submission){.class = COMMAND_READ});
}

void command_run_snapshot(struct call *call)
{
    call_submit(call, (struct submission){.class = COMMAND_SNAPSHOT});
}

void command_run_repair(struct call *call)
{
    bool force = call->count == 2 && kv_word_is(&call->arguments[1], "force");
    if (call->count > 2)
        call_wrong_arity(call, "raft.repair");
    else if (call->count == 2 && !force)
        reply_error(&call->reply, "ERR RAFT.REPAIR takes no argument other than FORCE");
    else
        call_submit(call, (struct submission){.class = COMMAND_REPAIR,
                                              .body = force ? command_order_body(SERVER_NONE)
                                                            : (struct span){0}});
}

/* RAFT.BACKUP LOG index bytes. The records contain password hashes, as a snapshot does, so they
 * come from this command and not from RAFT.LOG: no ACL rule can grant one without the other. */
static void run_backup_log(struct call *call)
{
    struct backup_order order = {.archives = true};
    if (!argument_number(&call->arguments[2], &order.offset) ||
        !argument_number(&call->arguments[3], &order.bytes_max) || order.offset == 0) {
        reply_error(&call->reply,
                    "ERR RAFT.BACKUP LOG takes a positive log index and a byte count");
        return;
    }
    order.bytes_max = u64_min(order.bytes_max, LOG_BYTES_MAX);
    call_submit(call,
                (struct submission){.class = COMMAND_BACKUP, .body = command_backup_body(&order)});
}

/* RAFT.BACKUP index term size checksum offset count. */
void command_run_backup(struct call *call)
{
    u64 numbers[6];
    if (call->count == 4 && kv_word_is(&call->arguments[1], "log")) {
        run_backup_log(call);
        return;
    }
    if (call->count != 1 + ARRAY_LENGTH(numbers)) {
        call_wrong_arity(call, "raft.backup");
        return;
    }
    for (u32 i = 0; i < ARRAY_LENGTH(numbers); i++) {
        if (!argument_number(&call->arguments[1 + i], &numbers[i])) {
            reply_error(&call->reply, "ERR value is not an integer or out of range");
            return;
        }
    }
    if (numbers[0] == 0 || numbers[3] > UINT32_MAX || numbers[5] == 0) {
        reply_error(&call->reply, "ERR RAFT.BACKUP takes a snapshot's index, term, size and "
                                  "checksum, an offset and a positive count");
        return;
    }
    const struct backup_order order = {.last = {.index = numbers[0], .term = numbers[1]},
                                       .size = numbers[2],
                                       .checksum = (u32)numbers[3],
                                       .offset = numbers[4],
                                       .bytes_max = numbers[5]};
    call_submit(call,
                (struct submission){.class = COMMAND_BACKUP, .body = command_backup_body(&order)});
}

/* RAFT.LOG index count: records, as they are on the disk. Named as a piece of no snapshot. */
void command_run_log(struct call *call)
{
    struct backup_order order = {.last = {0, 0}};
    if (!argument_number(&call->arguments[1], &order.offset) ||
        !argument_number(&call->arguments[2], &order.bytes_max) || order.offset == 0 ||
        order.bytes_max == 0) {
        reply_error(&call->reply, "ERR RAFT.LOG takes a log index and a byte count, both positive");
        return;
    }
    order.bytes_max = u64_min(order.bytes_max, LOG_BYTES_MAX);
    call_submit(call,
                (struct submission){.class = COMMAND_BACKUP, .body = command_backup_body(&order)});
}

/* RAFT.TRANSFER [id]: without an ID, the leader chooses (successor.h). */
void command_run_transfer(struct call *call)
{
    u64 target = SERVER_NONE;
    if (call->count > 2) {
        call_wrong_arity(call, "raft.transfer");
        return;
    }
    if (call->count == 2 &&
        (!argument_number(&call->arguments[1], &target) || target == 0 || target > UINT32_MAX)) {
        reply_error(&call->reply, "ERR RAFT.TRANSFER takes a server ID");
        return;
    }
    call_submit(call, (struct submission){.class = COMMAND_TRANSFER,
                                          .body = command_order_body((server_id)target)});
}

/* ---- CONFIG ---- */

/* Parameters of Redis that tools ask for before they begin, and what is true of us. */
static const char *const redis_parameters[][2] = {
    {"save", ""},
    {"appendonly", "yes"},
    {"appendfsync", "always"},
    {"databases", "16"},
};

/* Redis' name of clients-memory-bytes. */
static const char memory_parameter[] = "maxmemory-clients";

static u32 get_redis_parameters(const struct clients *clients, const char *pattern,
                                struct reply *to)
{
    struct kv_argument wanted = {(const u8 *)pattern, (u32)strlen(pattern)};
    u32 count = quota_config_get(clients, &wanted, to);
    if (kv_glob_match_word(&wanted, memory_parameter)) {
        reply_string(to, memory_parameter);
        reply_format(to, "%llu", (unsigned long long)clients->account.memory_max);
        count++;
    }
    if (kv_glob_match_word(&wanted, "maxclients")) {
        reply_string(to, "maxclients");
        reply_format(to, "%u", clients->tunables.connections_max);
        count++;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(redis_parameters); i++) {
        const char *name = redis_parameters[i][0];
        if (!kv_glob_match_word(&wanted, name))
            continue;
        reply_string(to, name);
        reply_string(to, redis_parameters[i][1]);
        count++;
    }
    return count;
}

static void config_get(struct call *call)
{
    struct clients_options *options = &call->clients->options;
    struct buffer pairs;
    buffer_init(&pairs);
    struct reply to = {&pairs, call->reply.protocol};
    u32 count = 0;
    for (u32 i = 2; i < call->count; i++) {
        char pattern[SETTING_TEXT_MAX];
        if (!argument_text(&call->arguments[i], pattern, sizeof(pattern)))
            continue;
        for (char *at = pattern; *at != '\0'; at++)
            *at = (char)tolower((unsigned char)*at);
        count += options->config.get(options->config.context, pattern, &pairs);
        count += get_redis_parameters(call->clients, pattern, &to);
    }
    reply_map(&call->reply, count);
    buffer_append(call->reply.to, pairs.data, pairs.size);
    buffer_deinit(&pairs);
}

/* Redis' own words where the value is one of its own. */
static enum error_code check_classes(const char *key, const char *value, struct error *error)
{
    u32 classes;
    return strcasecmp(key, "notify-keyspace-events") != 0 || keyspace_classes_parse(value, &classes)
               ? ERROR_NONE
               : error_set(error, ERROR_CONFIG, "%s", KEYSPACE_LETTERS_ERROR);
}

/* Whether the pair repeats one of `redis_parameters`. For any other value, the settings give
 * advice. */
static bool confirms_redis_parameter(const char *name, const char *value)
{
    for (size_t i = 0; i < ARRAY_LENGTH(redis_parameters); i++) {
        if (strcasecmp(name, redis_parameters[i][0]) == 0)
            return strcasecmp(value, redis_parameters[i][1]) == 0;
    }
    return false;
}

/* Puts the pairs, and who sends them, into the body of the command to be. `*key` is the one that
 * will not do. */
static enum error_code take_pairs(struct call *call, struct buffer *change, char *key,
                                  struct error *error)
{
    char value[SETTING_TEXT_MAX];
    for (u32 i = 2; i < call->count; i += 2) {
        if (!argument_text(&call->arguments[i], key, SETTING_TEXT_MAX) ||
            !argument_text(&call->arguments[i + 1], value, sizeof(value)))
            return error_set(error, ERROR_CONFIG, "argument is too long or contains a NUL byte");
        if (strcasecmp(key, memory_parameter) == 0)
            (void)snprintf(key, SETTING_TEXT_MAX, "clients-memory-bytes");
        if (strcasecmp(key, "maxclients") == 0)
            (void)snprintf(key, SETTING_TEXT_MAX, "max-clients");
        for (u32 other = 2; other < i; other += 2) {
            const struct kv_argument *name = &call->arguments[other];
            if (name->size == strlen(key) &&
                strncasecmp((const char *)name->data, key, name->size) == 0)
                return error_set(error, ERROR_CONFIG, "duplicate parameter");
        }
        if (check_classes(key, value, error) != ERROR_NONE)
            return error->code;
        if (confirms_redis_parameter(key, value))
            continue;
        buffer_append(change, key, strlen(key) + 1);
        buffer_append(change, value, strlen(value) + 1);
    }
    char who[WHO_SIZE];
    buffer_append_string(change, call_who(call, who));
    buffer_append(change, "", 1);
    return ERROR_NONE;
}

/* All parameters are set in one step, or none. */
static void config_set(struct call *call)
{
    struct clients_options *options = &call->clients->options;
    char key[SETTING_TEXT_MAX] = "";
    const char *to_blame = key;
    struct error error;
    struct buffer change;
    if (call->count % 2 != 0) {
        call_wrong_arity(call, "config|set");
        return;
    }
    if (quota_config_set(call))
        return;
    error_clear(&error);
    buffer_init(&change);
    if (take_pairs(call, &change, key, &error) == ERROR_NONE)
        (void)options->config.check(options->config.context, (const char *)change.data, change.size,
                                    &to_blame, &error);
    if (error.code != ERROR_NONE) {
        reply_error(&call->reply, "ERR CONFIG SET failed (possibly related to argument '%s') - %s",
                    to_blame, error.text);
    } else if (config_replicate_notify(call)) {
        struct block *block = block_create_copy(change.data, (u32)change.size);
        call_submit(call, (struct submission){.class = COMMAND_SETTING,
                                              .body = {block, block->data, block->size}});
    }
    buffer_deinit(&change);
}

static void config_reset_statistics(struct call *call)
{
    u64 now_ns = call->clients->now_ns;
    call->clients->counters = (struct clients_counters){.rate_from_ns = now_ns};
    atomic_store_explicit(&call->clients->account.output_bytes, 0, memory_order_relaxed);
    call->clients->feeds.pubsub.lost = 0;
    call->clients->feeds.watches.compacted = 0;
    command_times_reset(&call->clients->times);
    error_counts_reset(&call->clients->account.errors);
    const struct kv_view *store = call->clients->options.store;
    if (store != NULL) {
        call->clients->counters.hits_before = store->hits;
        call->clients->counters.misses_before = store->misses;
        call->clients->counters.expired_before = store->expired;
        call->clients->counters.evicted_before = store->evicted;
    }
    call_submit(call, (struct submission){.class = COMMAND_RESET_STATISTICS});
}

static void config_rewrite(struct call *call)
{
    if (call->clients->options.config.rewrite == NULL) {
        reply_error(&call->reply, "ERR The server is running without a config file");
        return;
    }
    char who[WHO_SIZE];
    (void)call_who(call, who);
    struct block *block = block_create_copy(who, (u32)strlen(who) + 1);
    call_submit(call, (struct submission){.class = COMMAND_SETTING,
                                          .body = {block, block->data, block->size},
                                          .to_config_writer = true});
}

void command_run_config(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"get", -3, config_get, "GET <pattern>", "Returns the matching settings and their values."},
        {"set", -4, config_set, "SET <parameter> <value> [<parameter> <value> ...]",
         "Changes settings at run time, atomically."},
        {"resetstat", 2, config_reset_statistics, "RESETSTAT",
         "Resets the statistics shown by INFO."},
        {"rewrite", 2, config_rewrite, "REWRITE",
         "Saves changed settings to the configuration file."},
    };
    static const struct container container = {"CONFIG", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}
