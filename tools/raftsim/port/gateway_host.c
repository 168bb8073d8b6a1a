/* gateway_host.c - the lives of the gateway. See gateway_host.h. */
#include "tools/raftsim/port/gateway_host.h"

#include "tools/lib/gateway/gateway.h"
#include "tools/raftsim/port/roles.h"

/* After a fault, the gateway may take this long to have all its links again. */
constexpr u64 RECONNECT_NS = 1200 * NS_PER_MS;
constexpr u32 AUDITED_ONE_IN = 16;

static void begin_life(void *object, u64 unused);

void sim_gateway_disturb(struct sim_gateway *gateway, u64 until_ns)
{
    gateway->port->calm_from_ns = u64_max(gateway->port->calm_from_ns, until_ns + RECONNECT_NS);
}

/* ---- its thread ---- */

static int dial(void *context, const struct gateway_server *server)
{
    return wires_dial(context, server->rank);
}

static void tell_line(void *context, [[maybe_unused]] enum report_level level, const char *line,
                      size_t size)
{
    char text[200];
    const char *message = memmem(line, size, "msg=", 4);
    message = message != nullptr ? message : line;
    (void)snprintf(text, sizeof(text), "gateway: %.*s", (int)(line + size - 1 - message), message);
    cluster_say(context, text);
}

/* It knows every server that may ever be a member. */
static void list_servers(struct sim_gateway *gateway)
{
    u32 count = sim_gateway_cluster(gateway)->count;
    struct gateway_server *servers = sim_alloc_zero(count, sizeof(*servers));
    for (server_id id = 1; id <= count; id++) {
        struct gateway_server *server = &servers[id - 1];
        (void)snprintf(server->name, sizeof(server->name), "sim-%u:6379", id);
        (void)snprintf(server->address, sizeof(server->address), "sim-%u:6379", id);
        server->rank = id;
    }
    gateway_set_servers(gateway->core, servers, count);
    sim_free(servers);
}

static void end_life(struct sim_gateway *gateway)
{
    struct world *world = &sim_gateway_cluster(gateway)->world;
    gateway->core = nullptr;
    gateway->host.process = nullptr;
    gateway->port->is_up = false;
    gateway->port->calm_from_ns = TIME_NEVER;
    sim_sockets_drop(gateway->port, true);
    world_at(world, world->now_ns + rng_range(&gateway->rng, 1, 300) * NS_PER_MS, begin_life,
             gateway, 0);
}

static void note_exit(void *object, [[maybe_unused]] u64 unused)
{
    struct sim_gateway *gateway = object;
    u64 allocations = process_destroy(gateway->host.process);
    if (allocations != 0 || gateway->port->socket_count != 0)
        PORT_FAIL(gateway->port, "memory",
                  "the gateway stopped cleanly but leaked %" PRIu64 " allocations and %u sockets",
                  allocations, gateway->port->socket_count);
    end_life(gateway);
}

static void serve(struct sim_gateway *gateway)
{
    do {
        gateway_checks_round(gateway);
        if (gateway->must_suspect)
            gateway_suspect(gateway->core);
        if (gateway->must_stop)
            gateway_stop(gateway->core);
        gateway->must_suspect = gateway->must_stop = false;
        if (rng_chance(&gateway->rng, 1, AUDITED_ONE_IN))
            gateway_audit(gateway->core);
    } while (gateway_run(gateway->core, -1));
    gateway_checks_round(gateway);
}

static void run(void *argument)
{
    struct sim_gateway *gateway = argument;
    struct world *world = world_current();
    const struct gateway_options options = {.dial = dial,
                                            .context = gateway,
                                            .report = &gateway->host.report,
                                            .prefers_first = gateway->prefers_first,
                                            .memory_bytes = gateway->memory_bytes,
                                            .stop_ns = SIM_GATEWAY_STOP_NS};
    struct listeners listeners;
    struct error error;
    ASSERT(gateway_create(&options, &gateway->core, &error) == ERROR_NONE);
    list_servers(gateway);
    ASSERT(sockets_listen(&listeners, "127.0.0.1:6379", &error) == ERROR_NONE);
    ASSERT(gateway_listen(gateway->core, &listeners, &error) == ERROR_NONE);
    serve(gateway);
    gateway_destroy(gateway->core);
    gateway->core = nullptr;
    world_at(world, world->now_ns, note_exit, gateway, 0);
}

