/* pace.h - limits the replies that an import has in flight at its source.
 *
 * Redis counts unsent replies against maxmemory, so a fast reader makes it evict keys or reject
 * writes. The window is a share of the source's free memory and of its limits on client buffers. It
 * shrinks after an eviction or a broken connection, and recovers slowly.
 *
 * A NULL pace stands for a backup or the cluster, which have a fixed window. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_PACE_H
#define MAILRAFT_TOOLS_RAFTCTL_PACE_H

#include "tools/raftctl/migrate/endpoint.h"

/* Starts as zeros, and outlives connections. */
struct pace {
    u64 measured_ns;       /* 0: never */
    u64 headroom_bytes;    /* that the source can spare for replies; UINT64_MAX: no limit */
    u64 buffer_bytes;      /* its limit on one client's replies; UINT64_MAX: none, or unknown */
    u32 halvings;          /* of the window */
    u64 adjusted_ns;       /* when that number changed last */
    u64 expansion;         /* recent replies were up to this many times their estimate */
    u64 replies;           /* measured so far */
    u64 evicted_keys;      /* the source's counter */
    u64 evictions;         /* since the first measurement */
    bool lacks_usage;      /* the source refuses MEMORY USAGE */
    bool compresses_lists; /* so their memory says nothing about their replies */
    bool has_field_ttls;   /* according to INFO */
};

/* Reads the source's INFO. No reply may be outstanding. Blocks, and fails as endpoint_take does. */
WARN_UNUSED enum error_code pace_measure(struct endpoint *endpoint, struct error *error);
/* The same, unless the last measurement is recent. */
WARN_UNUSED enum error_code pace_refresh(struct endpoint *endpoint, struct error *error);

void pace_slow_down(struct pace *pace);
void pace_note_reply(struct pace *pace, u64 estimated_bytes, u64 bytes);

/* For the estimated sizes of all replies in flight. */
u64 pace_window_bytes(const struct pace *pace);
/* How many keys may be requested together. At least 1. */
u64 pace_keys_max(const struct pace *pace);
/* How many items of unknown size, such as names or elements, may be requested together. */
u64 pace_items_max(const struct pace *pace);

#endif
