/* leases.c - clients that hold keys which end by themselves, and the promise that is made to them:
 * what was set to live for some time, and was acknowledged, is there for so long
 * (rules/time/ticks.h).
 *
 * Each holder sets a key of its own for a while, and asks for it until it is gone; then it takes
 * another one. Who finds nothing before that time has passed since it *sent* the command, by the
 * fastest of all clocks, has lost its lease early. That a key does end, and who may see it then, is
 * the affair of the model (model.h) and of chaos, which waits until all are gone. */
#include <stdio.h>
#include <string.h>

#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/model_state.h"

/* Once a clock has been wrong, a key may expire earlier by the outages that the log has skipped. */
static u64 ttl_clock_ns(const struct cluster *cluster)
{
    const struct checks *checks = &cluster->checks;
    return skewed_clock_local_ns(&checks->fastest, cluster->world.now_ns) + checks->skipped_ns;
}

enum { HOLDERS = 3, LIFE_MS_MIN = 100, LIFE_MS_MAX = 4000, LOOK_MS_MAX = 400 };

static server_id any_server(struct lease_holder *holder)
{
    struct cluster *cluster = holder->cluster;
    return cluster_pick(&holder->rng, cluster_members_now(cluster));
}

static void take_another(struct lease_holder *holder, struct client *client)
{
    struct cluster *cluster = holder->cluster;
    holder->life_ms = rng_range(&holder->rng, LIFE_MS_MIN, LIFE_MS_MAX);
    holder->over = false;
    holder->flushes = cluster->checks.acknowledged.model.flushes;
    holder->sent_ns = ttl_clock_ns(cluster);
    (void)snprintf(holder->key, sizeof(holder->key), "lease%llu.%llu",
                   (unsigned long long)holder->number, (unsigned long long)++holder->count);
    struct client_request request = {.op = CLIENT_SET,
                                     .via = any_server(holder),
                                     .key = holder->key,
                                     .value = holder->key,
                                     .life_ms = holder->life_ms};
    client_send(client, &request);
}

static void look(struct lease_holder *holder, struct client *client)
{
    struct client_request request = {.op = CLIENT_GET,
                                     .via = any_server(holder),
                                     .key = holder->key,
                                     .life_ms = holder->life_ms};
    client_send(client, &request);
}

static bool was_evicted(struct cluster *cluster, const char *name)
{
    struct model *model = &cluster->checks.acknowledged.model;
    const struct kv_argument key = {(const u8 *)name, (u32)strlen(name)};
    model_reserve(model);
    return model_stored_item(model, &key)->was_evicted;
}

static void lease_answered(void *observer, const struct flight *flight)
{
    const struct client *client = flight->client;
    struct cluster *cluster = client->cluster;
    struct lease_holder *holder = observer;
    const struct checks *checks = &cluster->checks;
    if (flight->request->op == CLIENT_SET) {
        holder->over = client->answer.kind != ANSWER_OK;
        return;
    }
    if (client->answer.kind != ANSWER_NIL)
        return;
    u64 passed_ns = ttl_clock_ns(cluster) - holder->sent_ns;
    holder->over = true;
    if (passed_ns < holder->life_ms * NS_PER_MS && !was_evicted(cluster, holder->key) &&
        holder->flushes == checks->acknowledged.model.flushes)
        cluster_fail(cluster, "no early expiry", 0,
                     "\"%s\" had a TTL of " U64 " ms, but expired after " U64, holder->key,
                     holder->life_ms, passed_ns / NS_PER_MS);
}

static void turn(void *object, u64 argument)
{
    (void)argument;
    struct lease_holder *holder = object;
    struct cluster *cluster = holder->cluster;
    char name[32];
    (void)snprintf(name, sizeof(name), "holder-%llu", (unsigned long long)holder->number);
    struct client *client = cluster_client(cluster, name);
    client->observe = lease_answered;
    client->observer = holder;
    if (cluster->world.now_ns >= holder->until_ns)
        return;
    if (client_is_idle(client) && holder->over)
        take_another(holder, client);
    else if (client_is_idle(client))
        look(holder, client);
    u64 wait_ns = rng_range(&holder->rng, 1, LOOK_MS_MAX) * NS_PER_MS;
    world_at(&cluster->world, cluster->world.now_ns + wait_ns, turn, holder, 0);
}

void cluster_leases(struct cluster *cluster, u64 duration_ns)
{
    for (u64 i = 0; i < HOLDERS; i++) {
        struct lease_holder *holder = sim_alloc_zero(1, sizeof(*holder));
        cluster_keep(cluster, holder);
        holder->cluster = cluster;
        holder->number = ++cluster->holder_count;
        holder->over = true;
        holder->until_ns = cluster->world.now_ns + duration_ns;
        rng_init(&holder->rng, world_stream(&cluster->world, "leases", holder->number));
        world_at(&cluster->world, cluster->world.now_ns + 1, turn, holder, 0);
    }
}

bool cluster_has_leases(const struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    return leader != SERVER_NONE && cluster->servers[leader].server->raft.due_ns != 0;
}
