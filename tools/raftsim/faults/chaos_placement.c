/* chaos_placement.c - servers that are not alike: priorities, sites, a preferred server that
 * flaps or misses a link, and a small new voter. */
#include <string.h>

#include "server/rules/placement/priority_table.h"
#include "tools/raftsim/faults/chaos_fault.h"

enum { VOTERS_MIN = 3, FAR_MS_MIN = 15, FAR_MS_MAX = 20, PREFERRED = 100 };

void chaos_placement_draw_sites(struct cluster_config *config)
{
    struct rng rng;
    rng_init(&rng, config->seed ^ 0x7369746573ULL);
    if (!rng_chance(&rng, 1, 5) || config->latency.max_ns > FAR_MS_MAX * NS_PER_MS)
        return;
    config->latency = (struct cluster_range){FAR_MS_MIN * NS_PER_MS, FAR_MS_MAX * NS_PER_MS};
    config->one_site = rng_next(&rng);
    config->one_site |= rng_next(&rng); /* three quarters of the servers */
}

void chaos_placement_draw_priorities(struct cluster *cluster)
{
    static const u32 priorities[] = {0, 1, 1, 5, 10, 10};
    struct rng rng;
    /* Without sessions, any transfer leaves the outcome of a forwarded write unknown. */
    if (cluster->config.feature != 0 && cluster->config.feature < FEATURE_SESSIONS)
        return;
    rng_init(&rng, world_stream(&cluster->world, "priorities", 0));
    cluster->checks.placement.has_priorities = rng_chance(&rng, 1, 3);
    for (server_id id = 1; id <= cluster->count && cluster->checks.placement.has_priorities; id++)
        placement_set_priority(cluster, id,
                               priorities[rng_range(&rng, 0, ARRAY_LENGTH(priorities) - 1)]);
}

/* The leader stops, and another voter shares its site. */
static void stop_leader(struct cluster *cluster, server_id leader)
{
    cluster_set near = cluster->config.one_site & cluster_voters(cluster) & ~cluster_set_of(leader);
    cluster_stop(cluster, leader);
    cluster_run(cluster, NS_PER_S);
    if (!cluster->failed && !cluster_set_has(near, cluster_leader(cluster)))
        cluster_fail(cluster, "the nearest successor takes over", cluster_set_of(leader),
                     "server %u has stopped, and leadership has left its site", leader);
}

/* The waits are 3, 3, 6, 12 and 24 s, so a sixth transfer cannot begin within FLAP_S. */
static void flap(struct cluster *cluster, server_id id)
{
    enum { FLAP_S = 50, TRANSFERS_MAX = 5, POLL_MS = 100 };
    struct rng *rng = &cluster->fault_rng;
    const u32 *transfers = &cluster->checks.placement.transfers_to[id];
    u32 before = *transfers;
    u64 end_ns = cluster_now_ns(cluster) + FLAP_S * NS_PER_S;
    while (!cluster->failed && cluster_now_ns(cluster) < end_ns) {
        cluster_run(cluster, POLL_MS * NS_PER_MS);
        if (cluster_leader(cluster) != id)
            continue;
        cluster_run(cluster, rng_range(rng, 300, 1000) * NS_PER_MS);
        bool is_isolated = rng_chance(rng, 1, 3);
        if (is_isolated)
            cluster_isolate(cluster, cluster_set_of(id));
        else
            cluster_kill(cluster, id);
        cluster_run(cluster, 2 * NS_PER_S);
        if (is_isolated)
            cluster_heal(cluster);
        else
            cluster_restart(cluster, id);
    }
    if (!cluster->failed && *transfers - before > TRANSFERS_MAX)
        cluster_fail(cluster, "transfers are bounded", cluster_set_of(id),
                     "server %u fails whenever it leads, and got leadership %u times in %d s", id,
                     *transfers - before, FLAP_S);
}

/* placement_ran judges what the leader does meanwhile. */
static void cut_a_link(struct cluster *cluster, server_id id, server_id leader)
{
    enum { CUT_S = 8 };
    cluster_set others =
        cluster_members_now(cluster) & ~cluster_set_of(id) & ~cluster_set_of(leader);
    cluster_set other = cluster_set_of(cluster_pick(&cluster->fault_rng, others));
    u64 directions = rng_range(&cluster->fault_rng, 1, 3);
    if ((directions & 1) != 0)
        cluster_cut(cluster, cluster_set_of(id), other);
    if ((directions & 2) != 0)
        cluster_cut(cluster, other, cluster_set_of(id));
    cluster_run(cluster, NS_PER_S);
    placement_set_priority(cluster, id, PREFERRED);
    cluster_run(cluster, CUT_S * NS_PER_S);
    cluster_heal(cluster);
}

