/* settings_table.c - every setting, with the field that it sets, its default and its limits.
 *
 * cluster.conf describes the settings. CONFIG GET lists them in the order of the rows. */
#include <string.h>

#include "common/credentials.h"
#include "common/redis_hints.h"
#include "server/rules/requests/read_lease.h"
#include "server/settings/settings.h"
#include "server/settings/settings_lines.h"

enum { RUNTIME = CONFIG_RUNTIME, BUDGET = CONFIG_RUNTIME | CONFIG_AUTO, PATH_LENGTH_MAX = 4095 };

static const char *const level_words[] = {"error", "warn", "info", "debug", NULL};
static const char *const tls_words[] = {"off", "offer", "require", NULL}; /* enum tls_mode */
static const char *const version_words[] = {"7.0", "7.4", NULL};          /* redis_version */
static const char *const path_words[] = {"direct", "log", NULL};          /* publish_path */
static const char *const read_words[] = {"linearizable", "local", NULL};  /* readonly_reads */
static const char *const format_words[] = {"logfmt", "json", NULL};

/* A row is TYPE(name, flags, field of struct settings_values, default, minimum, maximum). */
#define ROW(type, name, flags, field, text, ...)               \
    {name,        type,                                        \
     flags,       CONFIG_FIELD(struct settings_values, field), \
     __VA_ARGS__, .fallback = (text)}
#define NUMBER(...)   ROW(CONFIG_U64, __VA_ARGS__)
#define BYTES(...)    ROW(CONFIG_BYTES, __VA_ARGS__)
#define DURATION(...) ROW(CONFIG_DURATION, __VA_ARGS__)
#define STRING(...)   ROW(CONFIG_STRING, __VA_ARGS__)
#define YES_NO(...)   ROW(CONFIG_BOOL, __VA_ARGS__, 0)
#define WORD(name, flags, field, text, list) \
    ROW(CONFIG_WORD, name, flags, field, text, .words = (list))
#define CUSTOM(name, flags, field, text, how) \
    ROW(CONFIG_LINE, name, flags, field, text, .syntax = &(how))
/* Its parser receives all of struct settings_values. */
#define LINE(name, flags, how) \
    {name, CONFIG_LINE, flags, .size = sizeof(struct settings_values), .syntax = &(how)}
