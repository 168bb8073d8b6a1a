/* clock.c - the simulator's side of common/clock.h: virtual time, bent by each server's faults. */
#include "common/clock.h"

#include "tools/raftsim/world/world.h"

void sim_clock_init(struct skewed_clock *clock)
{
    /* Monotonic clocks begin at 1 s: to the rooms 0 means "never". */
    *clock = (struct skewed_clock){.local_ns = NS_PER_S, .rate_ppm = CLOCK_RATE_TRUE};
}

static const struct skewed_clock *clock_current(const struct world *world)
{
    return world->process != NULL ? world->process->clock : &world->clock;
}

u64 clock_monotonic_ns(void)
{
    const struct world *world = world_current();
    return world == NULL ? NS_PER_S : skewed_clock_local_ns(clock_current(world), world->now_ns);
}

u64 clock_wall_ns(void)
{
    const struct world *world = world_current();
    if (world == NULL)
        return SIM_WALL_BEGIN_NS;
    const struct skewed_clock *clock = clock_current(world);
    return SIM_WALL_BEGIN_NS + skewed_clock_local_ns(clock, world->now_ns) +
           (u64)clock->wall_offset_ns;
}

/* A server's threads are fibers that take no virtual time to run: there is nothing to tell apart.
 */
u64 clock_thread_ns(void)
{
    return clock_monotonic_ns();
}

/* Linked with the settings of a simulated client port, which never apply a `fault` line. */
void clock_spoil(const struct clock_fault *fault)
{
    (void)fault;
    UNREACHABLE();
}
