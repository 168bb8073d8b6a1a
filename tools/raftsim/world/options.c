/* options.c - the configuration of a simulated cluster and the options of its servers. */
#include <stdlib.h>
#include <string.h>

#include "tools/raftsim/world/inside.h"

void cluster_config_init(struct cluster_config *config)
{
    *config = (struct cluster_config){
        .servers = 3,
        .design = CLUSTER_PER_STATE,
        .seed = 42,
        .election_timeout = {150 * NS_PER_MS, 300 * NS_PER_MS},
        .heartbeat_ns = 50 * NS_PER_MS,
        .latency = {1 * NS_PER_MS, 5 * NS_PER_MS},
        .disk_sync = {100 * NS_PER_US, 2 * NS_PER_MS},
    };
}

bool cluster_design_supported(enum cluster_design design)
{
    return design <= CLUSTER_MIXED;
}

/* X(key, field of struct server_options, what it is) */
#define OPTIONS(X)                                             \
    X("maxmemory", maxmemory, AMOUNT_NUMBER)                   \
    X("leader-wait", leader_wait_ns, AMOUNT_TIME)              \
    X("forward-timeout", forward_timeout_ns, AMOUNT_TIME)      \
    X("read-lease", read_lease_ns, AMOUNT_TIME)                \
    X("message-bytes", message_bytes_max, AMOUNT_SIZE)         \
    X("message-entries", message_entries_max, AMOUNT_NUMBER)   \
    X("window-bytes", window_bytes_max, AMOUNT_SIZE)           \
    X("round-bytes", round_bytes_max, AMOUNT_SIZE)             \
    X("uncommitted-bytes", uncommitted_bytes_max, AMOUNT_SIZE) \
    X("log-memory-bytes", log_memory_bytes_max, AMOUNT_SIZE)   \
    X("peer-mail-bytes", peer_mail_bytes_max, AMOUNT_SIZE)     \
    X("client-mail-bytes", client_mail_bytes_max, AMOUNT_SIZE) \
    X("segment-bytes", segment_bytes, AMOUNT_SIZE)             \
    X("snapshot-log-bytes", snapshot_log_bytes, AMOUNT_SIZE)   \
    X("snapshot-ratio", snapshot_ratio_percent, AMOUNT_NUMBER) \
    X("trailing-entries", trailing_entries, AMOUNT_NUMBER)     \
    X("memory-bytes", memory_bytes, AMOUNT_SIZE)               \
    X("background-sync", background_sync_ns, AMOUNT_TIME)      \
    X("slow-sync", slow_sync_ns, AMOUNT_TIME)

enum amount { AMOUNT_TIME, AMOUNT_SIZE, AMOUNT_NUMBER };

/* Snapshots are taken by those scenarios that ask for them. */
#define NO_SNAPSHOTS (1024ULL * 1024 * MIB)

static const struct {
    const char *word;
    u64 factor;
    bool time;
} units[] = {{"", 1, false},       {"B", 1, false},         {"KiB", KIB, false},
             {"MiB", MIB, false},  {"us", NS_PER_US, true}, {"ms", NS_PER_MS, true},
             {"s", NS_PER_S, true}};

static bool parse_amount(const char *text, enum amount kind, u64 *amount)
{
    char *end = NULL;
    bool time = kind == AMOUNT_TIME;
    if (*text < '0' || *text > '9')
        return false;
    unsigned long long number = strtoull(text, &end, 10);
    *amount = number;
    if (kind == AMOUNT_NUMBER)
        return *end == '\0';
    for (size_t i = 0; i < ARRAY_LENGTH(units); i++) {
        if (strcmp(end, units[i].word) == 0 && units[i].time == time)
            return !__builtin_mul_overflow(number, units[i].factor, amount) &&
                   (*amount > 0 || time);
    }
    return false;
}

