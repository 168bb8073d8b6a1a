/* settings.c - see settings.h. */
#include "server/settings/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/credentials.h"
#include "common/memory.h"
#include "common/value.h"
#include "server/clients/push/keyspace.h"
#include "server/rules/read_lease.h"

static const char *const level_words[] = {"error", "warn", "info", "debug", NULL};
static const char *const tls_words[] = {"off", "offer", "require", NULL}; /* enum tls_mode */
static const char *const format_words[] = {"logfmt", "json", NULL};

/* Without a `slowlog-log-slower-than`: Redis' own. */
enum { SLOW_US = 10000 };

#define AT(field) offsetof(struct settings_values, field)

static const struct config_key keys[] = {
    {"cluster-id", CONFIG_STRING, CONFIG_REQUIRED, AT(cluster_id), 1, CLUSTER_ID_SIZE - 1,
     "mailraft", NULL, "servers of different clusters refuse each other"},
    {"server", CONFIG_LINE, CONFIG_REPEATED | CONFIG_REQUIRED, 0, 0, 0, NULL, NULL,
     "a member: its number, the address for its peers, and client= the address for clients"},
    {"peer-bind", CONFIG_STRING, 0, AT(peer_bind), 0, ADDRESS_SIZE - 9, "", NULL,
     "HOST or HOST:PORT to listen on for peers, instead of the advertised address"},
    {"client-bind", CONFIG_STRING, 0, AT(client_bind), 0, ADDRESS_SIZE - 9, "", NULL,
     "HOST or HOST:PORT to listen on for clients, instead of the advertised address"},
    {"dial", CONFIG_LINE, CONFIG_REPEATED | CONFIG_RUNTIME, 0, 0, 0, NULL, NULL,
     "where this server calls a member, whatever address the cluster knows"},
    {"fault", CONFIG_LINE, CONFIG_REPEATED | CONFIG_RUNTIME, 0, 0, 0, NULL, NULL,
     "what happens to messages and clocks, for trials; raftctl fault says it better"},
    {"election-timeout", CONFIG_DURATION_RANGE, CONFIG_RUNTIME, AT(election_timeout),
     10 * NS_PER_MS, 60 * NS_PER_S, "150ms..300ms", NULL,
     "without word from the leader for a random time in this range a follower asks for votes"},
    {"heartbeat", CONFIG_DURATION, CONFIG_RUNTIME, AT(heartbeat), NS_PER_MS, 30 * NS_PER_S, "50ms",
     NULL, "a leader is heard at least this often"},
    {"read-lease", CONFIG_DURATION, CONFIG_RUNTIME, AT(read_lease), 0, READ_LEASE_NS_MAX, "0ms",
     NULL,
     "for so long after a round of messages a leader answers reads without another one; 0: never"},
    {"leader-wait", CONFIG_DURATION, CONFIG_RUNTIME, AT(leader_wait), 0, 60 * NS_PER_S, "2s", NULL,
     "how long a command waits while no leader is known, before it is refused"},
    {"forward-timeout", CONFIG_DURATION, CONFIG_RUNTIME, AT(forward_timeout), 10 * NS_PER_MS,
     600 * NS_PER_S, "5s", NULL, "how long a follower waits for the leader's answer to a command"},
    {"stop-timeout", CONFIG_DURATION, CONFIG_RUNTIME, AT(stop_timeout), 0, 600 * NS_PER_S, "5s",
     NULL, "how long a server that is told to end goes on answering what is under way"},
    {"stop-grace", CONFIG_DURATION, CONFIG_RUNTIME, AT(stop_grace), 0, 600 * NS_PER_S, "0ms", NULL,
     "for how much of that time it still takes new commands, while its clients move to others"},
    {"message-bytes", CONFIG_BYTES, CONFIG_RUNTIME, AT(message_bytes), KIB, 32 * MIB, "1MiB", NULL,
     "log entries in one message to a peer"},
    {"message-entries", CONFIG_U64, CONFIG_RUNTIME, AT(message_entries), 0, 1000000, "0", NULL,
     "maximum number of log entries in one message to a peer; 0: no limit"},
    {"window-bytes", CONFIG_BYTES, CONFIG_RUNTIME, AT(window_bytes), KIB, 1024 * MIB, "8MiB", NULL,
     "log entries, or bytes of a snapshot, under way to one peer before it has answered"},
    {"round-bytes", CONFIG_BYTES, CONFIG_RUNTIME, AT(round_bytes), KIB, 1024 * MIB, "1MiB", NULL,
     "mail read, and entries applied, at a time: between them heartbeats and answers go out"},
    {"uncommitted-bytes", CONFIG_BYTES, CONFIG_RUNTIME, AT(uncommitted_bytes), KIB, 1024 * MIB,
     "64MiB", NULL, "log entries that a leader takes before a quorum has them; then -BUSY"},
    {"log-memory-bytes", CONFIG_BYTES, 0, AT(log_memory_bytes), 0, 64 * 1024 * MIB, "64MiB", NULL,
     "newest log entries kept in memory; older ones are read from the disk"},
    {"segment-bytes", CONFIG_BYTES, 0, AT(segment_bytes), 64 * KIB, 1024 * MIB, "64MiB", NULL,
     "size of one file of the log, reserved beforehand"},
    {"snapshot-log-bytes", CONFIG_BYTES, CONFIG_RUNTIME, AT(snapshot_log_bytes), KIB,
     1024 * 1024 * MIB, "64MiB", NULL,
     "a snapshot is taken when the entries since the last one have this size"},
    {"snapshot-ratio", CONFIG_U64, CONFIG_RUNTIME, AT(snapshot_ratio), 0, 10000, "200", NULL,
     "but not before they have this part, in percent, of the last snapshot's size"},
    {"trailing-entries", CONFIG_U64, CONFIG_RUNTIME, AT(trailing_entries), 0, 1000000000, "4096",
     NULL, "log entries kept behind a snapshot, for servers that lag a little"},
    {"slow-sync", CONFIG_DURATION, CONFIG_RUNTIME, AT(slow_sync), 0, 600 * NS_PER_S, "200ms", NULL,
     "a sync of the disk that takes longer is said in the server's log; 0: none is"},
    {"background-sync", CONFIG_DURATION, CONFIG_RUNTIME, AT(background_sync), 0, 600 * NS_PER_S,
     "500us", NULL, "sync the log on a separate thread if syncs average this long; 0: never"},
    {"peer-mail-bytes", CONFIG_BYTES, 0, AT(peer_mail_bytes), 64 * KIB, 4096 * MIB, "64MiB", NULL,
     "messages of peers that wait to be read"},
    {"client-mail-bytes", CONFIG_BYTES, 0, AT(client_mail_bytes), 64 * KIB, 4096 * MIB, "64MiB",
     NULL, "commands that wait to be read; then -BUSY"},
    {"peer-queue-bytes", CONFIG_BYTES, 0, AT(peer_queue_bytes), 64 * KIB, 4096 * MIB, "64MiB", NULL,
     "messages that wait to be sent to one peer; more are dropped and sent again later"},
    {"reconnect", CONFIG_DURATION_RANGE, 0, AT(reconnect), NS_PER_MS, 60 * NS_PER_S, "5ms..500ms",
     NULL, "pause before a peer is called again, doubled each time up to the second value"},
    {"handshake-timeout", CONFIG_DURATION, 0, AT(handshake_timeout), 10 * NS_PER_MS, 60 * NS_PER_S,
     "2s", NULL, "a peer that has not said who it is by then is hung up on"},
    {"max-clients", CONFIG_U64, 0, AT(max_clients), 1, 1000000, "20000", NULL,
     "client connections at a time"},
    {"max-clients-per-address", CONFIG_U64, 0, AT(max_host_clients), 0, 1000000, "0", NULL,
     "the same of one address, or of one IPv6 network of 64 bits; 0: no bound of its own"},
    {"maxmemory", CONFIG_LINE, CONFIG_RUNTIME, 0, 0, 0, NULL, NULL,
     "data size above which growing writes get -OOM; 0: no limit; auto: derived from memory"},
    {"maxmemory-policy", CONFIG_LINE, CONFIG_RUNTIME, 0, 0, 0, NULL, NULL,
     "only noeviction is supported"},
    {"max-key-bytes", CONFIG_BYTES, 0, AT(max_key_bytes), 1, 16 * MIB, "64KiB", NULL,
     "largest key"},
    {"max-value-bytes", CONFIG_BYTES, 0, AT(max_value_bytes), 1, 32 * MIB, "8MiB", NULL,
     "largest value, also what APPEND may make"},
    {"max-answer-bytes", CONFIG_BYTES, 0, AT(max_answer_bytes), KIB, 1024 * MIB, "16MiB", NULL,
     "largest answer that is made of several values; MGET of more is refused"},
    {"script-max-steps", CONFIG_U64, 0, AT(script_max_steps), 10000, 1000000000, "5000000", NULL,
     "steps that the Lua scripts of one command or transaction may take"},
    {"script-max-memory", CONFIG_BYTES, 0, AT(script_max_memory), MIB, 128 * MIB, "64MiB", NULL,
     "memory that a Lua script may allocate, and bytes that it may write"},
    {"client-input-bytes", CONFIG_BYTES, 0, AT(client_input_bytes), KIB, 1024 * MIB, "16MiB", NULL,
     "largest command of one client, with all its arguments"},
    {"client-output-bytes", CONFIG_BYTES, 0, AT(client_output_bytes), KIB, 1024 * MIB, "128MiB",
     NULL, "answers one client may leave unread before its commands are not read any more"},
    {"clients-memory-bytes", CONFIG_BYTES, CONFIG_RUNTIME, AT(clients_memory_bytes), MIB,
     1024 * 1024 * MIB, "512MiB", NULL,
     "what all clients may hold; beyond, the largest and slowest are hung up on"},
    {"client-stall-timeout", CONFIG_DURATION, 0, AT(client_stall_timeout), 100 * NS_PER_MS,
     86400 * NS_PER_S, "60s", NULL,
     "how long a client may leave a command half sent, or its answers unread while it sends more"},
    {"watch-history-bytes", CONFIG_BYTES, 0, AT(watch_history_bytes), 0, 64 * 1024 * MIB, "16MiB",
     NULL, "newest changes kept for RAFT.WATCH; 0: none, and nobody can watch"},
    {"notify-keyspace-events", CONFIG_LINE, CONFIG_RUNTIME, 0, 0, 0, NULL, NULL,
     "events that clients hear of at __keyspace@0__: and __keyevent@0__:, in Redis' letters"},
    {"slowlog-log-slower-than", CONFIG_LINE, CONFIG_RUNTIME, 0, 0, 0, NULL, NULL,
     "commands that take longer, in microseconds, come into SLOWLOG; -1: none does"},
    {"slowlog-max-len", CONFIG_U64, CONFIG_RUNTIME, AT(slow_log_length), 0, SLOW_LENGTH_MAX, "128",
     NULL, "so many of them are kept"},
    {"sentinel-name", CONFIG_STRING, 0, AT(sentinel_name), 0, CLUSTER_ID_SIZE - 1, "", NULL,
     "master name for Sentinel clients; empty: the cluster-id"},
    {"admin-port", CONFIG_BOOL, 0, AT(admin_port), 0, 0, "no", NULL,
     "with a custom state machine, serve raftctl at the client address"},
    {"redirect", CONFIG_BOOL, 0, AT(redirect), 0, 0, "no", NULL,
     "answer -MOVED instead of forwarding to the leader"},
    {"requirepass", CONFIG_STRING, CONFIG_SECRET, AT(requirepass), 0, CREDENTIAL_SIZE - 1, "", NULL,
     "the password that clients have to give; what it is is shown nowhere"},
    {"requirepass-file", CONFIG_STRING, 0, AT(requirepass_file), 0, 4095, "", NULL,
     "a file whose first line is the value of requirepass"},
    {"user", CONFIG_LINE, CONFIG_REPEATED, 0, 0, 0, NULL, NULL,
     "a user that the cluster is founded with, in the words of ACL SETUSER"},
    {"cluster-secret", CONFIG_LINE, CONFIG_SECRET, 0, 0, 0, NULL, NULL,
     "what servers have to know to be listened to by the others; a second one is taken as well"},
    {"cluster-secret-file", CONFIG_STRING, 0, AT(cluster_secret_file), 0, 4095, "", NULL,
     "a file whose first line is the value of cluster-secret"},
    {"insecure", CONFIG_BOOL, 0, AT(is_insecure), 0, 0, "no", NULL,
     "servers listen to each other beyond this machine without any proof of who they are"},
    {"protected-mode", CONFIG_BOOL, CONFIG_RUNTIME, AT(is_protected), 0, 0, "yes", NULL,
     "while there is no password, clients of other machines are refused"},
    {"tls-cert-file", CONFIG_STRING, 0, AT(tls_cert_file), 0, 4095, "", NULL,
     "this server's certificate, in PEM; {id} is its number"},
    {"tls-key-file", CONFIG_STRING, 0, AT(tls_key_file), 0, 4095, "", NULL, "the key of that"},
    {"tls-ca-cert-file", CONFIG_STRING, 0, AT(tls_ca_cert_file), 0, 4095, "", NULL,
     "who signs certificates: one authority, or several"},
    {"tls-client-ca-cert-file", CONFIG_STRING, 0, AT(tls_client_ca_cert_file), 0, 4095, "", NULL,
     "the CAs of client certificates, if they differ from tls-ca-cert-file"},
    {"client-tls", CONFIG_WORD, CONFIG_RUNTIME, AT(client_tls), 0, 0, "off", tls_words,
     "whether clients may, or must, connect with TLS"},
    {"peer-tls", CONFIG_WORD, CONFIG_RUNTIME, AT(peer_tls), 0, 0, "off", tls_words,
     "whether servers may, or must, speak TLS with each other"},
    {"tls-auth-clients", CONFIG_BOOL, 0, AT(tls_auth_clients), 0, 0, "no", NULL,
     "clients with TLS must show a certificate"},
    {"http-base", CONFIG_STRING, 0, AT(http_base), 0, ADDRESS_SIZE - 1, "", NULL,
     "HOST:PORT; server N answers at PORT + N by HTTP: /livez, /readyz, /leader, /metrics"},
    {"http-bind", CONFIG_STRING, 0, AT(http_bind), 0, ADDRESS_SIZE - 1, "", NULL,
     "HOST:PORT for HTTP, with the same port on every server; overrides http-base"},
    {"http-token-file", CONFIG_STRING, 0, AT(http_token_file), 0, 4095, "", NULL,
     "a file with the token that requests by HTTP must have; without it they are local ones"},
    {"log-level", CONFIG_WORD, CONFIG_RUNTIME, AT(log_level), 0, 0, "info", level_words,
     "which lines are printed: error, warn, info or debug"},
    {"log-format", CONFIG_WORD, 0, AT(log_format), 0, 0, "logfmt", format_words,
     "how lines are printed: logfmt or json"},
};

