/* kept.c - allocations that last as long as the cluster. See inside.h. */
#include "tools/raftsim/world/inside.h"

void cluster_keep(struct cluster *cluster, void *memory)
{
    struct kept *kept = sim_alloc(sizeof(*kept));
    *kept = (struct kept){cluster->kept, memory};
    cluster->kept = kept;
}

void cluster_free_kept(struct cluster *cluster)
{
    while (cluster->kept != NULL) {
        struct kept *kept = cluster->kept;
        cluster->kept = kept->next;
        sim_free(kept->memory);
        sim_free(kept);
    }
}
