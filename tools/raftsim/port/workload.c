/* workload.c - the start and the end of the port's clients in a chaos run. See port.h. */
#include "tools/raftsim/faults/chaos.h"

#include "server/kv/lanes/kv_lane_replies.h"
#include "tools/raftsim/port/app.h"
#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/gateway_host.h"
#include "tools/raftsim/port/roles.h"

#define TICK_NS (50 * NS_PER_MS)

/* ---- what a seed draws ---- */

void port_workload_configure(struct cluster_config *config)
{
    static const struct cluster_option options[] = {
        {"max-value-bytes", "320KiB"}, /* VALUE_BYTES_MAX */
        {"max-key-bytes", "1KiB"},
        {"client-input-bytes", "400KiB"}, /* INPUT_BYTES_MAX */
        {"notify-keyspace-events", "K$"},
        {"stop-timeout", "3s"}};
    config->port = &port_ops;
    for (size_t i = 0; i < ARRAY_LENGTH(options); i++)
        config->options[config->option_count++] = options[i];
}

/* The bounds of the servers' tables are lowered in some runs, so that they are reached. */
void port_workload_add_gateway(struct cluster_config *config)
{
    struct rng rng;
    rng_init(&rng, config->seed ^ 0x67617465ULL);
    config->lanes = (struct cluster_lanes){
        .is_used = true,
        .count_max = rng_chance(&rng, 1, 6) ? (u32)rng_range(&rng, 2, 12) : 0,
        .reply_bytes = rng_chance(&rng, 1, 6) ? 8 * KIB : KV_LANE_REPLIES_BYTES,
        .message_bytes = rng_chance(&rng, 1, 6) ? 2 * KIB : 16 * MIB};
    for (u32 i = 0; i < config->option_count; i++) {
        if (strcmp(config->options[i].key, "max-clients") == 0)
            config->options[i].value = "1000";
    }
}

static struct workload *workload_create(struct ports *ports, const struct chaos_options *options)
{
    struct cluster *cluster = ports->cluster;
    struct workload *workload = sim_alloc_zero(1, sizeof(*workload));
    struct rng *rng = &workload->rng;
    workload->ports = ports;
    rng_init(rng, world_stream(&cluster->world, "actors", 0));
    for (u32 i = 0; i < FILLER_SIZE; i++)
        workload->filler[i] = (u8) "\r\n$*abcdefghijk\0"[rng_range(rng, 0, 15)];
    workload->arrival_ns = 20 * NS_PER_S / u64_max(options->load_per_second, 1);
    workload->roles = (u32)rng_next(rng) | 1U << ROLE_WORKER;
    if ((workload->roles >> ROLE_STREAM_CONSUMER & 1) != 0)
        workload->roles |= 1U << ROLE_STREAM_PRODUCER;
    if ((workload->roles >> ROLE_CONSUMER & 1) != 0)
        workload->roles |= 1U << ROLE_PRODUCER;
    if (cluster->config.has_large_values && rng_chance(rng, 1, 3)) {
        /* Memory is short for long only if these meet. */
        workload->roles &= (u32)rng_next(rng);
        workload->roles |=
            1U << ROLE_HOG | 1U << ROLE_DOWNLOADER | 1U << ROLE_BROWSER | 1U << ROLE_SLEEPER;
        workload->arrival_ns /= 2;
        workload->read_budget = 32 * MIB;
    }
    workload->large_bytes = rng_chance(rng, 2, 3) ? VALUE_BYTES_MAX : 140 * KIB;
    workload->page_bytes = 30 * KIB;
    if (!cluster->config.has_large_values) { /* every entry must fit the smallest segment */
        workload->large_bytes = 6 * KIB;
        workload->page_bytes = 2 * KIB;
        workload->roles &= ~(1U << ROLE_LOADER);
    }
    workload->favourite = (server_id)rng_range(rng, 1, cluster->config.servers);
    workload->until_ns = options->duration_ns;
    workload->has_failing_scripts = rng_chance(rng, 1, 4);
    for (u32 i = 0; i < cluster->config.option_count; i++) {
        workload->has_password |= strcmp(cluster->config.options[i].key, "requirepass") == 0;
        workload->has_local_reads |= strcmp(cluster->config.options[i].key, "readonly-reads") == 0;
    }
    return workload;
}

void workload_destroy(struct workload *workload)
{
    if (workload == NULL)
        return;
    for (u32 id = 1; id <= workload->request_count; id++)
        sim_free(workload->requests[id]);
    sim_gateway_destroy(workload->gateway);
    sim_free(workload->feed);
    sim_free(workload->messages);
    sim_free(workload->requests);
    sim_free(workload);
}

/* ---- the run ---- */

/* The budgets grow with time, so that a shorter run is the beginning of a longer one. */
static void tick(void *object, u64 unused)
{
    (void)unused;
    struct workload *workload = object;
    struct cluster *cluster = workload->ports->cluster;
    struct world *world = &cluster->world;
    workload->write_budget += 2 * KIB;
    workload->read_budget += 32 * KIB;
    workload->pipeline_budget += 5;
    conditions_sample(workload);
    if (workload->gateway != NULL)
        gateway_checks_sample(workload->gateway);
    if (!cluster_set_has(cluster->members.all, workload->favourite))
        workload->favourite = cluster_pick(&workload->rng, cluster->members.all);
    if (workload->ports->current[workload->favourite] != NULL)
        sim_poller_probe_soon(workload->ports->current[workload->favourite]);
    for (struct actor **link = &workload->active; *link != NULL;) {
        struct actor *actor = *link;
        bool is_active = deadlines_check(actor);
        actor_tick(actor);
        if (is_active)
            link = &actor->next_active;
        else
            *link = actor->next_active;
    }
    world_at(world, world->now_ns + TICK_NS, tick, workload, 0);
}