static const struct config_hint hints[] = {
    {"bind", "write client-bind, and peer-bind for the peer port"},
    {"port", "ports are part of the server line: server 1 HOST:7001 client=HOST:6379"},
    {"tls-port", "TLS shares the client port: use client-tls offer or client-tls require"},
    {"tls-replication", "use peer-tls require"},
    {"tls-cluster", "use peer-tls require"},
    {"masterauth", "peers authenticate with cluster-secret or peer-tls"},
    {"maxmemory-clients", "use clients-memory-bytes"},
    {"aclfile", "put its user lines into this file"},
    {"oom-score-adj", "set OOMScoreAdjust in the systemd unit, or start raftd with choom"},
    {NULL, NULL},
};

static const struct config_table table = {keys, ARRAY_LENGTH(keys), settings_take_line, hints};

const struct config_table *settings_table(void)
{
    return &table;
}

void settings_init(struct settings *settings)
{
    *settings = (struct settings){0};
    mutex_init(&settings->lock);
    config_init(&table, &settings->values);
    settings->values.slow_us = SLOW_US;
}

void settings_deinit(struct settings *settings)
{
    kv_users_release(settings->values.users);
    config_deinit(&table, &settings->values);
    mutex_deinit(&settings->lock);
}

void settings_follow(struct settings *settings, struct peers *peers, struct clients *clients)
{
    mutex_lock(&settings->lock);
    settings->peers = peers;
    settings->clients = clients;
    mutex_unlock(&settings->lock);
}

