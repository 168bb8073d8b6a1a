/* chaos_settings.c - settings that differ between seeds, between servers and over time. */
#include <string.h>

#include "tools/raftsim/faults/chaos_fault.h"

enum { CHOICES = 4 };

/* A healthy cluster must serve without errors under any combination of these. */
static const struct {
    const char *key;
    const char *values[CHOICES];
    const char *for_large_values; /* replaces them in such a run; NULL: nothing does */
} settings[] = {
    {"segment-bytes", {"16KiB", "16KiB", "32KiB", "128KiB"}, "512KiB"},
    {"log-memory-bytes", {"1KiB", "8KiB", "64KiB", "1MiB"}, NULL},
    {"message-bytes", {"512B", "2KiB", "4KiB", "4KiB"}, "64KiB"},
    {"round-bytes", {"1KiB", "8KiB", "1MiB", "1MiB"}, NULL},
    {"snapshot-log-bytes", {"1KiB", "4KiB", "32KiB", "1024MiB"}, NULL},
    {"snapshot-ratio", {"0", "200", "1000", "3000"}, NULL},
    {"trailing-entries", {"0", "0", "3", "40"}, NULL},
    {"maxmemory", {"0", "0", "100000", "1200"}, "0"},
    {"memory-bytes", {"64MiB", "4096MiB", "65536MiB", "65536MiB"}, NULL},
    {"slow-sync", {"0ms", "0ms", "20ms", "200ms"}, NULL},
    {"heartbeat", {"25ms", "50ms", "50ms", "50ms"}, NULL},
    {"election-timeout", {"150ms..300ms", "150ms..300ms", "150ms..240ms", "210ms..300ms"}, NULL},
    {"read-lease", {"0ms", "20ms", "100ms", "250ms"}, NULL},
    {"message-entries", {"0", "0", "4", "16"}, NULL},
    {"background-sync", {"0ms", "1us", "1us", "1ms"}, NULL},
    {"ttl-counts-outages", {"yes", "yes", "yes", "no"}, NULL},
};

/* The client port reads these when it starts. Its limits are small, so that they are reached. */
static const struct {
    const char *key;
    const char *values[CHOICES];
} port_settings[] = {
    {"clients-memory-bytes", {"1MiB", "1MiB", "1536KiB", "2MiB"}},
    {"client-output-bytes", {"16KiB", "128KiB", "512KiB", "512KiB"}},
    {"client-mail-bytes", {"256KiB", "256KiB", "4MiB", "4MiB"}},
    {"client-stall-timeout", {"1s", "1s", "2s", "4s"}},
    {"watch-history-bytes", {"256KiB", "256KiB", "256KiB", "4MiB"}},
    {"tracking-table-max-keys", {"4", "4", "1000", "1000"}},
    {"max-clients", {"8", "1000", "1000", "1000"}},
    {"publish-path", {"direct", "direct", "direct", "log"}},
    {"redis-mode", {"standalone", "standalone", "standalone", "cluster"}},
    {"shed-clients", {"yes", "yes", "no", "no"}},
    {"requirepass", {NULL, NULL, NULL, PORT_PASSWORD}},
    {"readonly-reads", {NULL, NULL, "local", "local"}},
    {"stop-grace", {"0ms", "200ms", "1s", "1s"}},
};

/* These make commands wait or fail, so they count as a fault while they last. */
static const struct {
    const char *key;
    const char *tight;
    const char *usual;
} limits[] = {
    {"window-bytes", "1KiB", "256KiB"},  {"uncommitted-bytes", "1KiB", "16MiB"},
    {"leader-wait", "0ms", "1s"},        {"forward-timeout", "10ms", "2s"},
    {"hold-feature-level", "yes", "no"},
};

static void configure(struct cluster *cluster, cluster_set set, const char *key, const char *value)
{
    if (strcmp(key, "read-lease") == 0 && !cluster->config.clocks_are_fair)
        return;
    if (strcmp(key, "segment-bytes") == 0 && chaos_has_sized_disks(cluster))
        return;
    for (server_id id = 1; id <= cluster->count; id++) {
        struct error error;
        if (cluster_set_has(set, id))
            ASSERT(cluster_configure(cluster, id, key, value, &error) == ERROR_NONE);
    }
}

static void draw_setting(struct cluster *cluster, struct rng *rng, cluster_set set, size_t which)
{
    const char *value = settings[which].values[rng_range(rng, 0, CHOICES - 1)];
    if (cluster->config.has_large_values && settings[which].for_large_values != NULL)
        value = settings[which].for_large_values;
    configure(cluster, set, settings[which].key, value);
}

void chaos_settings_add_port(struct cluster_config *config)
{
    struct rng rng;
    rng_init(&rng, config->seed ^ 0x706f7274ULL);
    config->has_large_values = rng_chance(&rng, 1, 2);
    for (size_t i = 0; i < ARRAY_LENGTH(port_settings); i++) {
        const char *value = port_settings[i].values[rng_range(&rng, 0, CHOICES - 1)];
        if (value != NULL)
            config->options[config->option_count++] =
                (struct cluster_option){port_settings[i].key, value};
    }
}

void chaos_settings_init(struct cluster *cluster)
{
    struct rng rng;
    rng_init(&rng, world_stream(&cluster->world, "settings", 0));
    if (rng_chance(&rng, 1, 4))
        atomic_store(&cluster->servers[1].report.level,
                     rng_chance(&rng, 1, 2) ? REPORT_ERROR : REPORT_DEBUG);
    bool differ = rng_chance(&rng, 1, 2);
    if (world_stream(&cluster->world, "chunks", 0) % 4 == 0 && !cluster->config.has_large_values)
        cluster->chunk_bytes = 24 << world_stream(&cluster->world, "chunks", 1) % 3;
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
        draw_setting(cluster, &rng, ~(cluster_set)0, i);
        if (differ)
            draw_setting(cluster, &rng, rng_next(&rng), i);
    }
}

static void settings_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    cluster_set set = chaos_some(fault);
    if (fault->kind == CHAOS_SETTINGS) {
        for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
            if (rng_chance(&fault->rng, 1, 2))
                draw_setting(cluster, &fault->rng, set, i);
        }
        return;
    }
    fault->struck = set;
    for (size_t i = 0; i < ARRAY_LENGTH(limits); i++) {
        if (rng_chance(&fault->rng, 1, 2))
            configure(cluster, set, limits[i].key, limits[i].tight);
    }
    chaos_constrain(fault);
}

static void settings_end(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    if (fault->kind != CHAOS_LIMITS)
        return;
    cluster_set limited = chaos_struck(fault->plan, CHAOS_LIMITS, CHAOS_LIMITS);
    for (size_t i = 0; i < ARRAY_LENGTH(limits); i++)
        configure(cluster, fault->struck & ~limited, limits[i].key, limits[i].usual);
    chaos_constrain(fault);
}

const struct chaos_family chaos_settings = {settings_begin, settings_end};
