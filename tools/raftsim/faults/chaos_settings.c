/* chaos_settings.c - settings that differ between seeds, between servers and over time. */
#include <string.h>

#include "tools/raftsim/faults/chaos_fault.h"

enum { CHOICES = 4 };

/* A healthy cluster must serve without errors under any combination of these. */
static const struct {
    const char *key;
    const char *values[CHOICES];
} settings[] = {
    {"segment-bytes", {"16KiB", "16KiB", "32KiB", "128KiB"}},
    {"log-memory-bytes", {"1KiB", "8KiB", "64KiB", "1MiB"}},
    {"message-bytes", {"512B", "2KiB", "4KiB", "4KiB"}},
    {"round-bytes", {"1KiB", "8KiB", "1MiB", "1MiB"}},
    {"snapshot-log-bytes", {"1KiB", "4KiB", "32KiB", "1024MiB"}},
    {"snapshot-ratio", {"0", "200", "1000", "3000"}},
    {"trailing-entries", {"0", "0", "3", "40"}},
    {"maxmemory", {"0", "0", "100000", "1200"}},
    {"memory-bytes", {"64MiB", "4096MiB", "65536MiB", "65536MiB"}},
    {"slow-sync", {"0ms", "0ms", "20ms", "200ms"}},
    {"heartbeat", {"25ms", "50ms", "50ms", "50ms"}},
    {"election-timeout", {"150ms..300ms", "150ms..300ms", "150ms..240ms", "210ms..300ms"}},
    {"read-lease", {"0ms", "20ms", "100ms", "250ms"}},
    {"message-entries", {"0", "0", "4", "16"}},
    {"background-sync", {"0ms", "1us", "1us", "1ms"}},
    {"ttl-counts-outages", {"no", "no", "no", "yes"}},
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
    configure(cluster, set, settings[which].key,
              settings[which].values[rng_range(rng, 0, CHOICES - 1)]);
}

void chaos_settings_init(struct cluster *cluster)
{
    struct rng rng;
    rng_init(&rng, world_stream(&cluster->world, "settings", 0));
    if (rng_chance(&rng, 1, 4))
        atomic_store(&cluster->servers[1].report.level,
                     rng_chance(&rng, 1, 2) ? REPORT_ERROR : REPORT_DEBUG);
    bool differ = rng_chance(&rng, 1, 2);
    if (world_stream(&cluster->world, "chunks", 0) % 4 == 0)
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
