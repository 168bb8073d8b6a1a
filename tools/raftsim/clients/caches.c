/* caches.c - clients that cache their reads, and a writer for their keys.
 *
 * Each cache has a table of the client port (server/clients/push/tracking_table.h), which reads the
 * history of its server. Its reads are ordinary commands, so they may execute at the leader while
 * that server is ahead or behind. Once the table has processed a key's latest change, the cache
 * must not hold another value. */
#include <inttypes.h>

#include "common/value.h"
#include "server/clients/push/tracking_table.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/model_state.h"

enum { CACHES = 3, KEYS = 4, LINE_SIZE = 64, ROUND_MS_MAX = 12, WRITE_GAP_MS_MAX = 150 };

static const char *const keys[KEYS] = {"cached1", "cached2", "cached3", "cached4"};

struct cache {
    struct caches *all;
    struct client *client;
    struct sim_server *server; /* NULL: not connected */
    u64 incarnation;           /* of that server */
    struct tracking_table table;
    struct tracker tracker;
    u64 slot;                     /* of the read in flight, or of the next one */
    u32 reading;                  /* its key */
    char reply[LINE_SIZE];        /* its value; empty: none */
    char values[KEYS][LINE_SIZE]; /* empty: not cached */
};

struct caches {
    struct cluster *cluster;
    struct rng rng;
    u64 until_ns;
    u64 writes;
    struct client *writer;
    struct cache each[CACHES];
};

static struct kv_argument key_at(u32 number)
{
    return (struct kv_argument){(const u8 *)keys[number], (u32)strlen(keys[number])};
}

/* ---- the table's operations ---- */

static void invalidate(struct tracker *tracker, const struct buffer *names, u32 count)
{
    struct cache *cache = CONTAINER_OF(tracker, struct cache, tracker);
    for (u32 i = 0; i < KEYS; i++)
        if (count == 0 || memmem(names->data, names->size, keys[i], strlen(keys[i])) != NULL)
            cache->values[i][0] = '\0';
}

static bool never_writes(struct tracker *tracker, u64 revision, u64 *slot)
{
    (void)tracker;
    (void)revision;
    *slot = 0;
    return false;
}

static bool reads_all(struct tracker *tracker, const struct kv_argument *key)
{
    (void)tracker;
    (void)key;
    return true;
}

/* ---- one cache ---- */

static void connect_cache(struct cache *cache)
{
    static const struct tracker_ops ops = {invalidate, never_writes, reads_all};
    struct cluster *cluster = cache->all->cluster;
    struct rng *rng = &cache->all->rng;
    struct sim_server *server = &cluster->servers[cluster_pick(rng, cluster_members_now(cluster))];
    if (!sim_server_is_live(server) || server->changes == NULL || !client_is_idle(cache->client))
        return;
    cache->server = server;
    cache->incarnation = server->incarnation;
    tracking_table_init(&cache->table, server->changes, &ops);
    cache->table.topics.seed = rng_next(rng); /* in place of real entropy */
    cache->table.keys_max = rng_range(rng, KEYS - 1, KEYS);
    cache->tracker = (struct tracker){.is_broadcast = rng_chance(rng, 1, 3)};
    tracking_table_add(&cache->table, &cache->tracker);
    if (cache->tracker.is_broadcast)
        tracking_table_add_prefix(&cache->table, &cache->tracker,
                                  &(struct kv_argument){(const u8 *)"cached", 6});
}

static void disconnect_cache(struct cache *cache)
{
    if (cache->server == NULL)
        return;
    cache->server = NULL;
    cache->table.history = NULL; /* it ends with its process */
    tracking_table_remove(&cache->table, &cache->tracker);
    tracking_table_deinit(&cache->table);
    memset(cache->values, 0, sizeof(cache->values));
}

static void keep_value(void *observer, const u8 *data, size_t size)
{
    struct cache *cache = observer;
    struct value value;
    if (value_read(data, size, &value) == size && value.kind == VALUE_BYTES)
        (void)snprintf(cache->reply, LINE_SIZE, "%.*s", (int)value.size, (const char *)value.data);
}

static void complete_read(void *observer, const struct flight *flight)
{
    (void)flight;
    struct cache *cache = observer;
    if (cache->server == NULL)
        return;
    memcpy(cache->values[cache->reading], cache->reply, LINE_SIZE);
    tracking_table_settle(&cache->table, &cache->tracker, ++cache->slot);
}

