/* cluster.c - see cluster.h: creation, scheduled actions and the failure report. */
#include "tools/raftsim/world/cluster.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "tools/raftsim/world/inside.h"

enum {
    JUDGE_NS = 25000000 /* how often the judge looks at what must happen in time */
};

/* ---- configuration ---- */

static enum error_code config_check(const struct cluster_config *config, struct error *error)
{
    if (config->servers < 1 || config->servers + config->spares > CLUSTER_SERVERS_MAX)
        return error_set(error, ERROR_CONFIG, "%u servers and %u spares: 1 to %d altogether",
                         config->servers, config->spares, CLUSTER_SERVERS_MAX);
    if (!cluster_design_supported(config->design))
        return error_set(error, ERROR_CONFIG, "this design is not supported yet");
    for (server_id id = 1; id <= config->servers + config->spares; id++) {
        const struct cluster_initial *initial = &config->initial[id];
        u64 term = 1;
        for (u32 i = 0; i < initial->log_count; i++) {
            if (i == 0 ? initial->log_terms[0] != 1 : initial->log_terms[i] < term)
                return error_set(error, ERROR_CONFIG,
                                 "log of server %u: terms must start at 1 and never decrease", id);
            term = initial->log_terms[i];
        }
        if (initial->term != 0 && initial->term < term)
            return error_set(error, ERROR_CONFIG, "server %u: its term is below its log's", id);
    }
    return ERROR_NONE;
}

/* ---- creation ---- */

static void judge_timer(void *object, u64 argument)
{
    (void)argument;
    struct cluster *cluster = object;
    checks_time(cluster);
    world_at(&cluster->world, cluster->world.now_ns + JUDGE_NS, judge_timer, cluster, 0);
}

/* The servers write them in their first step, when the caller's are gone. */
static void keep_initial_logs(struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        struct cluster_initial *initial = &cluster->config.initial[id];
        if (initial->log_count == 0)
            continue;
        size_t size = initial->log_count * sizeof(*initial->log_terms);
        u64 *copy = sim_alloc(size);
        memcpy(copy, initial->log_terms, size);
        initial->log_terms = copy;
        cluster_keep(cluster, copy);
    }
}

enum error_code cluster_create(const struct cluster_config *config, struct cluster **cluster,
                               struct error *error)
{
    struct server_options options;
    if (config_check(config, error) != ERROR_NONE ||
        options_of(config, &options, error) != ERROR_NONE)
        return error->code;
    struct cluster *made = sim_alloc_zero(1, sizeof(*made));
    made->config = *config;
    made->config.election_timeout =
        (struct cluster_range){options.election_timeout_ns_min, options.election_timeout_ns_max};
    made->config.heartbeat_ns = options.heartbeat_ns;
    made->server_options = options;
    made->count = config->servers + config->spares;
    made->timers_on = true;
    world_init(&made->world, config->seed);
    rng_init(&made->net_rng, world_stream(&made->world, "net", 0));
    rng_init(&made->load_rng, world_stream(&made->world, "load", 0));
    rng_init(&made->fault_rng, world_stream(&made->world, "faults", 0));
    rng_init(&made->scenario_rng, world_stream(&made->world, "scenario", 0));
    keep_initial_logs(made);
    network_init(made);
    servers_init(made);
    clients_init(made);
    timed_init(made);
    checks_init(made);
    guest_judge_init(made);
    members_init(made);
    if (config->port != NULL)
        config->port->create(made);
    for (server_id id = 1; id <= config->servers; id++)
        server_boot(&made->servers[id]);
    world_at(&made->world, 0, judge_timer, made, 0);
    *cluster = made;
    return ERROR_NONE;
}

static void action_due(void *object, u64 argument);

void cluster_destroy(struct cluster *cluster)
{
    world_enter(&cluster->world);
    cluster->world.ended = NULL;
    servers_deinit(cluster);
    if (cluster->ports != NULL)
        cluster->config.port->destroy(cluster);
    timed_deinit(cluster);
    clients_deinit(cluster);
    network_deinit(cluster);
    for (u32 i = 0; i < cluster->world.heap_count; i++) {
        if (cluster->world.heap[i].run == action_due)
            sim_free(cluster->world.heap[i].object);
    }
    cluster_free_kept(cluster);
    checks_deinit(cluster);
    world_deinit(&cluster->world);
    sim_free(cluster);
}

/* ---- time ---- */

static void action_due(void *object, u64 argument)
{
    (void)argument;
    struct action *action = object;
    struct action copy = *action;
    sim_free(action);
    copy.run(copy.context);
}

void cluster_at(struct cluster *cluster, u64 time_ns, void (*run)(void *context), void *context)
{
    struct action *action = sim_alloc(sizeof(*action));
    *action = (struct action){run, context};
    world_at(&cluster->world, time_ns, action_due, action, 0);
}

/* ---- failure ---- */

static void print_warnings(const struct sim_server *server, FILE *to)
{
    enum { LINES = 3 };
    size_t begin = server->said_size;
    for (u32 lines = 0; begin > 0; begin--) {
        if (server->said[begin - 1] == '\n' && lines++ == LINES)
            break;
    }
    if (server->said_size > 0)
        (void)fprintf(to, "  last warnings of server %u:\n%.*s", server->id,
                      (int)(server->said_size - begin), server->said + begin);
}

void cluster_print_failure(const struct cluster *cluster, FILE *to, const char *replay)
{
    const struct cluster_failure *failure = cluster_failure(cluster);
    if (failure == NULL)
        return;
    (void)fprintf(to, "FAILED  %s\n", failure->property);
    (void)fprintf(to, "  at    %llu.%06llu s\n", (unsigned long long)(failure->time_ns / NS_PER_S),
                  (unsigned long long)(failure->time_ns % NS_PER_S / NS_PER_US));
    (void)fprintf(to, "  what  %s\n", failure->text);
    cluster_set servers = failure->servers != 0 ? failure->servers : cluster_all(cluster);
    story_print_last(cluster, servers, to);
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct error *reason = cluster_stop_reason(cluster, id);
        if (cluster_set_has(servers, id))
            print_warnings(&cluster->servers[id], to);
        if (cluster_process(cluster, id) == PROCESS_STOPPED && reason->code != ERROR_NONE)
            (void)fprintf(to, "  server %u has stopped: %s\n", id, reason->text);
    }
    (void)fprintf(to, "replay: %s\n", replay);
}
