/* bootstrap.c - see bootstrap.h. */
#include "server/rules/bootstrap.h"

#define FALLBACK_JUMP ((u64)1 << 40)

u64 bootstrap_recovery_index(u64 last_index, u64 wall_ns)
{
    u64 wall_us = wall_ns / NS_PER_US;
    return wall_us > last_index ? wall_us : last_index + FALLBACK_JUMP;
}