/* ---- values as text ---- */

/* Whether the key has a value that can be shown, and compared. */
static bool has_value(const struct config_key *key)
{
    return (key->flags & CONFIG_SECRET) == 0 &&
           (key->type != CONFIG_LINE || (key->flags & CONFIG_RUNTIME) != 0);
}

/* In the form that config_set takes. */
static void format(const struct config_key *key, const struct settings_values *values,
                   struct buffer *text)
{
    if (key->type != CONFIG_LINE) {
        config_format(key, values, text);
        return;
    }
    if (strcmp(key->name, "fault") == 0) {
        faults_format(&values->faults, text);
        return;
    }
    if (strcmp(key->name, "notify-keyspace-events") == 0) {
        keyspace_classes_format(values->keyspace_classes, text);
        return;
    }
    if (strcmp(key->name, "maxmemory") == 0) {
        maxmemory_format(values->maxmemory, text);
        return;
    }
    if (strcmp(key->name, "maxmemory-policy") == 0) {
        buffer_append_string(text, "noeviction");
        return;
    }
    if (strcmp(key->name, "slowlog-log-slower-than") == 0) {
        buffer_append_format(text, "%lld", (long long)values->slow_us);
        return;
    }
    for (u32 i = 0; i < values->dials.count; i++)
        buffer_append_format(text, "%s%u %s", i == 0 ? "" : " ", values->dials.dial[i].id,
                             values->dials.dial[i].address);
}

