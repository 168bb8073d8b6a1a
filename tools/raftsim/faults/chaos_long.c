/* chaos_long.c - a long entry or read, during which the leader may die or hang. */
#include "tools/raftsim/faults/chaos_fault.h"

static void strike_leader(void *context)
{
    struct chaos_fault *fault = context;
    static void (*const fates[])(struct cluster *, server_id) = {cluster_kill, cluster_crash,
                                                                 cluster_pause};
    server_id id = chaos_leader(fault);
    fault->struck |= cluster_set_of(id);
    fates[rng_range(&fault->rng, 0, ARRAY_LENGTH(fates) - 1)](fault->cluster, id);
}

static void long_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    /* A slow server takes half as long again, and one that lags starts when the others have
     * finished. Timeouts pause for at most PAUSE_NS_MAX, so both must fit. */
    u64 duration_ns = u64_min(fault->for_ns / 3 * 2, 30 * NS_PER_S);
    u64 until_ns = u64_min(fault->ends_ns, cluster->world.now_ns + PAUSE_NS_MAX);
    fault->struck = cluster_all(cluster);
    chaos_constrain(fault);
    long_command_plan(cluster, rng_chance(&fault->rng, 1, 4), duration_ns, until_ns);
    if (rng_chance(&fault->rng, 1, 2))
        chaos_later(fault, rng_range(&fault->rng, 0, duration_ns), strike_leader);
}

static void long_end(struct chaos_fault *fault)
{
    cluster_set paused = chaos_struck(fault->plan, CHAOS_PAUSE_ANY, CHAOS_PAUSE_LEADER);
    chaos_each(fault->cluster, fault->struck & ~paused, cluster_resume);
    chaos_constrain(fault);
}

const struct chaos_family chaos_long = {long_begin, long_end};