static bool is_learner(struct cluster *cluster, server_id id)
{
    return cluster_leader(cluster) != SERVER_NONE && !cluster_set_has(cluster_voters(cluster), id);
}

static bool is_voter(struct cluster *cluster, server_id id)
{
    return cluster_set_has(cluster_voters(cluster), id);
}

/* Returns whether the leader has accepted the order. */
static bool order(struct cluster *cluster, struct cluster_change change)
{
    struct client *client = cluster_client(cluster, "operator");
    client_send(client, &(struct client_request){.op = CLIENT_TRANSFER, .change = change});
    cluster_client_wait(cluster, client);
    return client_answer(client)->kind == ANSWER_OK;
}

static void set_maxmemory(struct cluster *cluster, server_id id, const char *value)
{
    struct error error;
    ASSERT(cluster_configure(cluster, id, "maxmemory", value, &error) == ERROR_NONE);
}

static bool has_data_under_a_quota(const struct raft *raft)
{
    return raft->usage.supported && raft->configuration.feature >= FEATURE_QUOTAS &&
           raft->usage.used_bytes > 1 && strcmp(raft->usage.memory_source, "command") != 0;
}

/* A learner with a tiny quota is to get a vote. If it is down, the leader accepts the order, and
 * must hold the change when the learner reports. It is then enlarged, or promoted by force. */
static void promote_small_learner(struct cluster *cluster, server_id id)
{
    static const char property[] = "a small server stays a learner";
    struct rng *rng = &cluster->fault_rng;
    struct cluster_change promotion = {.kind = MEMBERSHIP_PROMOTE, .server = id};
    client_send(cluster_client(cluster, "operator"),
                &(struct client_request){.op = CLIENT_SET, .key = "stored", .value = "data"});
    if (!order(cluster, (struct cluster_change){.kind = MEMBERSHIP_DEMOTE, .server = id}))
        return;
    chaos_await(cluster, id, is_learner, property, "demoted");
    bool is_down = rng_chance(rng, 1, 2);
    if (is_down)
        cluster_kill(cluster, id);
    set_maxmemory(cluster, id, "1");
    cluster_run(cluster, 2 * NS_PER_S);
    server_id leader = cluster_leader(cluster);
    bool must_hold =
        leader != SERVER_NONE && has_data_under_a_quota(&cluster->servers[leader].server->raft);
    (void)order(cluster, promotion);
    if (is_down)
        cluster_restart(cluster, id);
    cluster_run(cluster, 3 * NS_PER_S);
    if (!cluster->failed && must_hold && is_voter(cluster, id))
        cluster_fail(cluster, property, cluster_set_of(id),
                     "server %u has a vote, although its quota is below the stored data", id);
    promotion.force = rng_chance(rng, 1, 2);
    if (!promotion.force)
        set_maxmemory(cluster, id, "0");
    cluster_run(cluster, NS_PER_S);
    if (order(cluster, promotion))
        chaos_await(cluster, id, is_voter, property, "promoted");
    set_maxmemory(cluster, id, "0");
}

bool chaos_placement(struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    u64 choice = world_stream(&cluster->world, "placement", 0) % 16;
    if (cluster->failed || cluster_lost(cluster) != 0 || leader == SERVER_NONE ||
        cluster_fewest_voters(cluster) < VOTERS_MIN)
        return false;
    cluster_set site = cluster->config.one_site & cluster_voters(cluster);
    if (choice >= 10 && cluster_set_has(site, leader) && cluster_set_count(site) > 1) {
        stop_leader(cluster, leader);
        return true;
    }
    if (choice > 2 || (choice == 2 && cluster_has_guest(cluster)))
        return false;
    server_id id =
        cluster_pick(&cluster->fault_rng, cluster_voters(cluster) & ~cluster_set_of(leader));
    if (choice == 2) {
        promote_small_learner(cluster, id);
        return true;
    }
    if (choice == 0) {
        cut_a_link(cluster, id, leader);
    } else {
        placement_set_priority(cluster, id, PREFERRED);
        flap(cluster, id);
    }
    placement_settle(cluster);
    return true;
}