/* ---- reading ---- */

enum error_code settings_check_restart(struct settings *settings, const char *path,
                                       const char *given, struct error *error)
{
    struct settings next;
    char exposed[ADDRESS_SIZE];
    settings_init(&next);
    mutex_lock(&settings->lock);
    next.values.no_clients = settings->values.no_clients;
    memcpy(exposed, settings->values.exposed_address, sizeof(exposed));
    mutex_unlock(&settings->lock);
    next.is_tool = settings->is_tool;
    enum error_code code = settings_load_all(&next, path, given, error);
    if (code == ERROR_NONE)
        code = settings_allow_exposure(&next, exposed, error);
    settings_deinit(&next);
    return code;
}

static void compare_key(struct settings *settings, const struct settings_values *file,
                        const struct config_key *key,
                        void (*differs)(void *context, const struct config_key *key,
                                        const char *now, const char *wanted),
                        void *context)
{
    struct buffer now;
    struct buffer wanted;
    buffer_init(&now);
    buffer_init(&wanted);
    mutex_lock(&settings->lock);
    format(key, &settings->values, &now);
    mutex_unlock(&settings->lock);
    format(key, file, &wanted);
    buffer_append(&now, "", 1);
    buffer_append(&wanted, "", 1);
    if (strcmp((const char *)now.data, (const char *)wanted.data) != 0)
        differs(context, key, (const char *)now.data, (const char *)wanted.data);
    buffer_deinit(&now);
    buffer_deinit(&wanted);
}

