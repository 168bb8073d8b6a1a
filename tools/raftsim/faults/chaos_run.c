/* chaos_run.c - one seed: load and chaos, then healing, progress and judgement. */
#include <inttypes.h>

#include "tools/raftsim/clients/archiver.h"
#include "tools/raftsim/clients/cache.h"
#include "tools/raftsim/commands/command_log.h"
#include "tools/raftsim/faults/chaos_fault.h"
#include "tools/raftsim/faults/flip.h"

enum { KEYS = 8, CLIENTS = 6, PIPING_CLIENTS = 3, PIPELINE = 8, SEARCHED_ONE_IN = 16 };
/* Two of so many seeds have the client port. A prime keeps the other shares by seed as they are. */
enum { PORT_CYCLE = 7 };
constexpr u64 COMMAND_LOG_ONE_IN = 2;

const char *const chaos_port_words[] = {[CHAOS_PORT_BY_SEED] = "",
                                        [CHAOS_PORT_ALWAYS] = "always",
                                        [CHAOS_PORT_NEVER] = "never",
                                        [CHAOS_PORT_GATEWAY] = "gateway"};

/* The hardware and the build that a seed runs on. */
static void vary(struct cluster_config *config, struct rng *rng)
{
    if (rng_chance(rng, 1, 2))
        config->disk_read_ns = rng_range(rng, 1, 40) * 100 * NS_PER_US;
    config->disk_fills = rng_chance(rng, 1, 4);
    if (rng_chance(rng, 1, 4))
        config->disk_sync = (struct cluster_range){2 * NS_PER_MS, 12 * NS_PER_MS};
    /* Read leases need clocks that are at most 1 % wrong (read_lease.h). */
    config->clocks_are_fair = rng_chance(rng, 1, 3);
    /* On some networks a round trip takes longer than an election timeout, or than a heartbeat. */
    u64 network = rng_range(rng, 1, 12);
    if (network == 1)
        config->latency = (struct cluster_range){130 * NS_PER_MS, 150 * NS_PER_MS};
    else if (network == 2)
        config->latency = (struct cluster_range){27 * NS_PER_MS, 60 * NS_PER_MS};
    else if (network <= 6)
        config->latency = (struct cluster_range){50 * NS_PER_US, 500 * NS_PER_US};
    if (rng_chance(rng, 1, 5))
        config->feature = (u32)rng_range(rng, FEATURE_IDENTITY, FEATURE_NEWEST - 1);
    config->observe_events = rng_chance(rng, 1, 4);
    config->plain_machine = rng_chance(rng, 1, 10);
    config->mixes_read_paths = config->seed % 3 != 0;
}

/* A removed server still receives the log up to the entry that removes it. */
static bool is_draining(const struct cluster *cluster, server_id leader)
{
    const struct leader_pending *lead = cluster->servers[leader].server->lead;
    for (u32 p = 0; lead != NULL && p < lead->leadership.count; p++) {
        const struct progress *peer = &lead->leadership.peers[p];
        if (peer->leaves_at > peer->match_index && cluster_is_live(cluster, peer->id))
            return true;
    }
    return false;
}

static cluster_set lagging(const struct cluster *cluster, u64 last)
{
    cluster_set late = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_set_has(cluster->members.all, id) &&
            (!cluster_is_live(cluster, id) || cluster_commit_index(cluster, id) != last ||
             cluster_applied_index(cluster, id) != last))
            late |= cluster_set_of(id);
    }
    return late;
}

/* Returns why the cluster is not at rest, or NULL. Called after every step, so the cheap questions
 * come first. */
static const char *unrest(const struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE)
        return "there is no leader";
    if (cluster_is_loaded(cluster))
        return "a load has not ended";
    if (cluster_has_leases(cluster))
        return "a key or session has not expired";
    if (cluster_is_changing(cluster) || is_draining(cluster, leader))
        return "a membership change has not ended";
    if (lagging(cluster, cluster_last_index(cluster, leader)) != 0)
        return "a server lags or has stopped";
    return clients_are_idle(cluster) ? NULL : "a client awaits a reply";
}

static bool is_calm(void *cluster)
{
    return unrest(cluster) == NULL;
}

/* Only a server that has lost data may lose its vote. */
static void demand_votes(struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_set_has(cluster->members.all & ~cluster_lost(cluster), id) &&
            cluster_distrusts(cluster, id, id))
            cluster_fail(cluster, "intact servers keep their vote", cluster_set_of(id),
                         "server %u runs on its own directory and may not vote", id);
    }
}

