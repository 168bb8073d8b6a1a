/* conditions.c - what the faults mean for each port, for the checks that hold during faults. */
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/port/workload.h"

/* A port that runs well has acted on an applied entry after this time. */
#define SETTLE_NS (100 * NS_PER_MS)
/* A link that delays, reorders or holds frames delivers them within this time after it heals. */
#define LATE_NS (2 * NS_PER_S)

static bool runs_well(const struct sim_port *port)
{
    return port->clients != NULL && !port->is_draining && sim_server_is_healthy(port->server);
}

/* ---- quorums ---- */

static bool is_open(const struct cluster *cluster, server_id from, server_id to)
{
    const struct link *link = cluster_link(cluster, from, to);
    return !link->cut && !link->stalled;
}

/* The running servers that are linked to this one, in any direction and through any others. */
static cluster_set component_of(const struct cluster *cluster, server_id id)
{
    cluster_set found = cluster_set_of(id);
    for (cluster_set visited = 0; visited != found;) {
        server_id from = cluster_set_first(found & ~visited);
        visited |= cluster_set_of(from);
        for (server_id to = 1; to <= cluster->count; to++) {
            if (!cluster_set_has(found, to) && cluster->servers[to].state == PROCESS_RUNNING &&
                (is_open(cluster, from, to) || is_open(cluster, to, from)))
                found |= cluster_set_of(to);
        }
    }
    return found;
}

/* By the configuration of any server in its component. */
static bool may_reach_quorum(const struct cluster *cluster, server_id id)
{
    cluster_set component = component_of(cluster, id);
    for (cluster_set rest = component; rest != 0; rest &= rest - 1) {
        const struct server *server = cluster->servers[cluster_set_first(rest)].server;
        if (server == NULL)
            return true;
        const struct configuration *configuration = &server->raft.configuration;
        cluster_set voters = members_set(configuration, configuration->voters);
        if (cluster_set_count(voters & component) * 2 > cluster_set_count(voters))
            return true;
    }
    return false;
}

static bool any_link_delays(const struct cluster *cluster)
{
    FOR_LINKS(cluster, link, everybody(cluster), everybody(cluster))
    {
        if (link->reorder_ppm != 0 || link->duplicate_ppm != 0 || link->held_kinds != 0 ||
            link->latency.max_ns > cluster->config.latency.max_ns)
            return true;
    }
    return false;
}

void conditions_note_faults(struct cluster *cluster)
{
    struct ports *ports = cluster->ports;
    if (ports->workload == NULL)
        return;
    if (ports->is_delaying)
        ports->delayed_ns = cluster->world.now_ns;
    ports->is_delaying = any_link_delays(cluster);
    for (server_id id = 1; id <= cluster->count; id++) {
        struct sim_port *port = ports->current[id];
        if (port == NULL)
            continue;
        if (!runs_well(port))
            port->isolated_ns = port->settled_index = port->settling_ns = 0;
        if (!runs_well(port) || may_reach_quorum(cluster, id))
            port->cut_off_ns = 0;
        else if (port->cut_off_ns == 0)
            port->cut_off_ns = cluster->world.now_ns;
    }
}

u64 conditions_unconfirmed_since_ns(const struct sim_port *port)
{
    const struct ports *ports = port->ports;
    const struct cluster *cluster = ports->cluster;
    if (port->cut_off_ns == 0 || ports->is_delaying || may_reach_quorum(cluster, port->server->id))
        return TIME_NEVER;
    u64 lease_ns = 0;
    for (server_id id = 1; id <= cluster->count; id++)
        lease_ns = u64_max(lease_ns, cluster->servers[id].options.read_lease_ns);
    u64 since_ns =
        u64_max(port->cut_off_ns, ports->delayed_ns != 0 ? ports->delayed_ns + LATE_NS : 0);
    return since_ns + lease_ns +
           2 * (cluster->config.latency.max_ns + cluster->config.disk_sync.max_ns);
}

/* ---- what a server has applied ---- */

static void sample_applied(struct sim_port *port)
{
    const struct server *server = port->server->server;
    if (server == NULL || server->raft.last_applied == port->applied_index)
        return;
    port->applied_index = server->raft.last_applied;
    port->applied_ns = ports_now_ns(port->ports);
}

void conditions_note_round(struct sim_port *port)
{
    port->round_ns = ports_now_ns(port->ports);
    sample_applied(port);
}

static void settle(struct sim_port *port)
{
    u64 now_ns = ports_now_ns(port->ports);
    if (!runs_well(port))
        port->faulty_ns = now_ns;
    /* The port holds commands until the watchdog's next look shows that a stall is over. */
    u64 hold_ns = port->has_stalled ? port->ports->cluster->config.election_timeout.max_ns : 0;
    if (now_ns <= port->faulty_ns + hold_ns || port->server->stray) {
        port->settled_index = port->settling_ns = 0;
        return;
    }
    if (port->settling_ns != 0 && now_ns < port->settling_ns + SETTLE_NS)
        return;
    port->settled_index = port->settling_ns != 0 ? port->settling_index : 0;
    port->settled_ns = port->settling_ns;
    port->settling_index = port->applied_index;
    port->settling_ns = now_ns;
}

void conditions_sample(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    if (model_quota_error(&cluster->checks.acknowledged.model).refused)
        workload->over_quota_ns = cluster->world.now_ns;
    for (server_id id = 1; id <= cluster->count; id++) {
        struct sim_port *port = workload->ports->current[id];
        cluster_set others = cluster->members.all & ~cluster_set_of(id);
        if (port == NULL || !port->is_up)
            continue;
        /* In the dispatch design, the port's thread waits for a long command. */
        if (port->server->state == PROCESS_PAUSED || port->server->witness.is_executing ||
            port->server->clock.rate_ppm > CLOCK_RATE_TRUE)
            port->unwell_ns = cluster->world.now_ns;
        if (port->server->clock.rate_ppm < CLOCK_RATE_TRUE)
            port->slowed_ns = cluster->world.now_ns;
        port_links_reveal_losses(port);
        sample_applied(port);
        settle(port);
        port->has_been_disturbed |= port->is_draining && !sim_server_is_healthy(port->server);
        bool is_isolated = others != 0 && sim_server_is_healthy(port->server);
        for (; others != 0; others &= others - 1)
            is_isolated &= cluster_link(cluster, cluster_set_first(others), id)->cut;
        is_isolated = is_isolated && !may_reach_quorum(cluster, id);
        if (!is_isolated || port->isolated_ns == 0)
            port->isolated_ns = is_isolated ? cluster->world.now_ns : 0;
    }
}
