/* options.c - the configuration of a simulated cluster and the options of its servers.
 *
 * Options are the settings of cluster.conf, parsed by the same table. */
#include <stdio.h>
#include <string.h>

#include "server/settings/settings.h"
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
    return design <= CLUSTER_DISPATCH_MAILBOX;
}

/* A real server asks the operating system for this. */
static const struct config_key memory_key = {"memory-bytes", CONFIG_BYTES, CONFIG_RUNTIME,
                                             CONFIG_FIELD(struct server_options, memory_bytes), 1};

static enum error_code set_key(const struct config_key *key, void *values, const char *value,
                               struct error *error)
{
    const struct config_table table = {.keys = key, .count = 1};
    return config_set(&table, values, key->name, value, false, error);
}

/* Validates a setting of a module that is not simulated, such as the client port, and warns once.
 */
static enum error_code ignore_key(const struct config_key *key, const char *value,
                                  struct error *error)
{
    static bool has_warned[CONFIG_KEYS_MAX];
    const struct config_table *table = settings_table();
    struct settings_values scratch = {0};
    struct config_key settable = *key;
    settable.flags |= CONFIG_RUNTIME;
    enum error_code code = set_key(&settable, &scratch, value, error);
    kv_users_release(scratch.users);
    config_deinit(table, &scratch);
    if (code == ERROR_NONE && !has_warned[key - table->keys]) {
        has_warned[key - table->keys] = true;
        (void)fprintf(stderr, "raftsim: warning: %s has no effect in the simulator\n", key->name);
    }
    return code;
}

static enum error_code option_set(struct server_options *options, const char *name,
                                  const char *value, struct error *error)
{
    const struct config_key *key =
        strcmp(name, memory_key.name) == 0 ? &memory_key : config_find(settings_table(), name);
    if (key == NULL)
        return error_set(error, ERROR_CONFIG, "there is no option \"%s\"", name);
    if (!settings_is_server_option(key))
        return ignore_key(key, value, error);
    /* Released scenarios write 0 for the default, whereas cluster.conf writes it for no limit. */
    if (strcmp(key->name, "maxmemory") == 0 && strcmp(value, "0") == 0)
        value = "auto";
    else if (strcmp(key->name, "maxmemory") == 0 && strcmp(value, "18446744073709551615") == 0)
        value = "0"; /* their way to write no limit */
    /* Scenarios reach rare cases with sizes and timeouts that raftd refuses. */
    struct config_key unlimited = *key;
    unlimited.min = key->type == CONFIG_BYTES ? u64_min(key->min, 1) : 0;
    unlimited.max = key->size == sizeof(u32) ? UINT32_MAX : 0;
    return set_key(&unlimited, options, value, error);
}

/* Checks the timers only if they have changed: a scenario's header may set any. */
static enum error_code check_timers(const struct server_options *before,
                                    const struct server_options *after, struct error *error)
{
    if (after->heartbeat_ns == before->heartbeat_ns &&
        after->election_timeout_ns_min == before->election_timeout_ns_min &&
        after->election_timeout_ns_max == before->election_timeout_ns_max)
        return ERROR_NONE;
    if (after->heartbeat_ns < NS_PER_MS ||
        after->heartbeat_ns > after->election_timeout_ns_min / 2 ||
        after->election_timeout_ns_max > 60 * NS_PER_S)
        return error_set(error, ERROR_CONFIG,
                         "expected an election-timeout of up to 60s, and a heartbeat from 1ms to "
                         "half of its minimum");
    return ERROR_NONE;
}

enum error_code options_change(struct server_options *options, const char *key, const char *value,
                               struct error *error)
{
    struct server_options changed = *options;
    if (option_set(&changed, key, value, error) != ERROR_NONE ||
        check_timers(options, &changed, error) != ERROR_NONE)
        return error->code;
    *options = changed;
    return ERROR_NONE;
}

void options_reload(struct server_options *options, const struct server_options *from)
{
    settings_copy_runtime(options, from);
    options->memory_bytes = from->memory_bytes;
}

enum error_code cluster_option_check(const char *key, const char *value, struct error *error)
{
    struct server_options options = {0};
    return option_set(&options, key, value, error);
}

/* Where a simulated server differs from raftd's defaults. Small sizes make rare paths common: old
 * entries are read from the disk, and the log has many segments. Snapshots and background syncs
 * happen only on request. Existing scenarios depend on these values. */
static const struct cluster_option defaults[] = {
    {"leader-wait", "1s"},          {"forward-timeout", "2s"},
    {"message-bytes", "16KiB"},     {"window-bytes", "256KiB"},
    {"uncommitted-bytes", "16MiB"}, {"log-memory-bytes", "64KiB"},
    {"peer-mail-bytes", "4MiB"},    {"client-mail-bytes", "4MiB"},
    {"segment-bytes", "128KiB"},    {"snapshot-log-bytes", "1TiB"},
    {"snapshot-ratio", "0"},        {"trailing-entries", "0"},
    {"slow-sync", "0ms"},           {"background-sync", "0ms"},
    {"ttl-counts-outages", "no"}, /* its tick would shift the log indexes that scenarios name */
};

enum error_code options_of(const struct cluster_config *config, struct server_options *options,
                           struct error *error)
{
    *options = settings_server_defaults();
    for (size_t i = 0; i < ARRAY_LENGTH(defaults); i++)
        ASSERT(option_set(options, defaults[i].key, defaults[i].value, error) == ERROR_NONE);
    options->election_timeout_ns_min = config->election_timeout.min_ns;
    options->election_timeout_ns_max = config->election_timeout.max_ns;
    options->heartbeat_ns = config->heartbeat_ns;
    options->answer_bytes_max = config->port != NULL ? 32 * MIB : 64 * KIB;
    options->paper_only = config->paper;
    options->paper_strict = config->paper_strict;
    const struct server_options header = *options;
    for (u32 i = 0; i < config->option_count; i++) {
        const struct cluster_option *option = &config->options[i];
        enum error_code code = ERROR_NONE;
        if (config->port == NULL ||
            !config->port->check_setting(option->key, option->value, &code, error))
            code = option_set(options, option->key, option->value, error);
        if (code != ERROR_NONE)
            return code;
    }
    return check_timers(&header, options, error);
}
