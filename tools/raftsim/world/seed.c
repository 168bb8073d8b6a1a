/* seed.c - the simulator's side of common/seed.h. */
#include "common/seed.h"

#include "tools/raftsim/world/world.h"

u64 seed_draw(void)
{
    const struct world *world = world_current();
    return world != NULL ? world_stream(world, "seed", world->steps) : 0;
}
