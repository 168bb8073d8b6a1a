/* cache.c - see cache.h. */
#include "tools/raftsim/clients/cache.h"

#include <stdio.h>

#include "tools/raftsim/checks/checks_see.h"

constexpr u64 KEYS = 60;
constexpr u32 PIPELINE = 8;
constexpr int VALUE_SIZE_MAX = 300;

struct cache_client {
    struct client *client;
    struct rng rng;
    server_id via;
    u64 interval_ns;
    u64 until_ns;
    u64 sent; /* commands so far */
};

static const char *pick(struct rng *rng, const char *const words[static 6])
{
    return words[rng_range(rng, 0, 5)];
}

static const char *const policies[] = {"allkeys-lru",  "allkeys-lru",  "allkeys-lru",
                                       "volatile-lru", "volatile-lru", "noeviction"};

/* Changes the files of some servers, as a rolling change does. */
static void configure(struct cluster *cluster, struct rng *rng, cluster_set servers)
{
    static const char *const databases[] = {"all", "all", "all", "0,1", "0", "1"};
    const char *policy = pick(rng, policies);
    const char *listed = pick(rng, databases);
    for (server_id id = 1; id <= cluster->count; id++) {
        struct error error;
        if (!cluster_set_has(servers, id))
            continue;
        ASSERT(cluster_configure(cluster, id, "maxmemory-policy", policy, &error) == ERROR_NONE);
        ASSERT(cluster_configure(cluster, id, "eviction-databases", listed, &error) == ERROR_NONE);
    }
}

static void format_command(struct cache_client *self, char *line, size_t size)
{
    static const char *const databases[] = {"auto", "keep", "65535", "1", "1", "2"};
    struct rng *rng = &self->rng;
    u64 key = rng_range(rng, 0, rng_range(rng, 0, KEYS));
    u64 dice = self->sent++ == 0 ? 0 : rng_range(rng, 0, 99);
    int width = (int)rng_range(rng, 1, VALUE_SIZE_MAX);
    if (dice < 2) {
        const char *policy = rng_chance(rng, 1, 4) ? "auto" : pick(rng, policies);
        const char *listed = pick(rng, databases);
        (void)snprintf(line, size, "raft.eviction %s %s " U64, policy, listed,
                       rng_range(rng, 1000, 9000));
    } else if (dice < 25) {
        (void)snprintf(line, size, "set cache" U64 " %0*" PRIu64, key, width, self->sent);
    } else if (dice < 55) {
        (void)snprintf(line, size, "set cache" U64 " %0*" PRIu64 " px " U64, key, width, self->sent,
                       rng_range(rng, 500, 3000));
    } else if (dice < 65) {
        (void)snprintf(line, size, "persist cache" U64, key);
    } else {
        (void)snprintf(line, size, "get cache" U64, key);
    }
}

static void send_line(struct client *client, server_id via, const char *line)
{
    const struct client_request request = {
        .op = CLIENT_COMMAND, .via = via, .key = line, .value = ""};
    client_send(client, &request);
}

/* Commands leave in bursts, so that victims change while their entry is in flight. */
static void take_turn(void *object, u64)
{
    struct cache_client *self = object;
    struct cluster *cluster = self->client->cluster;
    if (cluster->world.now_ns >= self->until_ns)
        return;
    u64 burst = rng_range(&self->rng, 1, PIPELINE);
    if (rng_chance(&self->rng, 1, 100))
        configure(cluster, &self->rng, rng_next(&self->rng));
    if (client_is_idle(self->client)) {
        self->via = cluster_pick(&self->rng, cluster_members_now(cluster));
        for (u64 i = 0; i < burst; i++) {
            char line[VALUE_SIZE_MAX + 64];
            format_command(self, line, sizeof(line));
            send_line(self->client, self->via, line);
        }
    }
    world_at(&cluster->world, cluster->world.now_ns + (burst * self->interval_ns), take_turn, self,
             0);
}

void sim_cache_start(struct cluster *cluster, u64 per_second, u64 duration_ns)
{
    struct cache_client *self = sim_alloc_zero(1, sizeof(*self));
    cluster_keep(cluster, self);
    self->client = cluster_client(cluster, "cache");
    self->interval_ns = NS_PER_S / u64_max(per_second, 20);
    self->until_ns = cluster->world.now_ns + duration_ns;
    rng_init(&self->rng, world_stream(&cluster->world, "cache", 0));
    client_pipeline(self->client, PIPELINE);
    configure(cluster, &self->rng, ~(cluster_set)0);
    world_at(&cluster->world, cluster->world.now_ns + 1, take_turn, self, 0);
}

static bool has_evicted_enough(void *object)
{
    const struct cluster *cluster = object;
    const struct model *model = &cluster->checks.acknowledged.model;
    return model->used_bytes <= model_eviction_target(model) || !model_has_victim(model);
}

void sim_cache_finish(struct cluster *cluster)
{
    const struct model *model = &cluster->checks.acknowledged.model;
    u64 deadline_ns = cluster->world.now_ns + checks_time_to_settle_ns(cluster);
    if (!cluster->failed && !cluster_run_until(cluster, has_evicted_enough, cluster, deadline_ns))
        cluster_fail(cluster, "a cache returns to its quota", 0,
                     "the data takes " U64 " bytes of " U64 ", although a key could be evicted",
                     model->used_bytes, model_eviction_target(model));
    struct client *client = cluster_client(cluster, "cache");
    for (u32 try = 0; try < 5 && !cluster->failed; try++) {
        send_line(client, cluster_leader(cluster), "raft.eviction noeviction auto auto");
        cluster_client_wait(cluster, client);
        cluster_run(cluster, NS_PER_S);
        if (client_answer(client)->kind == ANSWER_OK)
            break;
    }
}
