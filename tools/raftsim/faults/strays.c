/* strays.c - how a cluster is founded, and disks in the wrong place: a directory of another
 * cluster, and those of two servers exchanged. What a server has on its own disk is put aside
 * meanwhile, and comes back whole: nothing of it is forgotten, and nothing that is said without it
 * may count. */
#include "tools/raftsim/world/inside.h"

void cluster_upgrade(struct cluster *cluster, server_id id)
{
    cluster->servers[id].upgraded = true;
    story_note(cluster, id, "Upgraded");
}

void cluster_relocate(struct cluster *cluster, server_id id, bool stale_dns)
{
    cluster_kill(cluster, id);
    cluster->servers[id].relocated = true;
    cluster->servers[id].stale_dns = stale_dns;
    story_note(cluster, id, "Relocated");
    checks_faults_changed(cluster);
}

void cluster_keep_first_lines(struct cluster *cluster, server_id id)
{
    cluster->servers[id].keeps_first_lines = true;
}

bool cluster_is_founded(const struct cluster *cluster)
{
    return cluster->config.founding == CLUSTER_FOUNDED ||
           cluster->config.founding == CLUSTER_FOUNDED_BEFORE ||
           cluster->checks.committed_count > cluster->checks.base + 1;
}

bool cluster_is_misplaced(const struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster->servers[id].stray || cluster->servers[id].swapped)
            return true;
    }
    return false;
}

bool cluster_may_stray(const struct cluster *cluster)
{
    if (cluster->config.servers == 1)
        return false; /* the directory would be a whole cluster, and elect itself */
    for (server_id id = 1; id <= cluster->count; id++) {
        if (!cluster->servers[id].joined && cluster->servers[id].state != PROCESS_OFF)
            return false;
    }
    return !cluster_is_misplaced(cluster);
}

static void put_aside(struct sim_server *server)
{
    disk_copy_destroy(server->own_disk);
    server->own_disk = disk_copy_take(&server->disk);
}

static void substitute(struct cluster *cluster, server_id id, bool empty)
{
    struct sim_server *server = &cluster->servers[id];
    cluster_kill(cluster, id);
    if (server->stray)
        return;
    put_aside(server);
    disk_wipe(&server->disk);
    server->stray = true;
    server->strays++;
    server->unmounted = empty;
    story_note(cluster, id, empty ? "DiskEmpty" : "DiskOfAnotherCluster");
    checks_faults_changed(cluster);
}

void cluster_stray(struct cluster *cluster, server_id id)
{
    substitute(cluster, id, false);
}

void cluster_empty_disk(struct cluster *cluster, server_id id)
{
    substitute(cluster, id, true);
}

bool cluster_own_disk(struct cluster *cluster, server_id id)
{
    struct sim_server *server = &cluster->servers[id];
    if (!server->stray)
        return false;
    cluster_kill(cluster, id);
    server->stray = false;
    server->unmounted = false;
    disk_copy_remount(&server->disk, server->own_disk);
    story_note(cluster, id, "OwnDiskAgain");
    checks_faults_changed(cluster);
    return true;
}

void cluster_swap_disks(struct cluster *cluster, server_id a, server_id b)
{
    cluster_kill(cluster, a);
    cluster_kill(cluster, b);
    struct disk_copy *of_a = disk_copy_take(&cluster->servers[a].disk);
    struct disk_copy *of_b = disk_copy_take(&cluster->servers[b].disk);
    disk_copy_remount(&cluster->servers[a].disk, of_b);
    disk_copy_remount(&cluster->servers[b].disk, of_a);
    disk_copy_destroy(of_a);
    disk_copy_destroy(of_b);
    cluster->servers[a].swapped = cluster->servers[b].swapped = !cluster->servers[a].swapped;
    story_note(cluster, a, "DiskSwapped");
    story_note(cluster, b, "DiskSwapped");
    checks_faults_changed(cluster);
}

bool cluster_has_everything(const struct cluster *cluster, server_id id)
{
    const struct checks *checks = &cluster->checks;
    const struct judged *judged = &checks->servers[id];
    return sim_server_is_healthy(&cluster->servers[id]) && !judged->lost && !judged->damaged &&
           !judged->resetting && judged->owed.index == 0 && checks->committed_count > 0 &&
           judged->durable_index >= checks->committed_count &&
           judged->commit_index == checks->committed_count;
}

bool cluster_recover(struct cluster *cluster, server_id founder, enum cluster_recovery how)
{
    cluster_set all = cluster_all(cluster);
    cluster_set voters = cluster_voters(cluster);
    bool can_recover = !cluster_has_guest(cluster) || guest_is_durable(cluster->config.guest);
    if (!can_recover || cluster_is_misplaced(cluster) || !cluster_set_has(voters, founder) ||
        !cluster_has_everything(cluster, founder))
        return false;
    story_note(cluster, founder, how == CLUSTER_RESTORE ? "Restore" : "ForceNewCluster");
    for (server_id id = 1; id <= cluster->count; id++) {
        if (id != founder && cluster_set_has(all, id))
            cluster_wipe(cluster, id);
        cluster->servers[id].copy_start = 0;
        cluster->servers[id].guest_host.store.policy =
            id == founder ? STORED_STATE_RECOVER : STORED_STATE_REBUILD;
    }
    cluster_kill(cluster, founder);
    network_drop_all(cluster);
    cluster->config.feature = 0;
    cluster->config.founding = CLUSTER_FOUNDED_NOW;
    cluster->members.all = cluster->members.voters =
        how == CLUSTER_RESTORE ? voters : cluster_set_of(founder);
    cluster->members.leaving = 0;
    cluster->servers[founder].recovery = how;
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1)
        cluster_restart(cluster, cluster_set_first(rest));
    return true;
}
