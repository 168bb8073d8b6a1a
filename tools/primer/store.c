/* store.c - GET and SET on the C library's binary tree. */
#include "tools/primer/store.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "tools/primer/system.h"

static int compare_keys(const void *one, const void *other)
{
    return strcmp(((const Command *)one)->key, ((const Command *)other)->key);
}

const char *store_apply(struct store *store, const Command *command)
{
    Command **node = tfind(command, &store->tree, compare_keys);
    if (command->operation == GET)
        return node != NULL ? (*node)->value : NULL;

    Command *latest = node != NULL ? *node : allocated(malloc(sizeof *latest));
    *latest = *command;
    allocated(tsearch(latest, &store->tree, compare_keys)); /* adds it if the key is new */
    return latest->value;
}
