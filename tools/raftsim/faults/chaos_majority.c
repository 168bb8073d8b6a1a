/* chaos_majority.c - heals a bare majority first, and requires it to serve on its own. */
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/faults/chaos_fault.h"

static server_id shortest_log(const struct cluster *cluster, cluster_set set)
{
    server_id shortest = cluster_set_first(set);
    for (cluster_set rest = set; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        if (cluster_last_index(cluster, id) < cluster_last_index(cluster, shortest))
            shortest = id;
    }
    return shortest;
}

/* Usually keeps the voter that has missed the most, because it knows the least about the others. */
static cluster_set draw_bare_majority(const struct cluster *cluster, cluster_set majority,
                                      struct rng *rng)
{
    cluster_set optional = majority;
    if (rng_chance(rng, 3, 4))
        optional &= ~cluster_set_of(shortest_log(cluster, majority & cluster_voters(cluster)));
    while (optional != 0) {
        cluster_set one = cluster_set_of(cluster_pick(rng, optional));
        optional &= ~one;
        if (members_could_lead(cluster, majority & ~one))
            majority &= ~one;
    }
    return majority;
}

static void isolate(struct cluster *cluster, server_id id)
{
    cluster_isolate(cluster, cluster_set_of(id));
}

void chaos_majority_first(struct cluster *cluster)
{
    static void (*const outages[])(struct cluster *, server_id) = {cluster_crash, cluster_kill,
                                                                   cluster_pause, isolate};
    struct rng rng;
    rng_init(&rng, world_stream(&cluster->world, "majority", 0));
    cluster_set majority = cluster->failed ? 0 : availability_majority(cluster);
    if (majority == 0 || rng_chance(&rng, 1, 3))
        return;
    /* Servers that are not intact may stay: they must not be in the way. */
    cluster_set others = rng_chance(&rng, 1, 2) ? majority : cluster_all(cluster);
    others &= ~draw_bare_majority(cluster, majority, &rng);
    story_note(cluster, SERVER_NONE, "only a majority is healed");
    for (cluster_set rest = others; rest != 0; rest &= rest - 1)
        outages[rng_range(&rng, 0, ARRAY_LENGTH(outages) - 1)](cluster, cluster_set_first(rest));
    if (availability_check(cluster) != AVAILABILITY_FAILED)
        chaos_heal(cluster);
}