/* Everything works again: all servers come to the same, and every key can be read. */
static void demand_progress(struct cluster *cluster)
{
    u64 deadline = cluster->world.now_ns + checks_time_to_settle_ns(cluster);
    if (!cluster_run_until(cluster, is_calm, cluster, deadline) && !cluster->failed) {
        cluster_set late = lagging(cluster, cluster->checks.committed_count);
        server_id first = late != 0 ? (server_id)__builtin_ctzll(late) : SERVER_NONE;
        const struct error *reason =
            first != SERVER_NONE ? cluster_stop_reason(cluster, first) : NULL;
        bool stopped = reason != NULL && reason->code != ERROR_NONE;
        cluster_fail(cluster, "progress", late,
                     "the servers did not converge after all faults were healed: %s%s%s",
                     unrest(cluster), stopped ? ": " : "", stopped ? reason->text : "");
    }
    struct buffer why;
    buffer_init(&why);
    if (!cluster->failed && !cluster_agrees(cluster, &why))
        cluster_fail(cluster, "agreement", 0, "%.*s", (int)why.size, (const char *)why.data);
    buffer_deinit(&why);
    struct client *reader = cluster_client(cluster, "reader");
    const struct guest *guest = cluster->config.guest;
    for (u32 key = 1; key <= KEYS; key++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%s%u", key % 4 == 0 ? "n" : "k", key);
        struct client_request request = {.op = CLIENT_GET, .key = name, .drawn = key};
        if (guest != NULL && !guest_answers_questions(guest))
            request.op = CLIENT_DO;
        enum client_answer_kind kind = ANSWER_NONE;
        /* The last change of members may end the leader now; then another one is elected. */
        for (u32 try = 0; try < 5 && kind != ANSWER_OK && kind != ANSWER_NIL; try++) {
            cluster_run(cluster, try * 500 * NS_PER_MS);
            client_send(reader, &request);
            cluster_client_wait(cluster, reader);
            kind = client_answer(reader)->kind;
        }
        if (!cluster->failed && kind != ANSWER_OK && kind != ANSWER_NIL)
            cluster_fail(cluster, "progress", 0,
                         "the cluster is healthy, but %s cannot be read: %s", name,
                         client_answer(reader)->text);
    }
    /* Snapshots are written, and heartbeats tell of all commits; a leader that was elected
     * meanwhile has something to append first. */
    for (u32 try = 0; try < 5 && !cluster->failed && (try == 0 || !is_calm(cluster)); try++)
        cluster_run(cluster, 2 * NS_PER_S);
    demand_votes(cluster);
    if (!cluster->failed)
        checks_rest(cluster);
}

static bool tests_port(const struct chaos_options *options)
{
    if (options->port != CHAOS_PORT_BY_SEED)
        return options->port != CHAOS_PORT_NEVER;
    return options->guest == NULL && options->seed % PORT_CYCLE < 2;
}

/* The configuration and the plan of a run: all that its seed decides beforehand. */
static void prepare(const struct chaos_options *options, struct cluster_config *config,
                    struct chaos_plan *plan)
{
    struct rng rng;
    cluster_config_init(config);
    config->servers = options->servers;
    config->seed = options->seed;
    config->design = options->design;
    config->guest = options->guest;
    rng_init(&rng, options->seed ^ 0x6368616f73ULL);
    vary(config, &rng);
    if (options->port == CHAOS_PORT_GATEWAY)
        config->feature = 0;
    chaos_placement_draw_sites(config);
    config->saves_address = true;
    config->skip_protobuf = options->seed % 16 != 0;
    config->founding = options->seed % 3 == 0   ? CLUSTER_FOUNDED_NOW
                       : options->seed % 3 == 1 ? CLUSTER_FOUNDED_BEFORE
                                                : CLUSTER_FOUNDED;
    if (options->seed % 9 == 6 && options->servers > 1)
        config->founding = CLUSTER_FOUNDED_AUTO;
    const struct chaos_scope scope = {.members = rng_chance(&rng, 2, 5),
                                      .upgrade = config->feature != 0,
                                      .settings = true,
                                      .recovery = true,
                                      .overrun = true,
                                      .absence = options->servers >= 3,
                                      .lulls = tests_port(options)};
    u64 spares = scope.members ? rng_range(&rng, 3, 12) : 1;
    config->spares = (u32)u64_min(spares, CLUSTER_SERVERS_MAX - options->servers);
    chaos_plan_init(plan, rng_next(&rng), options->duration_ns, &scope);
    if (tests_port(options)) {
        port_workload_configure(config);
        chaos_settings_add_port(config);
    }
    if (options->port == CHAOS_PORT_GATEWAY)
        port_workload_add_gateway(config);
    for (u32 i = 0; i < plan->count && i < options->left_out_count; i++)
        plan->faults[i].left_out = options->left_out[i];
}

