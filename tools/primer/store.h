/* store.h - the state machine: a map from keys to values. A restart rebuilds it from the log. */
#ifndef PRIMER_STORE_H
#define PRIMER_STORE_H

#include "primer.pb.h"

struct store {
    void *tree; /* for tsearch(3); holds the latest SET of each key */
};

/* Executes a command. Returns the key's value, which is valid until the next call, or NULL. */
const char *store_apply(struct store *store, const Command *command);

#endif
