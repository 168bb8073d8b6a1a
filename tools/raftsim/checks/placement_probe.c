/* placement_probe.c - sets priorities, and waits for their effect. See placement.h. */
#include "server/rules/placement/priority.h"
#include "tools/raftsim/checks/checks_see.h"

enum { POLL_MS = 100, SETTLE_S = 30, STAY_S = 4 };

void placement_set_priority(struct cluster *cluster, server_id id, u32 priority)
{
    char value[16];
    struct error error;
    (void)snprintf(value, sizeof(value), "%u", priority);
    ASSERT(cluster_configure(cluster, id, "leader-priority", value, &error) == ERROR_NONE);
}

static u32 configured_priority(const struct cluster *cluster, server_id id)
{
    return cluster->servers[id].options.priorities.unlisted;
}

/* A server that was lost has no vote, or has had one again only since a readmission. */
static server_id find_preferred(const struct cluster *cluster)
{
    server_id best = SERVER_NONE;
    for (cluster_set rest = cluster_voters(cluster) & ~cluster_lost(cluster); rest != 0;
         rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        if (best == SERVER_NONE ||
            configured_priority(cluster, id) > configured_priority(cluster, best))
            best = id;
    }
    return best;
}

static bool is_well_placed(const struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    return leader != SERVER_NONE && configured_priority(cluster, leader) >=
                                        configured_priority(cluster, find_preferred(cluster));
}

/* A server that has often failed to keep leadership must wait for longer. */
static u64 allowed_ns(const struct cluster *cluster)
{
    u32 transfers = cluster->checks.placement.transfers_to[find_preferred(cluster)];
    u64 backoff_ns = transfers > 3 ? PRIORITY_WAIT_NS << u64_min(transfers - 1, 8) : 0;
    return SETTLE_S * NS_PER_S + backoff_ns;
}

static u64 count_transfers(const struct cluster *cluster)
{
    u64 count = 0;
    for (server_id id = 1; id <= cluster->count; id++)
        count += cluster->checks.placement.transfers_to[id];
    return count;
}

void placement_settle(struct cluster *cluster)
{
    if (find_preferred(cluster) == SERVER_NONE)
        return;
    u64 deadline_ns = cluster->world.now_ns + allowed_ns(cluster);
    while (!cluster->failed && !is_well_placed(cluster)) {
        if (cluster->world.now_ns > deadline_ns)
            cluster_fail(cluster, "the preferred server leads", cluster_leaders(cluster),
                         "server %u is healthy and has the highest priority, but server %u leads",
                         find_preferred(cluster), cluster_leader(cluster));
        cluster_run(cluster, POLL_MS * NS_PER_MS);
    }
    u64 count = count_transfers(cluster);
    server_id leader = cluster_leader(cluster);
    cluster_run(cluster, STAY_S * NS_PER_S);
    /* A readmitted server may outrank the leader. */
    if (!cluster->failed && cluster_lost(cluster) == 0 && count_transfers(cluster) != count &&
        cluster_set_has(cluster_voters(cluster), leader))
        cluster_fail(cluster, "leadership stays among equals", cluster_set_of(leader),
                     "server %u had the highest priority, but leadership was transferred", leader);
}
