/* chaos_rollback.c - rolls one voter's directory back within a single run of that server.
 *
 * Only a leader that remembers the lost acknowledgements can detect this, so it is drawn after the
 * other faults, while leadership stays in place. */
#include "tools/raftsim/faults/chaos_fault.h"

static const char property[] = "rollbacks are detected";

static bool is_excluded(struct cluster *cluster, server_id id)
{
    return cluster_is_live(cluster, id) && cluster_distrusts(cluster, id, id);
}

static bool is_caught_up(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return leader != SERVER_NONE && cluster_is_live(cluster, id) &&
           cluster_commit_index(cluster, id) == cluster_last_index(cluster, leader);
}

/* The leader notices the loss when its entries are refused. If it has compacted its log beyond the
 * acknowledged entries first, it sends a snapshot instead, which restores them unnoticed. */
static bool is_restored_by_snapshot(struct cluster *cluster, server_id leader, server_id id)
{
    const struct link *link = cluster_link(cluster, leader, id);
    u64 acknowledged = cluster_last_index(cluster, leader);
    u64 snapshots = link->sent[MESSAGE_INSTALL_SNAPSHOT];
    chaos_await(cluster, id, is_caught_up, property, "caught up after a rollback");
    return !cluster->failed && !cluster_distrusts(cluster, leader, id) &&
           link->sent[MESSAGE_INSTALL_SNAPSHOT] > snapshots &&
           cluster->servers[leader].server->raft.log.base.index > acknowledged;
}

static bool is_readmitted(struct cluster *cluster, server_id id)
{
    const struct client_request order = {.op = CLIENT_TRANSFER, .value = "readmit", .target = id};
    struct client *client = cluster_client(cluster, "readmit");
    if (cluster_lost(cluster) != 0 && client_is_idle(client))
        client_send(client, &order);
    return cluster_lost(cluster) == 0;
}

static void set_links(struct cluster *cluster, server_id id, cluster_set others,
                      void (*set)(struct cluster *cluster, cluster_set from, cluster_set to))
{
    set(cluster, cluster_set_of(id), others);
    set(cluster, others, cluster_set_of(id));
}

/* The copy returns after the readmission. It reaches only `witness`, which has met no run in
 * between. */
static void roll_back_again(struct cluster *cluster, server_id id, cluster_set witness)
{
    set_links(cluster, id, witness, cluster_join);
    cluster_restart(cluster, id);
    cluster_run(cluster, 3 * NS_PER_S);
    set_links(cluster, id, cluster_members_now(cluster) & ~witness, cluster_cut);
    bool put_back = cluster_set_back(cluster, id);
    ASSERT(put_back);
    cluster_restart(cluster, id);
    chaos_await(cluster, id, is_excluded, property, "excluded after a second rollback");
}

bool chaos_rollback(struct cluster *cluster)
{
    struct rng *rng = &cluster->fault_rng;
    server_id leader = cluster_leader(cluster);
    if (cluster->failed || cluster_has_guest(cluster) || cluster_lost(cluster) != 0 ||
        leader == SERVER_NONE || cluster_fewest_voters(cluster) < 3 || !rng_chance(rng, 1, 8))
        return false;
    server_id id = cluster_pick(rng, cluster_voters(cluster) & ~cluster_set_of(leader));
    struct client *client = cluster_client(cluster, "rollback");
    u64 last_index = cluster_last_index(cluster, leader);
    cluster_set others = cluster_voters(cluster) & ~cluster_set_of(leader) & ~cluster_set_of(id);
    cluster_set witness = world_stream(&cluster->world, "second rollback", 0) % 2 == 0
                              ? cluster_set_of(cluster_set_first(others))
                              : 0;
    cluster_disk_copy(cluster, id);
    client_send(client, &(struct client_request){.op = CLIENT_DEL, .key = "k1"});
    cluster_client_wait(cluster, client);
    chaos_await(cluster, id, is_caught_up, property, "caught up");
    cluster_run(cluster, NS_PER_S); /* its acknowledgement arrives */
    if (cluster_leader(cluster) != leader || cluster_last_index(cluster, leader) == last_index)
        return true;
    set_links(cluster, id, witness, cluster_cut);
    bool put_back = cluster_set_back(cluster, id);
    ASSERT(put_back);
    cluster_restart(cluster, id);
    if (is_restored_by_snapshot(cluster, leader, id))
        return true;
    chaos_await(cluster, id, is_excluded, property, "excluded from voting after a rollback");
    client_send(client, &(struct client_request){.op = CLIENT_TRANSFER, .target = id});
    cluster_client_wait(cluster, client);
    cluster_restart(cluster, id);
    chaos_await(cluster, id, is_excluded, property, "still excluded after a restart");
    if (cluster->servers[id].server == NULL ||
        cluster->servers[id].server->raft.configuration.feature < FEATURE_VOTER_IDS)
        return true;
    chaos_await(cluster, id, is_readmitted, property, "readmitted");
    if (witness != 0 && !cluster->failed)
        roll_back_again(cluster, id, witness);
    return true;
}