static enum error_code option_set(struct server_options *options, const char *key,
                                  const char *value, struct error *error)
{
    const struct {
        const char *key;
        u64 *field;
        enum amount kind;
    } table[] = {
#define X(key, field, kind) {key, &options->field, kind},
        OPTIONS(X)
#undef X
    };
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        if (strcmp(key, table[i].key) != 0)
            continue;
        if (parse_amount(value, table[i].kind, table[i].field))
            return ERROR_NONE;
        return error_set(error, ERROR_CONFIG, "option %s: \"%s\" is not %s", key, value,
                         table[i].kind == AMOUNT_TIME   ? "a time such as 250ms"
                         : table[i].kind == AMOUNT_SIZE ? "a size such as 64KiB"
                                                        : "a number");
    }
    return error_set(error, ERROR_CONFIG, "there is no option \"%s\"", key);
}

enum error_code options_change(struct server_options *options, const char *key, const char *value,
                               struct error *error)
{
    struct server_options changed = *options;
    char low[32];
    char high[32];
    bool valid;
    if (strcmp(key, "heartbeat") == 0)
        valid = parse_amount(value, AMOUNT_TIME, &changed.heartbeat_ns);
    else if (strcmp(key, "election-timeout") == 0)
        valid = sscanf(value, "%31[^.]..%31s", low, high) == 2 &&
                parse_amount(low, AMOUNT_TIME, &changed.election_timeout_ns_min) &&
                parse_amount(high, AMOUNT_TIME, &changed.election_timeout_ns_max);
    else
        return option_set(options, key, value, error);
    if (!valid || changed.heartbeat_ns < NS_PER_MS ||
        changed.heartbeat_ns > changed.election_timeout_ns_min / 2 ||
        changed.election_timeout_ns_min > changed.election_timeout_ns_max ||
        changed.election_timeout_ns_max > 60 * NS_PER_S)
        return error_set(error, ERROR_CONFIG,
                         "option %s: \"%s\" is invalid, expected an election-timeout such as "
                         "150ms..300ms, up to 60s, and a heartbeat from 1ms to half its minimum",
                         key, value);
    *options = changed;
    return ERROR_NONE;
}

void options_reload(struct server_options *options, const struct server_options *from)
{
    const struct server_options fixed = *options;
#define X(key, field, kind) options->field = from->field;
    OPTIONS(X)
#undef X
    options->heartbeat_ns = from->heartbeat_ns;
    options->election_timeout_ns_min = from->election_timeout_ns_min;
    options->election_timeout_ns_max = from->election_timeout_ns_max;
    options->segment_bytes = fixed.segment_bytes;
    options->log_memory_bytes_max = fixed.log_memory_bytes_max;
    options->peer_mail_bytes_max = fixed.peer_mail_bytes_max;
    options->client_mail_bytes_max = fixed.client_mail_bytes_max;
}

enum error_code cluster_option_check(const char *key, const char *value, struct error *error)
{
    struct server_options options;
    return option_set(&options, key, value, error);
}

enum error_code options_of(const struct cluster_config *config, struct server_options *options,
                           struct error *error)
{
    *options = (struct server_options){
        .election_timeout_ns_min = config->election_timeout.min_ns,
        .election_timeout_ns_max = config->election_timeout.max_ns,
        .heartbeat_ns = config->heartbeat_ns,
        .leader_wait_ns = 1 * NS_PER_S,
        .forward_timeout_ns = 2 * NS_PER_S,
        .message_bytes_max = 16 * KIB,
        .answer_bytes_max = 64 * KIB,
        .window_bytes_max = 256 * KIB,
        .round_bytes_max = 1 * MIB,
        .uncommitted_bytes_max = 16 * MIB,
        .log_memory_bytes_max = 64 * KIB, /* small: old entries are read from the disk */
        .peer_mail_bytes_max = 4 * MIB,
        .client_mail_bytes_max = 4 * MIB,
        .segment_bytes = 128 * KIB, /* small: many segments */
        .snapshot_log_bytes = NO_SNAPSHOTS,
    };
    for (u32 i = 0; i < config->option_count; i++) {
        if (option_set(options, config->options[i].key, config->options[i].value, error) !=
            ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}