enum error_code settings_compare(struct settings *settings, const char *path, const char *given,
                                 void (*differs)(void *context, const struct config_key *key,
                                                 const char *now, const char *wanted),
                                 void *context, struct error *error)
{
    struct settings file;
    settings_init(&file);
    struct settings overridden; /* the file by itself, which may be incomplete */
    struct error ignored;
    settings_init(&overridden);
    mutex_lock(&settings->lock);
    file.values.no_clients = overridden.values.no_clients = settings->values.no_clients;
    mutex_unlock(&settings->lock);
    (void)!config_load(&table, &overridden.values, path, &ignored);
    enum error_code code = settings_load_all(&file, path, given, error);
    for (size_t i = 0; code == ERROR_NONE && i < table.count; i++) {
        if (has_value(&keys[i]))
            compare_key(settings,
                        config_has_key(given, keys[i].name) ? &overridden.values : &file.values,
                        &keys[i], differs, context);
        else if (settings_secret_differs(settings, &file.values, &keys[i]))
            differs(context, &keys[i], NULL, NULL);
    }
    if (code == ERROR_NONE) {
        mutex_lock(&settings->lock);
        settings->reread = file.values.configuration;
        mutex_unlock(&settings->lock);
    }
    settings_deinit(&overridden);
    settings_deinit(&file);
    return code;
}

