/* chaos_fault.c - choosing targets, and other helpers of chaos_fault.h. */
#include "tools/raftsim/faults/chaos_fault.h"

static cluster_set targets(struct chaos_fault *fault)
{
    const struct cluster *cluster = fault->cluster;
    cluster_set set = cluster_members_now(cluster);
    if (!rng_chance(&fault->rng, 1, 8))
        return set;
    for (server_id id = 1; id <= cluster->count; id++)
        set |= cluster_is_live(cluster, id) ? cluster_set_of(id) : 0;
    return set;
}

server_id chaos_one(struct chaos_fault *fault)
{
    cluster_set set = targets(fault);
    if (fault->plan->victim == 0 || rng_chance(&fault->rng, 1, 2))
        return cluster_pick(&fault->rng, set);
    struct rng same;
    rng_init(&same, fault->plan->victim);
    return cluster_pick(&same, set);
}

cluster_set chaos_some(struct chaos_fault *fault)
{
    cluster_set set = targets(fault);
    set &= rng_next(&fault->rng);
    return set != 0 ? set : cluster_set_of(chaos_one(fault));
}

server_id chaos_leader(struct chaos_fault *fault)
{
    server_id leader = cluster_leader(fault->cluster);
    return leader != SERVER_NONE ? leader : chaos_one(fault);
}

server_id chaos_other(struct chaos_fault *fault, server_id id)
{
    cluster_set others = cluster_members_now(fault->cluster) & ~cluster_set_of(id);
    return others != 0 ? cluster_pick(&fault->rng, others) : id;
}

cluster_set chaos_struck(const struct chaos_plan *plan, enum chaos_kind first, enum chaos_kind last)
{
    cluster_set set = 0;
    for (u32 i = 0; i < plan->count; i++) {
        const struct chaos_fault *fault = &plan->faults[i];
        if (fault->active && fault->kind >= first && fault->kind <= last)
            set |= fault->struck;
    }
    return set;
}

void chaos_each(struct cluster *cluster, cluster_set set,
                void (*act)(struct cluster *cluster, server_id server))
{
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_set_has(set, id))
            act(cluster, id);
    }
}

void chaos_later(struct chaos_fault *fault, u64 after_ns, void (*action)(void *fault))
{
    u64 time_ns = cluster_now_ns(fault->cluster) + after_ns;
    if (time_ns < fault->ends_ns)
        cluster_at(fault->cluster, time_ns, action, fault);
}

void chaos_await(struct cluster *cluster, server_id id,
                 bool (*holds)(struct cluster *cluster, server_id id), const char *property,
                 const char *what)
{
    enum { POLL_MS = 50 };
    u64 deadline_ns = cluster_now_ns(cluster) + checks_time_to_settle_ns(cluster);
    while (!cluster->failed && !holds(cluster, id)) {
        if (cluster_now_ns(cluster) > deadline_ns)
            cluster_fail(cluster, property, cluster_set_of(id), "server %u is not %s", id, what);
        cluster_run(cluster, POLL_MS * NS_PER_MS);
    }
}

void chaos_constrain(const struct chaos_fault *fault)
{
    fault->cluster->constrained = chaos_struck(fault->plan, CHAOS_LIMITS, CHAOS_BULK);
    /* A spare that joins meanwhile executes a long command too. */
    if (chaos_struck(fault->plan, CHAOS_LONG, CHAOS_LONG) != 0)
        fault->cluster->constrained = everybody(fault->cluster);
    checks_faults_changed(fault->cluster);
}

bool chaos_is_answered(struct cluster *cluster, const char *name)
{
    const struct client *client = cluster_client(cluster, name);
    return client_is_idle(client) && client_answer(client)->kind != ANSWER_UNKNOWN;
}

bool chaos_may_damage(struct cluster *cluster, server_id id)
{
    const struct sim_server *server = &cluster->servers[id];
    return !server->stray && !server->swapped && cluster_is_founded(cluster) &&
           cluster_set_has(cluster_members_now(cluster), id) &&
           chaos_is_answered(cluster, "members") &&
           (checks_damaged_count(cluster, id) + 1) * 2 < cluster_fewest_voters(cluster);
}
