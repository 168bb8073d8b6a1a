/* walk.h - one simulated cluster that follows a path.
 *
 * Everything that it does is written as scenario text first and then played, so its script replays
 * it. It is never freed: it ends with its process, or by a return to a checkpoint. */
#ifndef MAILRAFT_SIM_EXPLORE_WALK_H
#define MAILRAFT_SIM_EXPLORE_WALK_H

#include "tools/raftsim/explore/script.h"
#include "tools/raftsim/explore/situation.h"
#include "tools/raftsim/play/scenario_play.h"

struct walk_options {
    enum cluster_design design;
    u64 seed;
    bool plays_exceptions; /* to test the search itself, which then finds failures */
};

struct walk {
    struct walk_options options;
    struct situation situation;
    const struct scenario *start;
    struct player *player;
    struct play_options play;
    struct error error;
    struct script *script;
    size_t played; /* bytes of the script */
    u32 moves;     /* begun so far */
    /* Called at each state change during a move without a cut. May be NULL. */
    void (*at_change)(void *context, u32 number);
    void *context;
};

/* Creates the cluster and plays the start. Borrows the script. */
void walk_begin(struct walk *walk, const struct walk_options *options, u32 start,
                struct script *script);

/* Plays a move and the normal running after it, or up to its cut if it is unfinished. Returns false
 * if the move does not apply, is excluded, or ends before its cut. */
bool walk_move(struct walk *walk, struct move move);

/* Finishes a move that has stopped at its cut. */
void walk_crash(struct walk *walk, cluster_set victims);

/* walk_begin, and walk_move until a move is refused, which returns false, or the run fails. */
bool walk_path(struct walk *walk, const struct walk_options *options, const struct path *path,
               struct script *script);

/* The checks that change the state, and so end the walk: an intact majority serves, both now and
 * after every server is back; every command ends; the history is linearizable. */
void walk_close(struct walk *walk);

#endif
