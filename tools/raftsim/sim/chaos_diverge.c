/* chaos_diverge.c - corrupts one voter's state in whatever cluster the faults have left behind. */
#include "tools/raftsim/sim/chaos_fault.h"
#include "tools/raftsim/sim/diverge.h"

enum { POLL_MS = 50 };

static bool is_quarantined(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return cluster_verdict(cluster, id) == DIGEST_DIVERGED && leader != SERVER_NONE && leader != id;
}

static bool is_repaired(struct cluster *cluster, server_id id)
{
    server_id leader = cluster_leader(cluster);
    return cluster_verdict(cluster, id) < DIGEST_DISPUTED && leader != SERVER_NONE &&
           cluster_digest(cluster, id) == cluster_digest(cluster, leader);
}

static void await(struct cluster *cluster, server_id id,
                  bool (*holds)(struct cluster *cluster, server_id id), const char *what)
{
    u64 deadline_ns = cluster_now_ns(cluster) + checks_time_to_settle_ns(cluster);
    while (!cluster->failed && !holds(cluster, id)) {
        if (cluster_now_ns(cluster) > deadline_ns)
            cluster_fail(cluster, "divergence is repaired", cluster_set_of(id),
                         "server %u has diverged and is not %s", id, what);
        cluster_run(cluster, POLL_MS * NS_PER_MS);
    }
}

void chaos_diverge(struct cluster *cluster)
{
    struct rng *rng = &cluster->fault_rng;
    if (cluster->failed || cluster_has_guest(cluster) || cluster_lost(cluster) != 0 ||
        cluster_fewest_voters(cluster) < 3 || !rng_chance(rng, 1, 5))
        return;
    server_id id = cluster_pick(rng, cluster_voters(cluster));
    u64 digest = cluster_digest(cluster, id);
    if (cluster->config.feature != 0 && !cluster->servers[id].upgraded)
        return;
    /* The checks of a new leader would report the extra key. */
    cluster_timers(cluster, id == cluster_leader(cluster));
    cluster_diverge(cluster, id);
    if (cluster_digest(cluster, id) == digest) /* a quota refused the write */
        return;
    await(cluster, id, is_quarantined, "quarantined");
    for (u32 i = 0; i < 4; i++)
        admin_send_random(&cluster->servers[id], rng);
    cluster_run(cluster, NS_PER_S);
    cluster_repair(cluster, id);
    await(cluster, id, is_repaired, "repaired");
}
