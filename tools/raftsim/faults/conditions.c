/* conditions.c - the current condition of the simulated hosts and network. The checks and the fault
 * injectors both ask, so this file calls neither. */
#include "tools/raftsim/world/inside.h"

bool sim_server_is_live(const struct sim_server *server)
{
    return server->server != NULL && server->state == PROCESS_RUNNING;
}

bool sim_server_is_healthy(const struct sim_server *server)
{
    return sim_server_is_live(server) && sim_host_is_healthy(server);
}

bool sim_host_is_healthy(const struct sim_server *server)
{
    const struct disk *disk = &server->disk;
    u32 rate = server->clock.rate_ppm;
    return !disk->sync_fails && !disk->write_fails && !disk->full && !disk->stalled &&
           disk->slow_ns == 0 && disk->read_ns == 0 && disk->mib_ns == 0 && rate >= 900000 &&
           rate <= 1100000 && !shortages_last(server) &&
           !cluster_set_has(server->cluster->constrained, server->id);
}

bool sim_disk_is_adequate(const struct sim_server *server)
{
    const struct cluster *cluster = server->cluster;
    if (server->disk.size == 0)
        return true;
    for (cluster_set rest = cluster_all(cluster); rest != 0; rest &= rest - 1) {
        if (cluster->servers[cluster_set_first(rest)].disk.size > server->disk.size ||
            cluster->servers[cluster_set_first(rest)].disk.size == 0)
            return false;
    }
    return server->disk.planned;
}

u64 sim_disk_share_bytes(const struct sim_server *server)
{
    u64 fixed = 2 * server->options.segment_bytes + DISK_METADATA_BYTES;
    return (server->disk.size - u64_min(server->disk.size, fixed)) / 3;
}

bool shortages_last(const struct sim_server *server)
{
    for (u32 i = 0; i < RESOURCE_COUNT; i++) {
        if (server->shortages[i].lasts)
            return true;
    }
    return false;
}

bool network_is_faulty(const struct cluster *cluster)
{
    return links_are_faulty(cluster, everybody(cluster));
}

bool link_is_faulty(const struct link *link)
{
    return link->cut || link->stalled || link->loss_ppm != 0 || link->duplicate_ppm != 0 ||
           link->reorder_ppm != 0 || link->corrupt_ppm != 0 || link->full_ppm != 0 ||
           link->malformed_ppm != 0 || link->held_kinds != 0 ||
           link->latency.max_ns > link->cluster->config.latency.max_ns;
}

bool links_are_faulty(const struct cluster *cluster, cluster_set among)
{
    FOR_LINKS(cluster, link, among, among)
    {
        if (link_is_faulty(link))
            return true;
    }
    return false;
}

u64 timed_round_ns(const struct sim_server *server)
{
    return server->timed.on != NULL ? server->timed.round_ns : server->cluster->world.now_ns;
}

u64 range_draw(struct rng *rng, const struct cluster_range *range)
{
    return rng_range(rng, range->min_ns, range->max_ns);
}

u64 cluster_now_ns(const struct cluster *cluster)
{
    return cluster->world.now_ns;
}

u64 cluster_event_count(const struct cluster *cluster)
{
    return cluster->world.steps;
}

u64 cluster_random(struct cluster *cluster, u64 low, u64 high)
{
    return rng_range(&cluster->scenario_rng, low, high);
}
