/* view.h - a state as the search sees it: a few small numbers for each server.
 *
 * A view leaves out server IDs, times, terms and indexes, and keeps how they compare. States with
 * equal views are merged, although they can behave differently. That keeps the search finite, and
 * is why it proves nothing. */
#ifndef MAILRAFT_SIM_EXPLORE_VIEW_H
#define MAILRAFT_SIM_EXPLORE_VIEW_H

#include "tools/raftsim/explore/situation.h"

/* Each is 0 for a healthy follower. */
enum trait {
    TRAIT_PROCESS,
    TRAIT_SEPARATED,
    TRAIT_MEMBERSHIP,
    TRAIT_LOG,
    TRAIT_IDENTITY,
    TRAIT_COPY,
    TRAIT_STORAGE,
    TRAIT_DIVERGENCE,
    TRAIT_LEVEL,
    TRAIT_COMMANDS,
    TRAIT_DOUBTS,
    TRAITS
};

struct view {
    u64 hash;                                 /* never 0 */
    u8 rows[EXPLORE_SERVERS_MAX + 1][TRAITS]; /* by server; row 0 describes the cluster */
    u8 start;
    u8 servers; /* the set of those that have a row */
    u8 changed; /* at a cut: the server whose state has just changed, */
    u16 change; /* and how; 0: this is no cut */
};

void view_take(struct view *view, const struct situation *situation, u32 start);

/* Equal for servers that the view does not tell apart. */
u64 view_row_hash(const struct view *view, server_id id);

static inline u64 view_mix(u64 hash, u64 value)
{
    hash = (hash ^ value) * 0x9e3779b97f4a7c15ULL;
    return hash ^ hash >> 29;
}

#endif