/* ---- for the rooms ---- */

/* The largest message between servers holds one record, or message-bytes of them, which is less. */
static u64 largest_payload(const struct settings_values *values)
{
    return values->client_input_bytes + 64 * KIB;
}

/* A follower gets what it hands on to a client in one message, and what can be set can be read. */
static u64 largest_answer(const struct settings_values *values)
{
    u64 fits = u64_min(values->max_answer_bytes, values->client_input_bytes);
    return u64_max(fits, values->max_value_bytes + KIB);
}

/* But a server takes what its log's files can hold, whatever its own clients may send. */
static u64 largest_frame(const struct settings_values *values)
{
    return u64_max(largest_payload(values), values->segment_bytes) + 64 * KIB;
}

void settings_limits(const struct settings *settings, struct member_limits *limits)
{
    const struct settings_values *values = &settings->values;
    *limits = (struct member_limits){.command_bytes = values->client_input_bytes,
                                     .key_bytes = values->max_key_bytes,
                                     .value_bytes = values->max_value_bytes,
                                     .frame_bytes = largest_frame(values)};
}

void settings_server_options(const struct settings *settings, u64 seed,
                             struct server_options *options)
{
    const struct settings_values *values = &settings->values;
    *options = (struct server_options){
        .design = settings->design,
        .election_timeout_ns_min = values->election_timeout.low,
        .election_timeout_ns_max = values->election_timeout.high,
        .heartbeat_ns = values->heartbeat,
        .read_lease_ns = values->read_lease,
        .memory_bytes = settings->memory_bytes,
        .maxmemory = values->maxmemory,
        .leader_wait_ns = values->leader_wait,
        .forward_timeout_ns = values->forward_timeout,
        .message_entries_max = values->message_entries,
        .message_bytes_max = values->message_bytes,
        .answer_bytes_max = largest_payload(values),
        .window_bytes_max = values->window_bytes,
        .round_bytes_max = values->round_bytes,
        .uncommitted_bytes_max = values->uncommitted_bytes,
        .log_memory_bytes_max = values->log_memory_bytes,
        .peer_mail_bytes_max = values->peer_mail_bytes,
        .client_mail_bytes_max = values->client_mail_bytes,
        .segment_bytes = values->segment_bytes,
        .record_bytes_max = largest_payload(values),
        .snapshot_log_bytes = values->snapshot_log_bytes,
        .snapshot_ratio_percent = values->snapshot_ratio,
        .trailing_entries = values->trailing_entries,
        .slow_sync_ns = values->slow_sync,
        .background_sync_ns = values->background_sync,
        .seed = seed,
    };
}

/* As long as bytes may stay unacknowledged before TCP gives a connection up. */
static const u64 FRAME_STALL_NS_MAX = 5 * NS_PER_S;

void settings_peers_options(const struct settings *settings, struct peers_options *options)
{
    const struct settings_values *values = &settings->values;
    *options = (struct peers_options){
        .configuration = &values->configuration,
        .dials = &values->dials,
        .secrets = values->secrets,
        .faults = &values->faults,
        .frame_bytes_max = largest_frame(values),
        .queue_bytes_max = values->peer_queue_bytes,
        .reconnect_ns_min = values->reconnect.low,
        .reconnect_ns_max = values->reconnect.high,
        .pulse_ns = values->heartbeat,
        .pulse_ns_max = PULSE_TIMEOUTS * values->election_timeout.high,
        .handshake_ns_max = values->handshake_timeout,
        .stall_ns_max = FRAME_STALL_NS_MAX,
        .tls_mode = (enum tls_mode)values->peer_tls,
    };
}