static void read_key(struct cache *cache, u32 number)
{
    char line[LINE_SIZE];
    (void)snprintf(line, sizeof(line), "get %s", keys[number]);
    const struct kv_argument key = key_at(number);
    cache->reading = number;
    cache->reply[0] = '\0';
    tracking_table_read(&cache->table, &cache->tracker, &key, cache->slot);
    const struct client_request request = {
        .op = CLIENT_COMMAND, .via = cache->server->id, .key = line};
    client_send(cache->client, &request);
}

static void check_values(const struct cache *cache)
{
    struct cluster *cluster = cache->all->cluster;
    struct model *model = &cluster->checks.acknowledged.model;
    for (u32 i = 0; i < KEYS; i++) {
        const char *cached = cache->values[i];
        const struct kv_argument key = key_at(i);
        model_reserve(model);
        const struct model_item *item = model_item(model, &key);
        if (cached[0] == '\0' || item->value == NULL || item->modified > cache->table.through ||
            (item->value_size == strlen(cached) &&
             memcmp(item->value, cached, item->value_size) == 0))
            continue;
        cluster_fail(cluster, "caches are invalidated", cluster_set_of(cache->server->id),
                     "client %s still has %s = %s, although server %u has applied revision " U64,
                     cache->client->name, keys[i], cached, cache->server->id, item->modified);
    }
}

static void run_port(struct cache *cache)
{
    const struct sim_server *server = cache->server;
    u64 stale_ns = atomic_load(&server->server->liveness.stale_ns);
    u64 now_ns = skewed_clock_local_ns(&server->clock, cache->all->cluster->world.now_ns);
    tracking_table_work(&cache->table, now_ns, stale_ns != 0 ? stale_ns : UINT64_MAX);
    check_values(cache);
    u32 number = (u32)rng_range(&cache->all->rng, 0, KEYS - 1);
    if (cache->values[number][0] == '\0' && client_is_idle(cache->client))
        read_key(cache, number);
}

static void run_round(void *object, u64 argument)
{
    (void)argument;
    struct cache *cache = object;
    struct world *world = &cache->all->cluster->world;
    const struct sim_server *server = cache->server;
    if (server == NULL)
        connect_cache(cache);
    else if (server->changes == NULL || server->incarnation != cache->incarnation)
        disconnect_cache(cache);
    else if (sim_server_is_live(server))
        run_port(cache);
    u64 next_ns = world->now_ns + rng_range(&cache->all->rng, 1, ROUND_MS_MAX * NS_PER_MS);
    if (next_ns < cache->all->until_ns)
        world_at(world, next_ns, run_round, cache, 0);
}

/* ---- the workload ---- */

static void write_key(void *object, u64 argument)
{
    (void)argument;
    struct caches *all = object;
    struct world *world = &all->cluster->world;
    char line[LINE_SIZE];
    (void)snprintf(line, sizeof(line), "set %s v%" PRIu64, keys[rng_range(&all->rng, 0, KEYS - 1)],
                   ++all->writes);
    if (all->writer->first == NULL)
        client_send(all->writer, &(struct client_request){.op = CLIENT_COMMAND, .key = line});
    u64 next_ns = world->now_ns + rng_range(&all->rng, 1, WRITE_GAP_MS_MAX * NS_PER_MS);
    if (next_ns < all->until_ns)
        world_at(world, next_ns, write_key, all, 0);
}

void caches_start(struct cluster *cluster, u64 duration_ns)
{
    struct caches *all = sim_alloc_zero(1, sizeof(*all));
    cluster->caches = all;
    all->cluster = cluster;
    all->until_ns = cluster->world.now_ns + duration_ns;
    rng_init(&all->rng, world_stream(&cluster->world, "caches", 0));
    all->writer = cluster_client(cluster, "cache-writer");
    for (u32 i = 0; i < CACHES; i++) {
        char name[LINE_SIZE];
        (void)snprintf(name, sizeof(name), "cache-%u", i + 1);
        struct cache *cache = &all->each[i];
        cache->all = all;
        cache->client = cluster_client(cluster, name);
        cache->client->see_reply = keep_value;
        cache->client->observe = complete_read;
        cache->client->observer = cache;
        world_at(&cluster->world, cluster->world.now_ns, run_round, cache, 0);
    }
    world_at(&cluster->world, cluster->world.now_ns, write_key, all, 0);
}

void caches_deinit(struct cluster *cluster)
{
    if (cluster->caches == NULL)
        return;
    for (u32 i = 0; i < CACHES; i++)
        disconnect_cache(&cluster->caches->each[i]);
    sim_free(cluster->caches);
}