/* ---- its lives ---- */

static void begin_life(void *object, [[maybe_unused]] u64 unused)
{
    struct sim_gateway *gateway = object;
    struct ports *ports = gateway->workload->ports;
    if (gateway->is_retired)
        return;
    struct sim_port *port = sim_alloc(sizeof(*port));
    *port = (struct sim_port){.ports = ports,
                              .server = &gateway->host,
                              .older = ports->newest,
                              .is_up = true,
                              .is_gateway = true};
    ports->newest = ports->current[SERVER_NONE] = gateway->port = port;
    sim_gateway_disturb(gateway, u64_max(ports_now_ns(ports), gateway->delayed_until_ns));
    gateway->must_suspect = gateway->must_stop = false;
    gateway->frozen_until_ns = gateway->restore_drops = 0;
    gateway->cluster_count = gateway->restores = 0;
    gateway->host.process =
        process_create(&ports->cluster->world, SERVER_NONE, &gateway->host.clock);
    (void)coroutine_start(gateway->host.process, run, gateway);
}

void sim_gateway_kill(struct sim_gateway *gateway)
{
    gateway->port->killed_ns = sim_gateway_now_ns(gateway);
    process_end(gateway->host.process);
    end_life(gateway);
}

void sim_gateway_stop(struct sim_gateway *gateway)
{
    struct sim_port *port = gateway->port;
    if (port->drain_ends_ns != 0)
        return;
    port->drain_ends_ns = sim_gateway_now_ns(gateway) + SIM_GATEWAY_STOP_NS;
    port->calm_from_ns = TIME_NEVER;
    gateway->must_stop = true;
    gateway_wake(gateway->core);
}

void sim_gateway_suspect(struct sim_gateway *gateway)
{
    gateway->must_suspect = true;
    gateway_wake(gateway->core);
}

/* ---- the run ---- */

void sim_gateway_start(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    struct sim_gateway *gateway = workload->gateway = sim_alloc_zero(1, sizeof(*gateway));
    struct rng *rng = &gateway->rng;
    rng_init(rng, world_stream(&cluster->world, "gateway", 0));
    gateway->workload = workload;
    gateway->has_direct = rng_chance(rng, 1, 2);
    gateway->prefers_first = rng_chance(rng, 1, 3);
    gateway->memory_bytes = rng_chance(rng, 1, 8) ? 2 * MIB : GATEWAY_MEMORY_BYTES;
    gateway->host.cluster = cluster;
    gateway->host.state = PROCESS_RUNNING;
    sim_clock_init(&gateway->host.clock);
    gateway->host.report.write = tell_line;
    gateway->host.report.context = cluster;
    atomic_store(&gateway->host.report.level, (int)REPORT_INFO);
    begin_life(gateway, 0);
    gateway_faults_start(gateway);
}

static bool is_running(void *context)
{
    const struct sim_gateway *gateway = context;
    return gateway->core != nullptr && sim_port_healthy_since_ns(gateway->port) != TIME_NEVER;
}

static bool is_gone(void *context)
{
    const struct sim_gateway *gateway = context;
    return gateway->host.process == nullptr && !wires_are_open(gateway);
}

void sim_gateway_finish(struct sim_gateway *gateway)
{
    struct workload *workload = gateway->workload;
    workload_await(workload, is_running, gateway, "the gateway did not recover");
    if (sim_gateway_cluster(gateway)->failed)
        return;
    (void)actor_start(workload, ROLE_OPTIMIST, SERVER_NONE);
    workload_await_departure(workload);
    gateway->is_retired = true;
    sim_gateway_stop(gateway);
    workload_await(workload, is_gone, gateway, "the gateway did not stop");
}

void sim_gateway_destroy(struct sim_gateway *gateway)
{
    if (gateway == nullptr)
        return;
    if (gateway->host.process != nullptr)
        process_end(gateway->host.process);
    wires_destroy(gateway);
    sim_free(gateway);
}
