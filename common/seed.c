/* seed.c - see seed.h. */
#include "common/seed.h"

#include "common/rng.h"

u64 seed_draw(void)
{
    return rng_entropy();
}
