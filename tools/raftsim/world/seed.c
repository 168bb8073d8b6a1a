/* seed.c - the simulator's side of common/seed.h. */
#include "common/seed.h"

#include "tools/raftsim/world/world.h"

u64 seed_draw(void)
{
    const struct world *world = world_current();
    if (world == NULL)
        return 0;
    u64 seed = world_stream(world, "seed", world->steps);
    /* The gateway draws the IDs of many lanes in one step, and they must differ. */
    struct process *process = world->process;
    bool is_gateway = process != NULL && process != world->nobody && process->server == SERVER_NONE;
    return is_gateway ? world_stream(world, "lane", seed + process->seeds++) : seed;
}
