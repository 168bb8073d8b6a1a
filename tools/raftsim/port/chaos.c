/* chaos.c - one chaos run of the client port: its settings, its faults and its end. */
#include "tools/raftsim/faults/chaos.h"

#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/roles.h"

#define TICK_NS (50 * NS_PER_MS)

/* ---- what a seed draws ---- */

/* One of the values is drawn for each key. Limits are small, so that they are reached. */
static const struct {
    const char *key;
    const char *values[6];
} settings[] = {
    {"max-value-bytes", {"320KiB"}}, /* VALUE_BYTES_MAX */
    {"max-key-bytes", {"1KiB"}},
    {"client-input-bytes", {"400KiB"}}, /* INPUT_BYTES_MAX */
    {"segment-bytes", {"512KiB"}},
    {"log-memory-bytes", {"8MiB"}},
    {"message-bytes", {"64KiB"}},
    {"clients-memory-bytes", {"1MiB", "1536KiB", "2MiB"}},
    {"client-output-bytes", {"16KiB", "128KiB", "512KiB", "512KiB"}},
    {"client-mail-bytes", {"256KiB", "4MiB"}},
    {"client-stall-timeout", {"1s", "2s", "4s"}},
    {"watch-history-bytes", {"256KiB", "256KiB", "4MiB"}},
    {"notify-keyspace-events", {"K$"}},
    {"tracking-table-max-keys", {"4", "1000", "1000"}},
    {"max-clients", {"8", "1000", "1000", "1000", "1000", "1000"}},
    {"publish-path", {"direct", "direct", "log"}},
    {"redis-mode", {"all", "all", "standalone"}},
    {"shed-clients", {"yes", "no"}},
    {"requirepass", {"", "", "", PASSWORD}},
    {"stop-grace", {"0ms", "200ms", "1s"}},
    {"stop-timeout", {"3s"}},
};

/* The faults that a port has to notice. Those that lose or corrupt data are left to other seeds. */
static const enum chaos_kind faults[] = {
    CHAOS_STOP_ANY,   CHAOS_STOP_ANY,     CHAOS_ISOLATE_ANY,  CHAOS_ISOLATE_LEADER,
    CHAOS_PARTITION,  CHAOS_CUT_ONE_WAY,  CHAOS_RESET,        CHAOS_LOSE_THEN_RESET,
    CHAOS_STALL,      CHAOS_KILL_ANY,     CHAOS_CRASH_LEADER, CHAOS_PAUSE_ANY,
    CHAOS_DISK_STALL, CHAOS_DISK_STALL,   CHAOS_DISK_SLOW,    CHAOS_DISK_FULL,
    CHAOS_TRANSFER,   CHAOS_PAUSE_LEADER, CHAOS_OPERATOR};

/* Two fifths of the runs have no fault, and one fifth has only graceful stops. Faults are few and
 * long, since most checks need healthy periods and most of the port's timeouts are seconds. */
static void adapt_plan(struct chaos_plan *plan, struct rng *rng)
{
    u64 style = rng_range(rng, 0, 4);
    u64 free_from_ns = 0;
    u32 kept = 0;
    for (u32 i = 0; i < plan->count && style >= 2; i++) {
        struct chaos_fault fault = plan->faults[i];
        if (fault.at_ns < free_from_ns)
            continue;
        fault.kind =
            style == 2 ? CHAOS_STOP_ANY : faults[rng_range(rng, 0, ARRAY_LENGTH(faults) - 1)];
        fault.for_ns =
            u64_min(rng_range(rng, 100, 4500) * NS_PER_MS, plan->duration_ns - fault.at_ns);
        free_from_ns = fault.at_ns + (style == 4 ? 0 : fault.for_ns + 3 * NS_PER_S);
        plan->faults[kept++] = fault;
    }
    plan->count = kept;
}

void port_chaos_prepare(struct cluster_config *config, struct chaos_plan *plan)
{
    const struct cluster_config drawn = *config;
    struct rng rng;
    rng_init(&rng, config->seed ^ 0x706f7274ULL);
    cluster_config_init(config);
    config->servers = drawn.servers;
    config->seed = drawn.seed;
    config->design = drawn.design;
    config->disk_sync = drawn.disk_sync;
    config->mixes_read_paths = drawn.mixes_read_paths;
    config->founding = CLUSTER_FOUNDED;
    config->skip_protobuf = true;
    config->port = &port_ops;
    if (rng_chance(&rng, 1, 2))
        config->latency = (struct cluster_range){50 * NS_PER_US, 500 * NS_PER_US};
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
        u32 count = 1;
        while (count < ARRAY_LENGTH(settings[i].values) && settings[i].values[count] != NULL)
            count++;
        const char *value = settings[i].values[rng_range(&rng, 0, count - 1)];
        if (value[0] != '\0')
            config->options[config->option_count++] =
                (struct cluster_option){settings[i].key, value};
    }
    adapt_plan(plan, &rng);
    if (rng_chance(&rng, 1, 3))
        config->options[config->option_count++] =
            (struct cluster_option){"readonly-reads", "local"};
    if (rng_chance(&rng, 1, 4)) /* no fault of these runs changes a clock's rate */
        config->options[config->option_count++] = (struct cluster_option){"read-lease", "100ms"};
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
    if (rng_chance(rng, 1, 4)) { /* memory is short for long only if these meet */
        workload->roles &= (u32)rng_next(rng);
        workload->roles |=
            1U << ROLE_HOG | 1U << ROLE_DOWNLOADER | 1U << ROLE_BROWSER | 1U << ROLE_SLEEPER;
        workload->arrival_ns /= 2;
        workload->read_budget = 32 * MIB;
    }
    workload->large_bytes = rng_chance(rng, 2, 3) ? VALUE_BYTES_MAX : 140 * KIB;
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
    sim_free(workload->requests);
    sim_free(workload);
}

