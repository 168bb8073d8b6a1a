/* novelty.h - how unlike the earlier states a new one is.
 *
 * This is the measure of width-based search (Lipovetzky and Geffner, 2012). A fact is a trait of a
 * server that is not 0. The novelty of a state is the size of its smallest set of facts that no
 * earlier state had; the smaller, the more novel. Pairs count separately with a leader, without
 * one, and with a leader that is cut off, because little else can happen in the last two. */
#ifndef MAILRAFT_SIM_EXPLORE_NOVELTY_H
#define MAILRAFT_SIM_EXPLORE_NOVELTY_H

#include "tools/raftsim/explore/view.h"

enum novelty { NOVELTY_FACT, NOVELTY_PAIR, NOVELTY_TRIPLE, NOVELTY_NONE };

/* A bit for the hash of each set of facts. All zeros is an empty table. */
struct novelty_table {
    u8 bits[1 << 23];
};

/* Compares the view with the earlier ones of its start and of this group, and remembers it. */
enum novelty novelty_of(struct novelty_table *table, const struct view *view, u32 group);

#endif
