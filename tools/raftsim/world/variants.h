/* variants.h - renamed copies of a design, which simulated servers can run in place of the
 * original.
 *
 * live/generate makes them at build time: one with the unchanged code, and one for each mistake
 * that a scenario can plant. Only raftsim links them, and the labs' raftsim does not. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_WORLD_VARIANTS_H
#define MAILRAFT_TOOLS_RAFTSIM_WORLD_VARIANTS_H

#include "tools/raftsim/world/cluster.h"

struct variant {
    enum cluster_design design;
    const char *mistake; /* "": the unchanged code */
    const struct design *code;
    const struct variant *next;
};

/* Each copy calls this before main. */
void variant_register(struct variant *variant);

/* Returns NULL if the program has no such copy. */
const struct design *variant_find(enum cluster_design design, const char *mistake);

/* Reports that variant_find has failed, and lists the alternatives. Returns ERROR_FORMAT. */
enum error_code variant_missing(enum cluster_design design, const char *mistake, const char *file,
                                struct error *error);

#endif
