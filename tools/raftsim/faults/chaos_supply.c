/* chaos_supply.c - a follower must catch up although the leader's disk fails. */
#include <string.h>

#include "tools/raftsim/faults/chaos_fault.h"

cluster_set chaos_kill_minority(struct cluster *cluster, server_id id)
{
    cluster_set voters = cluster_voters(cluster);
    cluster_set spared = cluster_set_of(id) | cluster_leaders(cluster);
    cluster_set killed = 0;
    while ((cluster_set_count(killed) + 1) * 2 < cluster_set_count(voters))
        killed |= cluster_set_of(cluster_pick(&cluster->fault_rng, voters & ~spared & ~killed));
    chaos_each(cluster, killed, cluster_kill);
    /* Their last digests count until the log moves on. */
    client_send(cluster_client(cluster, "operator"),
                &(struct client_request){.op = CLIENT_DEL, .key = "k1"});
    cluster_run(cluster, 2 * NS_PER_S);
    return killed;
}

void chaos_fill_a_segment(struct cluster *cluster)
{
    enum { VALUE_BYTES = 3500, WRITES = 48 }; /* more than the largest segment */
    char value[VALUE_BYTES + 1] = "";
    memset(value, 'x', VALUE_BYTES);
    struct client *client = cluster_client(cluster, "filler");
    client->unrecorded = true;
    client_pipeline(client, 8);
    for (u32 i = 0; i < WRITES; i++)
        client_send(client,
                    &(struct client_request){.op = CLIENT_SET, .key = "filler", .value = value});
    client_send(client, &(struct client_request){.op = CLIENT_DEL, .key = "filler"});
    cluster_client_wait(cluster, client);
}

void chaos_compact_past(struct cluster *cluster, cluster_set killed)
{
    chaos_fill_a_segment(cluster);
    cluster_run(cluster, 10 * cluster->config.election_timeout.max_ns);
    chaos_each(cluster, cluster_voters(cluster) & ~killed, cluster_take_snapshot);
    cluster_run(cluster, NS_PER_S);
}

static bool has_committed_everything(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return leader != SERVER_NONE && cluster_is_live(cluster, id) &&
           cluster_applied_index(cluster, id) == cluster_last_index(cluster, leader);
}

bool chaos_supply(struct cluster *cluster)
{
    /* A bare majority must have room for the leader, the follower and a successor. */
    enum { VOTERS_MIN = 4, HANG_S = 3600 };
    server_id leader = cluster_leader(cluster);
    if (cluster->failed || cluster_has_guest(cluster) || cluster_lost(cluster) != 0 ||
        leader == SERVER_NONE || cluster_fewest_voters(cluster) < VOTERS_MIN ||
        world_stream(&cluster->world, "hanging reads", 0) % 16 != 0)
        return false;
    server_id id =
        cluster_pick(&cluster->fault_rng, cluster_voters(cluster) & ~cluster_set_of(leader));
    cluster_kill(cluster, id);
    chaos_compact_past(cluster, cluster_set_of(id));
    if (cluster_leader(cluster) != leader)
        return true;
    cluster_disk(cluster, leader, CLUSTER_DISK_READ, HANG_S * NS_PER_S);
    cluster_restart(cluster, id);
    (void)chaos_kill_minority(cluster, id);
    chaos_await(cluster, id, has_committed_everything, "a leader that cannot read is replaced",
                "caught up");
    return true;
}

static bool has_all_that_the_log_offers(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return leader != SERVER_NONE &&
           cluster_log_term(cluster, leader, cluster_last_index(cluster, id) + 1) == 0;
}

bool chaos_block_snapshot(struct cluster *cluster)
{
    enum { VOTERS_MIN = 3 };
    server_id leader = cluster_leader(cluster);
    if (cluster->failed || cluster_has_guest(cluster) || cluster_lost(cluster) != 0 ||
        leader == SERVER_NONE || cluster_fewest_voters(cluster) < VOTERS_MIN ||
        chaos_has_sized_disks(cluster) ||
        world_stream(&cluster->world, "blocked snapshot", 0) % 16 != 0)
        return false;
    struct rng *rng = &cluster->fault_rng;
    struct error error;
    ASSERT(cluster_configure(cluster, leader, "trailing-entries", "4096", &error) == ERROR_NONE);
    server_id id = cluster_pick(rng, cluster_voters(cluster) & ~cluster_set_of(leader));
    cluster_disk(cluster, id, CLUSTER_DISK_SIZE, 64 * MIB); /* so that it reports a capacity */
    cluster_disk(cluster, id, CLUSTER_DISK_WRITE_ENOSPC, 0);
    chaos_fill_a_segment(cluster);
    cluster_take_snapshot(cluster, leader);
    cluster_run(cluster, rng_range(rng, NS_PER_S, 2 * NS_PER_S));
    enum cluster_damage damage = (enum cluster_damage)rng_range(rng, CLUSTER_FLIP, CLUSTER_REMOVE);
    if (cluster_disk_damage(cluster, leader, damage, CLUSTER_SNAPSHOT, 0))
        cluster_disk(cluster, leader, CLUSTER_DISK_WRITE_ENOSPC, 0);
    cluster_disk_end(cluster, id, CLUSTER_DISK_WRITE_ENOSPC);
    chaos_await(cluster, id, has_all_that_the_log_offers, "the log replaces a blocked snapshot",
                "caught up");
    return true;
}