static void arrive(void *object, u64 unused)
{
    (void)unused;
    struct workload *workload = object;
    struct world *world = &workload->ports->cluster->world;
    if (workload->is_finished)
        return;
    u64 gap_ns = rng_range(&workload->rng, 1, 2 * workload->arrival_ns);
    if (world->now_ns > workload->until_ns && ports_healthy_since_ns(workload->ports) == TIME_NEVER)
        gap_ns *= 8; /* a trickle outlasts a long fault */
    actor_start_any(workload);
    if (workload->has_local_reads && rng_chance(&workload->rng, 1, 4))
        (void)actor_start(workload, ROLE_LOCAL_READER, SERVER_NONE);
    world_at(world, world->now_ns + gap_ns, arrive, workload, 0);
}

void port_workload_start(struct cluster *cluster, const struct chaos_options *options,
                         const struct chaos_plan *plan)
{
    struct workload *workload = cluster->ports->workload = workload_create(cluster->ports, options);
    cluster->ports->note_events = stops_race_with_cut;
    cluster->checks.has_endless_reads = workload->has_local_reads;
    if (plan->is_planned && placement_transfer_is_quick(cluster))
        workload->planned_until_ns = plan->duration_ns;
    if (cluster->config.lanes.is_used)
        sim_gateway_start(workload);
    world_at(&cluster->world, 0, tick, workload, 0);
    if (options->load_per_second > 0)
        world_at(&cluster->world, 0, arrive, workload, 0);
}

/* ---- the end ---- */

static bool is_healthy(void *context)
{
    return ports_healthy_since_ns(context) != TIME_NEVER;
}

static bool is_deserted(void *context)
{
    const struct ports *ports = context;
    return ports->workload->active == NULL;
}

void workload_await(struct workload *workload, bool (*holds)(void *context), void *context,
                    const char *what)
{
    struct cluster *cluster = workload->ports->cluster;
    u64 deadline_ns = cluster->world.now_ns + checks_time_to_settle_ns(cluster) + 20 * NS_PER_S;
    if (!cluster_run_until(cluster, holds, context, deadline_ns))
        cluster_fail(cluster, "progress", 0, "after all faults were healed, %s", what);
}

void workload_await_departure(struct workload *workload)
{
    workload_await(workload, is_deserted, workload->ports, "some clients did not finish");
}

/* A server that has not learnt of its removal awaits the outcome of a lane's pop. */
static bool holds_lost_writes(const struct sim_port *port)
{
    const struct cluster *cluster = port->ports->cluster;
    return cluster->config.lanes.is_used && port->flying_count > 0 &&
           !cluster_set_has(cluster->members.all, port->server->id);
}

void port_workload_finish(struct cluster *cluster)
{
    struct ports *ports = cluster->ports;
    if (ports->workload->is_finished) /* a restore has replaced the cluster that they knew */
        return;
    ports->workload->is_finished = true;
    workload_await(ports->workload, is_healthy, ports, "the servers did not become healthy");
    if (ports->workload->gateway != NULL)
        sim_gateway_finish(ports->workload->gateway);
    for (struct actor *actor = ports->workload->active; actor != NULL; actor = actor->next_active)
        actor->leaves_ns = u64_min(actor->leaves_ns, cluster->world.now_ns + NS_PER_S);
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        struct actor *actor = actor_start(ports->workload, ROLE_WORKER, cluster_set_first(rest));
        if (actor != NULL)
            actor->leaves_ns = cluster->world.now_ns + NS_PER_S / 4;
    }
    workload_await_departure(ports->workload);
    for (server_id id = 1; id <= cluster->count && !cluster->failed; id++) {
        const struct sim_port *port = ports->current[id];
        if (port != NULL && port->clients != NULL && !holds_lost_writes(port) &&
            clients_memory(port->clients) != 0)
            PORT_FAIL(port, "port: the account is what is held",
                      "server %u has no client, and an account of %" PRIu64 " bytes", id,
                      clients_memory(port->clients));
    }
}

u64 port_workload_end(struct cluster *cluster)
{
    /* world/servers.c looks for leaks. */
    for (server_id id = 1; id <= cluster->count && !cluster->failed; id++) {
        if (cluster->servers[id].process != NULL)
            cluster_stop(cluster, id);
    }
    cluster_run(cluster, 2 * NS_PER_S);
    return cluster->ports->workload->request_count;
}

struct port_tally port_workload_tally(const struct cluster *cluster)
{
    const struct ports *ports = cluster->ports;
    struct port_tally tally = {.lost_jobs = ports != NULL ? ports->workload->lost_jobs : 0};
    if (ports != NULL && ports->apps != NULL)
        port_tally_add(&tally, &ports->apps->tally);
    if (ports != NULL && ports->workload->gateway != NULL)
        port_tally_add(&tally, &ports->workload->gateway->tally);
    return tally;
}