/* Sets FIELD_min and FIELD_max. config_init asserts that they are adjacent. */
#define AT(field) offsetof(struct settings_values, field)
#define RANGE(name, flags, field, text, min, max)     \
    {name,                                            \
     CONFIG_DURATION_RANGE,                           \
     flags,                                           \
     AT(field##_min),                                 \
     AT(field##_max) + sizeof(u64) - AT(field##_min), \
     min,                                             \
     max,                                             \
     .fallback = (text)}

static const struct config_key keys[] = {
    STRING("cluster-id", CONFIG_REQUIRED, cluster_id, "mailraft", 1, CLUSTER_ID_SIZE - 1),
    LINE("server", CONFIG_REPEATED | CONFIG_REQUIRED, settings_server_syntax),
    STRING("peer-bind", 0, peer_bind, "", 0, ADDRESS_SIZE - 9),
    STRING("client-bind", 0, client_bind, "", 0, ADDRESS_SIZE - 9),
    CUSTOM("announce", CONFIG_REPEATED, clients.announced, NULL, settings_announce_syntax),
    CUSTOM("dial", CONFIG_REPEATED | RUNTIME, dials, NULL, settings_dial_syntax),
    LINE("fault", CONFIG_REPEATED | RUNTIME, settings_fault_syntax),
    RANGE("election-timeout", RUNTIME, server.election_timeout_ns, "150ms..300ms", 10 * NS_PER_MS,
          60 * NS_PER_S),
    DURATION("heartbeat", RUNTIME, server.heartbeat_ns, "50ms", NS_PER_MS, 30 * NS_PER_S),
    CUSTOM("leader-priority", RUNTIME, server.priorities, "1", settings_priority_syntax),
    DURATION("read-lease", RUNTIME, server.read_lease_ns, "0ms", 0, READ_LEASE_NS_MAX),
    WORD("readonly-reads", RUNTIME, clients.readonly_reads, "linearizable", read_words),
    YES_NO("hold-feature-level", RUNTIME, server.holds_feature_level, "no"),
    YES_NO("ttl-counts-outages", RUNTIME, server.ttl_counts_outages, "yes"),
    DURATION("leader-wait", RUNTIME, server.leader_wait_ns, "2s", 0, 60 * NS_PER_S),
    DURATION("forward-timeout", RUNTIME, server.forward_timeout_ns, "5s", 10 * NS_PER_MS,
             600 * NS_PER_S),
    DURATION("stop-timeout", RUNTIME, stop_timeout, "5s", 0, 600 * NS_PER_S),
    DURATION("stop-grace", RUNTIME, stop_grace, "1s", 0, 600 * NS_PER_S),
    BYTES("message-bytes", RUNTIME, server.message_bytes_max, "1MiB", KIB, 32 * MIB),
    NUMBER("message-entries", RUNTIME, server.message_entries_max, "0", 0, 1000000),
    BYTES("window-bytes", RUNTIME, server.window_bytes_max, "8MiB", KIB, 1024 * MIB),
    BYTES("round-bytes", RUNTIME, server.round_bytes_max, "1MiB", KIB, 1024 * MIB),
    BYTES("uncommitted-bytes", RUNTIME, server.uncommitted_bytes_max, "64MiB", KIB, 1024 * MIB),
    BYTES("log-memory-bytes", 0, server.log_memory_bytes_max, "64MiB", 0, 64 * 1024 * MIB),
    BYTES("segment-bytes", 0, server.segment_bytes, "64MiB", 64 * KIB, 1024 * MIB),
    BYTES("snapshot-log-bytes", RUNTIME, server.snapshot_log_bytes, "64MiB", KIB,
          1024 * 1024 * MIB),
    NUMBER("snapshot-ratio", RUNTIME, server.snapshot_ratio_percent, "200", 0, 10000),
    DURATION("snapshot-apply-time", RUNTIME, server.snapshot_apply_ns, "5s", 0, 3600 * NS_PER_S),
    NUMBER("trailing-entries", RUNTIME, server.trailing_entries, "4096", 0, 1000000000),
    DURATION("slow-sync", RUNTIME, server.slow_sync_ns, "200ms", 0, 600 * NS_PER_S),
    DURATION("background-sync", RUNTIME, server.background_sync_ns, "500us", 0, 600 * NS_PER_S),
    BYTES("peer-mail-bytes", 0, server.peer_mail_bytes_max, "64MiB", 64 * KIB, 4096 * MIB),
    BYTES("client-mail-bytes", 0, server.client_mail_bytes_max, "64MiB", 64 * KIB, 4096 * MIB),
    BYTES("peer-queue-bytes", 0, peers.queue_bytes_max, "64MiB", 64 * KIB, 4096 * MIB),
    RANGE("reconnect", 0, peers.reconnect_ns, "5ms..500ms", NS_PER_MS, 60 * NS_PER_S),
    DURATION("handshake-timeout", 0, peers.handshake_ns_max, "2s", 10 * NS_PER_MS, 60 * NS_PER_S),
    NUMBER("max-clients", RUNTIME, clients.connections_max, "20000", 1, 1000000),
    NUMBER("max-clients-per-address", 0, clients.host_connections_max, "0", 0, 1000000),
    CUSTOM("maxmemory", RUNTIME, server.maxmemory, "auto", settings_maxmemory_syntax),
    CUSTOM("maxmemory-policy", RUNTIME, server.eviction.policy, "noeviction",
           settings_policy_syntax),
    CUSTOM("eviction-databases", RUNTIME, server.eviction.spared, "all", settings_databases_syntax),
    BYTES("max-key-bytes", RUNTIME, clients.limits.key_bytes_max, "64KiB", 1, 16 * MIB),
    BYTES("max-value-bytes", RUNTIME, clients.limits.value_bytes_max, "32MiB", 1, 32 * MIB),
    BYTES("max-answer-bytes", BUDGET, clients.budgets.reply_bytes, "auto", KIB, 1024 * MIB),
    NUMBER("command-max-steps", BUDGET, clients.budgets.command_steps, "auto", 10000, 4000000000),
    BYTES("command-max-memory", BUDGET, clients.budgets.command_memory_bytes, "auto", MIB,
          4095 * MIB),
    NUMBER("script-max-steps", BUDGET, clients.budgets.script_steps, "auto", 10000, 4000000000),
    BYTES("script-max-memory", BUDGET, clients.budgets.script_memory_bytes, "auto", MIB,
          1024 * MIB),
    BYTES("client-input-bytes", RUNTIME, clients.input_bytes_max, "33MiB", KIB, 1024 * MIB),
    BYTES("client-output-bytes", 0, clients.output_bytes_max, "128MiB", KIB, 1024 * MIB),
    BYTES("clients-memory-bytes", RUNTIME, clients.memory_bytes_max, "512MiB", MIB,
          1024 * 1024 * MIB),
    DURATION("client-stall-timeout", 0, clients.stall_ns_max, "60s", 100 * NS_PER_MS,
             86400 * NS_PER_S),
    NUMBER("timeout", RUNTIME, clients.idle_timeout_s, "0", 0, INT32_MAX),
    BYTES("watch-history-bytes", 0, watch_history_bytes, "16MiB", 0, 64 * 1024 * MIB),
    NUMBER("tracking-table-max-keys", RUNTIME, clients.tracked_keys_max, "1000000", 0, INT32_MAX),
    WORD("publish-path", 0, clients.publish_path, "direct", path_words),
    CUSTOM("notify-keyspace-events", RUNTIME, clients.keyspace_classes, NULL,
           settings_keyspace_syntax),
    CUSTOM("slowlog-log-slower-than", RUNTIME, clients.slow_log.us_min, "10000",
           settings_slow_syntax),
    NUMBER("slowlog-max-len", RUNTIME, clients.slow_log.length_max, "128", 0, SLOW_LENGTH_MAX),
    CUSTOM("redis-mode", 0, clients.mode, "standalone", settings_mode_syntax),
    WORD("redis-version", 0, clients.version, "7.4", version_words),
    YES_NO("shed-clients", RUNTIME, clients.sheds_clients, "yes"),
    CUSTOM("sentinel-port", 0, clients.sentinel.port, "0", settings_sentinel_port_syntax),
    YES_NO("sentinel-open", 0, clients.sentinel.is_open, "no"),
    STRING("sentinel-name", 0, sentinel_name, "", 0, CLUSTER_ID_SIZE - 1),
    YES_NO("admin-port", 0, admin_port, "no"),
    YES_NO("redirect", 0, clients.redirect, "no"),
    STRING("requirepass", CONFIG_SECRET, requirepass, "", 0, CREDENTIAL_SIZE - 1),
    STRING("requirepass-file", 0, requirepass_file, "", 0, PATH_LENGTH_MAX),
    LINE("user", CONFIG_REPEATED, settings_user_syntax),
    STRING("aclfile", 0, acl_file, "", 0, PATH_LENGTH_MAX),
    LINE("cluster-secret", CONFIG_SECRET, settings_secret_syntax),
    STRING("cluster-secret-file", 0, cluster_secret_file, "", 0, PATH_LENGTH_MAX),
    YES_NO("insecure", 0, is_insecure, "no"),
    YES_NO("protected-mode", RUNTIME, clients.logins.is_protected, "yes"),
    STRING("tls-cert-file", 0, tls_cert_file, "", 0, PATH_LENGTH_MAX),
    STRING("tls-key-file", 0, tls_key_file, "", 0, PATH_LENGTH_MAX),
    STRING("tls-ca-cert-file", 0, tls_ca_cert_file, "", 0, PATH_LENGTH_MAX),
    STRING("tls-client-ca-cert-file", 0, tls_client_ca_cert_file, "", 0, PATH_LENGTH_MAX),
    WORD("client-tls", RUNTIME, clients.secure.mode, "off", tls_words),
    WORD("peer-tls", RUNTIME, peers.tls_mode, "off", tls_words),
    YES_NO("tls-auth-clients", 0, clients.secure.asks_for_certificates, "no"),
    STRING("http-base", 0, http_base, "", 0, ADDRESS_SIZE - 1),
    STRING("http-bind", 0, http_bind, "", 0, ADDRESS_SIZE - 1),
    STRING("http-token-file", 0, http_token_file, "", 0, PATH_LENGTH_MAX),
    WORD("log-level", RUNTIME, log_level, "info", level_words),
    WORD("log-format", 0, log_format, "logfmt", format_words),
};

static const struct config_table table = {keys, ARRAY_LENGTH(keys), redis_hint_for_setting};

const struct config_table *settings_table(void)
{
    return &table;
}

static_assert(AT(server) == 0, "a row's offset is also valid in a struct server_options");

bool settings_is_server_option(const struct config_key *key)
{
    return key->offset + key->size <= sizeof(struct server_options);
}

struct server_options settings_server_defaults(void)
{
    struct server_options options = {0};
    for (size_t i = 0; i < table.count; i++) {
        if (settings_is_server_option(&keys[i]))
            config_init(&(struct config_table){.keys = &keys[i], .count = 1}, &options);
    }
    return options;
}

void settings_copy_runtime(struct server_options *to, const struct server_options *from)
{
    for (const struct config_key *key = keys; key < keys + table.count; key++) {
        if (settings_is_server_option(key) && (key->flags & CONFIG_RUNTIME) != 0)
            memcpy((u8 *)to + key->offset, (const u8 *)from + key->offset, key->size);
    }
}
