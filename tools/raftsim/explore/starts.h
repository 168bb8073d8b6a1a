/* starts.h - the clusters from which the search begins, as scenario text. */
#ifndef MAILRAFT_SIM_EXPLORE_STARTS_H
#define MAILRAFT_SIM_EXPLORE_STARTS_H

#include "common/types.h"

enum { STARTS = 9 };

struct start {
    const char *name;
    const char *description;
    const char *header;
    const char *statements;
    bool previous_level; /* its servers run the last feature level without voter IDs */
};

extern const struct start explore_starts[STARTS];

/* Header lines of every start. */
extern const char start_options[];

#endif