static u32 config_get(void *context, const char *pattern, struct buffer *to)
{
    struct settings *settings = context;
    struct kv_argument wanted = {(const u8 *)pattern, (u32)strlen(pattern)};
    struct buffer text;
    buffer_init(&text);
    u32 count = 0;
    mutex_lock(&settings->lock);
    for (size_t i = 0; i < table.count; i++) {
        const struct config_key *key = &keys[i];
        if (!has_value(key) || !kv_glob_match_word(&wanted, key->name))
            continue;
        if (strcmp(key->name, "maxmemory") == 0)
            continue; /* the client port reports the replicated value */
        buffer_clear(&text);
        format(key, &settings->values, &text);
        value_string(to, key->name);
        value_bytes(to, text.data, text.size);
        count++;
    }
    mutex_unlock(&settings->lock);
    buffer_deinit(&text);
    return count;
}

enum error_code settings_get(struct settings *settings, const char *key, char *value, size_t size,
                             struct error *error)
{
    const struct config_key *found = config_find(&table, key);
    if (found == NULL || !has_value(found))
        return error_set(error, ERROR_CONFIG, "unknown or unreadable setting \"%s\"", key);
    struct buffer text;
    buffer_init(&text);
    mutex_lock(&settings->lock);
    format(found, &settings->values, &text);
    mutex_unlock(&settings->lock);
    (void)snprintf(value, size, "%.*s", (int)text.size, (const char *)text.data);
    buffer_deinit(&text);
    return ERROR_NONE;
}

/* ---- at run time ---- */

/* Goes on to the next pair of a change; false: there is none, and `*at` is who wants it, or the
 * end. */
static bool next_pair(const char **at, const char *end, const char **key, const char **value)
{
    const char *second = *at < end ? *at + strlen(*at) + 1 : end;
    if (second >= end)
        return false;
    *key = *at;
    *value = second;
    *at = second + strlen(second) + 1;
    return true;
}

static bool is_in_change(const char *name, const char *change, size_t size)
{
    const char *key = "";
    const char *value;
    for (const char *at = change; next_pair(&at, change + size, &key, &value);) {
        if (strcasecmp(key, name) == 0)
            return true;
    }
    return false;
}

/* Tries the change on a copy of what may change at run time, which is plain numbers. `*key`: the
 * last one that was tried. */
static enum error_code try_change(const struct settings_values *values, const char *change,
                                  size_t size, struct settings_values *changed, const char **key,
                                  struct error *error)
{
    const char *value;
    *changed = *values;
    for (const char *at = change; next_pair(&at, change + size, key, &value);) {
        if (config_set(&table, changed, *key, value, true, error) != ERROR_NONE)
            return error->code;
    }
    return settings_check_fit(changed, error);
}

enum error_code settings_check(void *context, const char *change, size_t size, const char **key,
                               struct error *error)
{
    struct settings *settings = context;
    struct settings_values changed;
    mutex_lock(&settings->lock);
    enum error_code code = try_change(&settings->values, change, size, &changed, key, error);
    mutex_unlock(&settings->lock);
    return code;
}

/* Tells who has changed which key from what to what; also whoever makes the log silent. */
static void say_change(struct report *report, const char *change, size_t size,
                       const struct settings_values *before, const struct settings_values *now)
{
    const char *name;
    const char *value;
    const char *who = change;
    while (next_pair(&who, change + size, &name, &value))
        ;
    atomic_store(&report->level, (int)u64_max(before->log_level, now->log_level));
    for (const char *at = change; next_pair(&at, change + size, &name, &value);) {
        const struct config_key *key = config_find(&table, name);
        struct buffer text;
        buffer_init(&text);
        format(key, before, &text);
        buffer_append_string(&text, "\" -> \"");
        format(key, now, &text);
        REPORT(report, REPORT_INFO, "raftd", "%s \"%.*s\", by %s", key->name, (int)text.size,
               (const char *)text.data, who < change + size ? who : "somebody");
        buffer_deinit(&text);
    }
    atomic_store(&report->level, (int)now->log_level);
}

/* This server's clocks go as they are ordered to. What the log says is read by raftstress, which
 * then knows what its later lines' times are worth. */