u32 chaos_fault_count(const struct chaos_options *options)
{
    struct cluster_config config;
    struct chaos_plan plan;
    prepare(options, &config, &plan);
    u32 count = plan.count;
    chaos_plan_deinit(&plan);
    return count;
}

/* Some runs have long pauses between commands: what happens within one is seen nowhere else. */
static u64 load_of(const struct chaos_options *options)
{
    struct rng rng;
    rng_init(&rng, options->seed ^ 0x6c6f6164ULL);
    u64 load = options->load_per_second;
    if (tests_port(options)) /* most commands come through the port */
        return (load + 4) / 5;
    return rng_chance(&rng, 1, 4) ? (load + 19) / 20 : load;
}

/* In half of the runs there are clients with pipelines, too. */
static void load_with_pipelines(const struct chaos_options *options, struct cluster *cluster)
{
    struct rng rng;
    rng_init(&rng, options->seed ^ 0x70697073ULL);
    if (rng_chance(&rng, 1, 2))
        cluster_load_pipelined(cluster, load_of(options), options->duration_ns + 2 * NS_PER_S,
                               PIPING_CLIENTS, KEYS, PIPELINE);
}

/* In half of them some hold leases. */
static void load_with_leases(const struct chaos_options *options, struct cluster *cluster)
{
    struct rng rng;
    rng_init(&rng, options->seed ^ 0x6c6561736573ULL);
    if (rng_chance(&rng, 1, 2))
        cluster_leases(cluster, options->duration_ns + 2 * NS_PER_S);
}

static void load_with_backlogs(const struct chaos_options *options, struct cluster *cluster)
{
    struct rng rng;
    rng_init(&rng, options->seed ^ 0x6261636b6c6f67ULL);
    if (rng_chance(&rng, 1, 6) && chaos_allows_backlogs(cluster))
        cluster_backlogs(cluster, options->duration_ns);
}

/* Half of the runs add transactions, sessions and users; half of those add RAFT.WATCH. */
static void load_with_scripts(const struct chaos_options *options, struct cluster *cluster)
{
    struct rng rng;
    rng_init(&rng, options->seed ^ 0x617069ULL);
    if (rng_chance(&rng, 1, 2))
        return;
    workload_start(cluster, load_of(options), options->duration_ns);
    if (rng_chance(&rng, 1, 2))
        subscriber_start(cluster, options->duration_ns + 2 * NS_PER_S);
}

/* A fifth of the runs without the client port evict keys. */
static bool has_cache(const struct chaos_options *options, const struct cluster *cluster)
{
    return cluster->ports == NULL && options->guest == NULL && !cluster->config.plain_machine &&
           options->seed % 5 == 3;
}

static void settle_and_check(const struct chaos_options *options, struct cluster *cluster)
{
    if (!cluster->failed)
        healthy_probe(cluster, load_of(options));
    if (!cluster->failed && cluster->ports != NULL)
        port_workload_finish(cluster);
    if (!cluster->failed)
        demand_progress(cluster);
    if (has_cache(options, cluster))
        sim_cache_finish(cluster);
    cluster_finish(cluster);
}

/* Some runs end with one of these. */
static void inject_last_fault(const struct chaos_options *options, struct cluster *cluster,
                              struct chaos_backup *backup)
{
    bool restored = false;
    while (chaos_backup_restore(backup)) {
        restored = true;
        if (cluster->ports == NULL)
            workload_start(cluster, load_of(options), 2 * NS_PER_S);
        else
            cluster_load(cluster, load_of(options), 2 * NS_PER_S, CLIENTS, KEYS);
        cluster_run(cluster, 2 * NS_PER_S);
        settle_and_check(options, cluster);
    }
    if (cluster->config.lanes.is_used) /* the gateway has stopped, so these would add nothing */
        return;
    if (!restored && cluster->ports != NULL && port_workload_add_last_fault(cluster))
        return;
    cluster->checks.healthy.enabled = false; /* these expect errors */
    if (!restored && !chaos_rollback(cluster) && !chaos_supply(cluster) &&
        !chaos_block_snapshot(cluster) && !chaos_placement(cluster)) {
        chaos_diverge(cluster);
        chaos_flip(cluster);
    }
}

static void tell_failure(const struct chaos_options *options, const struct cluster *cluster,
                         const struct chaos_plan *plan)
{
    cluster_print_failure(cluster, options->complaints, options->replay);
    (void)fprintf(options->complaints, "faults:\n");
    for (u32 i = 0; i < plan->count; i++) {
        const struct chaos_fault *fault = &plan->faults[i];
        if (!fault->left_out)
            (void)fprintf(
                options->complaints, "  %3u  at %6" PRIu64 " ms for %5" PRIu64 " ms  %s\n", i,
                fault->at_ns / NS_PER_MS, fault->for_ns / NS_PER_MS, chaos_kind_word(fault->kind));
    }
}