/* ---- the run ---- */

/* The budgets grow with time, so that a shorter run is the beginning of a longer one. */
static void tick(void *object, u64 unused)
{
    (void)unused;
    struct workload *workload = object;
    struct world *world = &workload->ports->cluster->world;
    workload->write_budget += 2 * KIB;
    workload->read_budget += 32 * KIB;
    workload->pipeline_budget += 5;
    deadlines_note_faults(workload);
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
    u64 next_ns = world->now_ns + rng_range(&workload->rng, 1, 2 * workload->arrival_ns);
    actor_start_any(workload);
    if (workload->has_local_reads && rng_chance(&workload->rng, 1, 4))
        (void)actor_start(workload, ROLE_LOCAL_READER, SERVER_NONE);
    if (next_ns < workload->until_ns)
        world_at(world, next_ns, arrive, workload, 0);
}

static bool is_healthy(void *context)
{
    return ports_healthy_since_ns(context) != TIME_NEVER;
}

static bool is_deserted(void *context)
{
    const struct ports *ports = context;
    return ports->workload->active == NULL;
}

static void await(struct ports *ports, bool (*holds)(void *ports), const char *what)
{
    struct cluster *cluster = ports->cluster;
    u64 deadline_ns = cluster->world.now_ns + checks_time_to_settle_ns(cluster) + 20 * NS_PER_S;
    if (!cluster_run_until(cluster, holds, ports, deadline_ns))
        cluster_fail(cluster, "progress", 0, "after all faults were healed, %s", what);
}

/* Every server serves again, and gives back all that its clients held. */
static void finish(struct ports *ports)
{
    struct cluster *cluster = ports->cluster;
    await(ports, is_healthy, "the servers did not become healthy");
    for (struct actor *actor = ports->workload->active; actor != NULL; actor = actor->next_active)
        actor->leaves_ns = u64_min(actor->leaves_ns, cluster->world.now_ns + PATIENCE_NS);
    for (server_id id = 1; id <= cluster->config.servers; id++) {
        struct actor *actor = actor_start(ports->workload, ROLE_WORKER, id);
        if (actor != NULL)
            actor->leaves_ns = cluster->world.now_ns + PATIENCE_NS / 4;
    }
    await(ports, is_deserted, "some clients did not finish");
    for (server_id id = 1; id <= cluster->config.servers && !cluster->failed; id++) {
        const struct sim_port *port = ports->current[id];
        if (port->clients != NULL && clients_memory(port->clients) != 0)
            PORT_FAIL(port, "port: the account is what is held",
                      "server %u has no client, and an account of %" PRIu64 " bytes", id,
                      clients_memory(port->clients));
    }
}

u64 port_chaos_run(struct cluster *cluster, const struct chaos_options *options,
                   struct chaos_plan *plan)
{
    struct ports *ports = cluster->ports;
    struct workload *workload = ports->workload = workload_create(ports, options);
    cluster->checks.healthy.enabled = true;
    workload->has_only_stops = true;
    for (u32 i = 0; i < plan->count; i++)
        workload->has_only_stops &= plan->faults[i].kind == CHAOS_STOP_ANY;
    world_at(&cluster->world, 0, tick, workload, 0);
    if (options->load_per_second > 0)
        world_at(&cluster->world, 0, arrive, workload, 0);
    if (plan->count > 0)
        chaos_carry_out(cluster, plan);
    else
        cluster_run(cluster, plan->duration_ns);
    finish(ports);
    cluster_finish(cluster);
    if (options->look.see != NULL && options->look.time_ns == 0)
        options->look.see(options->look.context, cluster);
    /* A server that stops must have freed everything (world/servers.c). */
    for (server_id id = 1; id <= cluster->config.servers && !cluster->failed; id++)
        cluster_stop(cluster, id);
    cluster_run(cluster, 2 * NS_PER_S);
    return workload->request_count;
}
