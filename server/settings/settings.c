/* settings.c - see settings.h. */
#include "server/settings/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/memory.h"
#include "common/value.h"

void settings_init(struct settings *settings)
{
    *settings = (struct settings){0};
    mutex_init(&settings->lock);
    config_init(settings_table(), &settings->values);
}

void settings_deinit(struct settings *settings)
{
    kv_users_release(settings->values.users);
    config_deinit(settings_table(), &settings->values);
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
           (key->type != CONFIG_LINE || key->syntax->format != NULL);
}

/* ---- reading ---- */

static bool secret_differs(struct settings *settings, const struct settings_values *file,
                           const struct config_key *key)
{
    bool differs = false;
    mutex_lock(&settings->lock);
    const struct settings_values *now = &settings->values;
    if (strcmp(key->name, "requirepass") == 0)
        differs = strcmp(now->requirepass, file->requirepass) != 0;
    else if (strcmp(key->name, "cluster-secret") == 0)
        differs = !peer_secrets_are_equal(&now->peers.secrets, &file->peers.secrets);
    else if (strcmp(key->name, "user") == 0)
        differs = (now->users != NULL ? now->users->digest : 0) !=
                  (file->users != NULL ? file->users->digest : 0);
    mutex_unlock(&settings->lock);
    return differs;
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
    config_format(key, &settings->values, &now);
    mutex_unlock(&settings->lock);
    config_format(key, file, &wanted);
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
    file.values.size_defaults.host_is_small = settings->values.size_defaults.host_is_small;
    file.values.size_defaults.host_bytes = settings->values.size_defaults.host_bytes;
    mutex_unlock(&settings->lock);
    (void)!config_load(settings_table(), &overridden.values, path, &ignored);
    enum error_code code = settings_load_all(&file, path, given, error);
    for (size_t i = 0; code == ERROR_NONE && i < settings_table()->count; i++) {
        const struct config_key *key = &settings_table()->keys[i];
        if (has_value(key))
            compare_key(settings,
                        config_has_key(given, key->name) ? &overridden.values : &file.values, key,
                        differs, context);
        else if (secret_differs(settings, &file.values, key))
            differs(context, key, NULL, NULL);
    }
    if (code == ERROR_NONE) {
        mutex_lock(&settings->lock);
        settings->reread = file.values.configuration;
        /* A new line that equals the current default is no difference, but it fixes the size. */
        settings->values.size_defaults.for_input &= file.values.size_defaults.for_input;
        settings->values.size_defaults.for_value &= file.values.size_defaults.for_value;
        if (file.values.size_defaults.memory_bytes == 0)
            settings->values.size_defaults.memory_bytes = 0;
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
    return values->clients.input_bytes_max + 64 * KIB;
}

/* But a server takes what its log's files can hold, whatever its own clients may send. */
static u64 largest_frame(const struct settings_values *values)
{
    return u64_max(largest_payload(values), values->server.segment_bytes) + 64 * KIB;
}

void settings_limits(const struct settings *settings, struct member_limits *limits)
{
    const struct settings_values *values = &settings->values;
    *limits = (struct member_limits){.command_bytes = values->clients.input_bytes_max,
                                     .key_bytes = values->clients.limits.key_bytes_max,
                                     .value_bytes = values->clients.limits.value_bytes_max,
                                     .frame_bytes = largest_frame(values)};
}

void settings_server_options(const struct settings *settings, u64 seed,
                             struct server_options *options)
{
    const struct settings_values *values = &settings->values;
    *options = values->server;
    options->design = settings->design;
    options->memory_bytes = settings->memory_bytes;
    options->answer_bytes_max = largest_payload(values);
    options->record_bytes_max = /* see limits_transaction_bytes */
        u64_max(largest_payload(values), values->server.segment_bytes / 2 + 64 * KIB);
    options->seed = seed;
}

/* As long as bytes may stay unacknowledged before TCP gives a connection up. */
static const u64 FRAME_STALL_NS_MAX = 5 * NS_PER_S;

void settings_peers_options(const struct settings *settings, struct peers_options *options)
{
    const struct settings_values *values = &settings->values;
    *options = values->peers;
    options->configuration = &values->configuration;
    options->dials = &values->dials;
    options->faults = &values->faults;
    options->frame_bytes_max = largest_frame(values);
    options->pulse_ns = values->server.heartbeat_ns;
    options->pulse_ns_max = PULSE_TIMEOUTS * values->server.election_timeout_ns_max;
    options->stall_ns_max = FRAME_STALL_NS_MAX;
}

static u32 config_get(void *context, const char *pattern, struct buffer *to)
{
    struct settings *settings = context;
    struct kv_argument wanted = {(const u8 *)pattern, (u32)strlen(pattern)};
    struct buffer text;
    buffer_init(&text);
    u32 count = 0;
    mutex_lock(&settings->lock);
    for (size_t i = 0; i < settings_table()->count; i++) {
        const struct config_key *key = &settings_table()->keys[i];
        if (!has_value(key) || !kv_glob_match_word(&wanted, key->name))
            continue;
        if (strcmp(key->name, "maxmemory") == 0 || strcmp(key->name, "maxmemory-policy") == 0 ||
            strcmp(key->name, "eviction-databases") == 0)
            continue; /* the client port reports the replicated value */
        buffer_clear(&text);
        if (strcmp(key->name, "notify-keyspace-events") != 0 || settings->clients == NULL ||
            !clients_format_replicated_keyspace(settings->clients, &text))
            config_format(key, &settings->values, &text);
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
    const struct config_key *found = config_find(settings_table(), key);
    if (found == NULL || !has_value(found))
        return error_set(error, ERROR_CONFIG, "unknown or unreadable setting \"%s\"", key);
    struct buffer text;
    buffer_init(&text);
    mutex_lock(&settings->lock);
    config_format(found, &settings->values, &text);
    mutex_unlock(&settings->lock);
    (void)snprintf(value, size, "%.*s", (int)text.size, (const char *)text.data);
    buffer_deinit(&text);
    return ERROR_NONE;
}

/* ---- at run time ---- */

void settings_change(struct buffer *change, const char *key, const char *value, const char *who)
{
    buffer_append(change, key, strlen(key) + 1);
    buffer_append(change, value, strlen(value) + 1);
    buffer_append(change, who, strlen(who) + 1);
}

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

/* A setting that needs a restart accepts the value that it has. */
static bool confirms_fixed_value(const struct settings_values *values, const char *name,
                                 const char *value)
{
    const struct config_key *key = config_find(settings_table(), name);
    if (key == NULL || (key->flags & CONFIG_RUNTIME) != 0 || !has_value(key))
        return false;
    struct buffer text = {};
    config_format(key, values, &text);
    buffer_append(&text, "", 1);
    bool is_equal = strcmp((const char *)text.data, value) == 0;
    buffer_deinit(&text);
    return is_equal;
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
        if (!confirms_fixed_value(values, *key, value) &&
            config_set(settings_table(), changed, *key, value, true, error) != ERROR_NONE)
            return error->code;
    }
    changed->size_defaults.for_input &= !is_in_change("client-input-bytes", change, size);
    changed->size_defaults.for_value &= !is_in_change("max-value-bytes", change, size);
    if (is_in_change("clients-memory-bytes", change, size))
        changed->size_defaults.memory_bytes = 0;
    size_defaults_apply(changed);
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
        const struct config_key *key = config_find(settings_table(), name);
        struct buffer text;
        buffer_init(&text);
        config_format(key, before, &text);
        buffer_append_string(&text, "\" -> \"");
        config_format(key, now, &text);
        REPORT(report, REPORT_INFO, "raftd", "%s \"%.*s\", by %s", key->name, (int)text.size,
               (const char *)text.data, who < change + size ? who : "an unknown client");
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
    struct member_limits limits;
    settings_limits(settings, &limits);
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
        peers_set_limits(peers, &limits);
        peers_set_tls(peers, changed.peers.tls_mode);
        if (is_in_change("fault", change, size))
            peers_spoil(peers, &changed.faults);
    }
    if (clients != NULL) {
        clients_set_tls(clients, changed.clients.secure.mode);
        if (is_in_change("notify-keyspace-events", change, size))
            clients_tell_keyspace(clients, changed.clients.keyspace_classes);
        changed.clients.leader_wait_ns = changed.server.leader_wait_ns;
        changed.clients.election_ns = changed.server.election_timeout_ns_max;
        changed.clients.window_period_ns = changed.server.election_timeout_ns_min;
        clients_tune(clients, &changed.clients);
        clients_protect(clients, changed.clients.logins.is_protected);
        clients_bound_slow_log(clients, &changed.clients.slow_log);
        clients_set_budgets(clients, &changed.clients.budgets);
        clients_bound_memory(clients, changed.clients.memory_bytes_max);
    }
    return ERROR_NONE;
}

void settings_clients_options(struct settings *settings, struct clients_options *options)
{
    const struct settings_values *values = &settings->values;
    *options = values->clients;
    options->configuration = &values->configuration;
    options->reply_bytes_min = values->clients.limits.value_bytes_max + KIB;
    options->limits.answer_bytes_max = (u32)options->reply_bytes_min;
    options->leader_wait_ns = values->server.leader_wait_ns;
    options->election_ns = values->server.election_timeout_ns_max;
    options->window_bytes_max = values->server.client_mail_bytes_max / COMMAND_WINDOW_PARTS;
    options->window_period_ns = values->server.election_timeout_ns_min;
    options->logins.acl_file = values->acl_file;
    options->logins.password = settings_password(values);
    options->arguments_max = KV_ARGUMENTS_MAX + 1;
    options->config.get = config_get;
    options->config.check = settings_check;
    options->config.context = settings;
    (void)snprintf(options->sentinel.name, sizeof(options->sentinel.name), "%s",
                   values->sentinel_name[0] != '\0' ? values->sentinel_name : values->cluster_id);
}