static void spoil_clock(struct report *report, const struct clock_fault *clock)
{
    struct buffer text;
    buffer_init(&text);
    faults_format_clock(clock, &text);
    clock_spoil(clock);
    if (report != NULL && text.size > 0)
        REPORT(report, REPORT_INFO, "clock", "clock fault injected (raftctl fault) %.*s",
               (int)text.size, (const char *)text.data);
    else if (report != NULL)
        REPORT(report, REPORT_INFO, "clock", "clock fault cleared");
    buffer_deinit(&text);
}

static struct slow_log_bounds slow_log_bounds(const struct settings_values *values)
{
    return (struct slow_log_bounds){.us_min = values->slow_us,
                                    .length_max = (u32)values->slow_log_length};
}

static bool clock_differs(const struct faults *one, const struct faults *other)
{
    return one->clock.rate_ppm != other->clock.rate_ppm ||
           one->clock.jump_ns != other->clock.jump_ns;
}

enum error_code settings_set(void *context, const char *change, size_t size,
                             struct server_options *options, struct error *error)
{
    struct settings *settings = context;
    struct settings_values changed;
    const char *key;
    mutex_lock(&settings->lock);
    struct settings_values before = settings->values;
    enum error_code code = try_change(&before, change, size, &changed, &key, error);
    if (code == ERROR_NONE) {
        settings->values = changed;
        settings_server_options(settings, options->seed, options);
    }
    struct peers *peers = settings->peers;
    struct clients *clients = settings->clients;
    mutex_unlock(&settings->lock);
    if (code != ERROR_NONE)
        return code;
    if (settings->report != NULL)
        say_change(settings->report, change, size, &before, &changed);
    if (clock_differs(&before.faults, &changed.faults))
        spoil_clock(settings->report, &changed.faults.clock);
    if (peers != NULL) {
        peers_dial(peers, &changed.dials);
        peers_set_tls(peers, (enum tls_mode)changed.peer_tls);
        if (is_in_change("fault", change, size))
            peers_spoil(peers, &changed.faults);
    }
    if (clients != NULL) {
        clients_set_tls(clients, (enum tls_mode)changed.client_tls);
        if (is_in_change("notify-keyspace-events", change, size))
            clients_tell_keyspace(clients, changed.keyspace_classes);
        clients_protect(clients, changed.is_protected);
        const struct slow_log_bounds bounds = slow_log_bounds(&changed);
        clients_bound_slow_log(clients, &bounds);
        clients_bound_memory(clients, changed.clients_memory_bytes);
    }
    return ERROR_NONE;
}

void settings_clients_options(struct settings *settings, struct clients_options *options)
{
    const struct settings_values *values = &settings->values;
    *options = (struct clients_options){
        .configuration = &values->configuration,
        .limits = {(u32)values->max_key_bytes, (u32)values->max_value_bytes,
                   (u32)largest_answer(values)},
        .script_steps_max = (u32)values->script_max_steps,
        .script_memory_max = (u32)values->script_max_memory,
        .connections_max = (u32)values->max_clients,
        .host_connections_max = (u32)values->max_host_clients,
        .input_bytes_max = values->client_input_bytes,
        .output_bytes_max = values->client_output_bytes,
        .memory_bytes_max = values->clients_memory_bytes,
        .stall_ns_max = values->client_stall_timeout,
        .keyspace_classes = values->keyspace_classes,
        .slow_log = slow_log_bounds(values),
        .redirect = values->redirect,
        .is_protected = values->is_protected,
        .written_users = values->users,
        .password = {values->requirepass[0] != '\0',
                     sha256_of(values->requirepass, strlen(values->requirepass))},
        .tls_mode = (enum tls_mode)values->client_tls,
        .tls_clients_show = values->tls_auth_clients,
        .arguments_max = KV_ARGUMENTS_MAX + 1,
        .config_get = config_get,
        .config_check = settings_check,
        .config_context = settings,
    };
    (void)snprintf(options->sentinel_name, sizeof(options->sentinel_name), "%s",
                   values->sentinel_name[0] != '\0' ? values->sentinel_name : values->cluster_id);
}
