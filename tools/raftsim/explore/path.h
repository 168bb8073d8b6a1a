/* path.h - a start and a sequence of moves, which is all that the search stores of a state. */
#ifndef MAILRAFT_SIM_EXPLORE_PATH_H
#define MAILRAFT_SIM_EXPLORE_PATH_H

#include "tools/raftsim/world/cluster.h"

enum {
    EXPLORE_SERVERS_MAX = 7, /* with spares; a set of them fits into a byte */
    PATH_MOVES_MAX = 32
};

enum move_kind : u8; /* moves.h */

struct move {
    enum move_kind kind;
    u8 servers; /* the set that it acts on; may be empty */
    u8 cut;     /* normal running stops at this state change; 0: it does not */
    u8 victims; /* the servers that crash at the cut; 0: the path ends at that instant */
};

struct path {
    u32 start; /* see starts.h */
    u32 count;
    struct move moves[PATH_MOVES_MAX];
};

static inline bool move_is_unfinished(struct move move)
{
    return move.cut != 0 && move.victims == 0;
}

/* Whether the path ends at a cut, where only a crash can follow. */
static inline bool path_is_unfinished(const struct path *path)
{
    return path->count > 0 && move_is_unfinished(path->moves[path->count - 1]);
}

/* The crash at a cut counts as a move of its own. */
static inline u32 path_depth(const struct path *path)
{
    u32 depth = path->count;
    for (u32 i = 0; i < path->count; i++)
        depth += path->moves[i].victims != 0;
    return depth;
}

#define FOR_SERVERS(id, set)                                    \
    for (server_id id = 1; (id) <= EXPLORE_SERVERS_MAX; (id)++) \
        if (cluster_set_has((set), (id)))

#endif