struct looking {
    const struct cluster_look *look;
    struct cluster *cluster;
};

static void see(void *context)
{
    const struct looking *looking = context;
    looking->look->see(looking->look->context, looking->cluster);
}

/* Returns the number of operations. */
static u64 run_workloads(struct cluster *cluster, const struct chaos_options *options,
                         struct chaos_plan *plan)
{
    chaos_settings_init(cluster);
    chaos_placement_draw_priorities(cluster);
    chaos_size_disks(cluster, plan, load_of(options) * options->duration_ns / NS_PER_S);
    cluster_load(cluster, load_of(options), options->duration_ns + 2 * NS_PER_S, CLIENTS, KEYS);
    /* The other workloads would flush the keys of the port's clients, and replace their users. */
    if (cluster->ports != NULL)
        port_workload_start(cluster, options, plan);
    else
        load_with_pipelines(options, cluster);
    if (cluster->ports == NULL && options->guest == NULL) {
        load_with_leases(options, cluster);
        load_with_backlogs(options, cluster);
        load_with_scripts(options, cluster);
    }
    if (has_cache(options, cluster))
        sim_cache_start(cluster, load_of(options), options->duration_ns);
    sim_archiver_start(cluster, options->duration_ns + 2 * NS_PER_S);
    cluster->checks.healthy.enabled = true;
    cluster->skips_search = options->seed % SEARCHED_ONE_IN != 0 || has_cache(options, cluster);
    if (chaos_plan_end_ns(plan) > options->duration_ns) /* a trickle outlasts the long fault */
        cluster_load(cluster, 4, chaos_plan_end_ns(plan) + 2 * NS_PER_S, 2, KEYS);
    struct chaos_backup backup;
    chaos_backup_init(&backup, cluster, options->duration_ns);
    chaos_carry_out(cluster, plan);
    chaos_majority_first(cluster);
    settle_and_check(options, cluster);
    if (options->look.see != NULL && options->look.time_ns == 0)
        options->look.see(options->look.context, cluster);
    inject_last_fault(options, cluster, &backup);
    chaos_backup_deinit(&backup);
    if (cluster->ports != NULL)
        return cluster->checks.oracle.ledger.count + port_workload_end(cluster);
    u64 told = cluster->checks.acknowledged.count + cluster->guest.read_count;
    return options->guest != NULL ? told : cluster->checks.oracle.ledger.count;
}

/* Some seeds begin with this. It uses no virtual time, and changes nothing in the cluster. */
static void check_command_log(struct cluster *cluster, const struct chaos_options *options)
{
    /* Sweeps that differ only in their number of servers get different logs. */
    u64 seed = world_stream(&cluster->world, "command log", options->servers);
    if (options->guest != NULL || tests_port(options) || seed % COMMAND_LOG_ONE_IN != 0)
        return;
    const struct command_log_options log = {
        .seed = seed, .story = options->story, .story_context = options->story_context};
    struct buffer why = {0};
    const char *violated = command_log_check(&log, &why);
    if (violated != NULL)
        cluster_fail(cluster, violated, 0, "%.*s", (int)why.size, (const char *)why.data);
    buffer_deinit(&why);
}

void chaos_run(const struct chaos_options *options, struct chaos_result *result)
{
    struct cluster_config config;
    struct chaos_plan plan;
    prepare(options, &config, &plan);
    config.trace = options->trace != NULL ? options->trace : options->look.trace;
    config.trace_context = options->trace != NULL ? options->trace_context : options->look.context;
    config.story = options->story;
    config.story_context = options->story_context;
    struct cluster *cluster = NULL;
    struct error error = {0};
    ASSERT(cluster_create(&config, &cluster, &error) == ERROR_NONE);
    struct looking looking = {&options->look, cluster};
    if (options->look.see != NULL && options->look.time_ns != 0)
        cluster_at(cluster, options->look.time_ns, see, &looking);
    check_command_log(cluster, options);
    u64 operations = cluster->failed ? 0 : run_workloads(cluster, options, &plan);
    *result = (struct chaos_result){.held = !cluster->failed,
                                    .failure = cluster->failure,
                                    .faults = plan.count,
                                    .events = cluster_event_count(cluster),
                                    .virtual_ns = cluster_now_ns(cluster),
                                    .operations = operations,
                                    .tally = port_workload_tally(cluster),
                                    .digest = cluster_guest_digest(cluster)};
    if (cluster->failed && options->complaints != NULL)
        tell_failure(options, cluster, &plan);
    cluster_destroy(cluster);
    chaos_plan_deinit(&plan);
}
