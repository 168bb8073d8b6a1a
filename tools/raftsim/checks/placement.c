/* placement.c - see placement.h. */
#include "tools/raftsim/checks/placement.h"

#include "tools/raftsim/checks/checks_see.h"

enum { NOTICED_S = 3 }; /* a successor knows of a link that has been cut for so long */

void placement_note_links(struct cluster *cluster)
{
    for (server_id from = 1; from <= cluster->count; from++) {
        for (server_id to = 1; to <= cluster->count; to++) {
            u64 *cut_ns = &cluster->checks.placement.cut_ns[from][to];
            if (!cluster_link(cluster, from, to)->cut)
                *cut_ns = 0;
            else if (*cut_ns == 0)
                *cut_ns = cluster->world.now_ns + 1;
        }
    }
}

static bool is_long_cut(const struct cluster *cluster, server_id from, server_id to)
{
    u64 cut_ns = cluster->checks.placement.cut_ns[from][to];
    u64 noticed_ns = NOTICED_S * NS_PER_S + cluster->config.election_timeout.max_ns;
    return cut_ns != 0 && cluster->world.now_ns >= cut_ns + noticed_ns;
}

bool placement_transfer_is_quick(const struct cluster *cluster)
{
    return 2 * cluster->config.latency.max_ns < cluster->config.election_timeout.min_ns;
}

void placement_ran(struct cluster *cluster, const struct sim_server *server)
{
    struct placement *placement = &cluster->checks.placement;
    const struct raft *raft = &server->server->raft;
    const struct leader_pending *lead = server->server->lead;
    bool has_begun = raft->priorities.transfers > placement->transfers[server->id];
    placement->transfers[server->id] = raft->priorities.transfers;
    if (!has_begun || lead == NULL || !transfer_goes_on(&lead->transfer))
        return;
    server_id target = lead->transfer.target;
    placement->transfers_to[target]++;
    placement->transfer_ns = cluster->world.now_ns;
    if (!placement_transfer_is_quick(cluster))
        healthy_disturb(cluster);
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *member = &lead->leadership.peers[position];
        server_id id = member->id;
        if (id == server->id || id == target || id > cluster->count ||
            progress_is_absent(raft, member, lead->leadership.awake_ns))
            continue;
        if (is_long_cut(cluster, id, target) || is_long_cut(cluster, target, id))
            cluster_fail(
                cluster, "a priority takes no server out of service",
                cluster_set_of(server->id) | cluster_set_of(target),
                "server %u transfers leadership to server %u, whose link to server %u is cut",
                server->id, target, id);
    }
}
