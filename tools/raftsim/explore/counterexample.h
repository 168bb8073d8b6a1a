/* counterexample.h - turns a failing path into a short scenario file. */
#ifndef MAILRAFT_SIM_EXPLORE_COUNTEREXAMPLE_H
#define MAILRAFT_SIM_EXPLORE_COUNTEREXAMPLE_H

#include "tools/raftsim/explore/walk.h"

/* Removes moves and cuts for as long as the path still violates `property`. */
void counterexample_shorten(const struct walk_options *options, struct path *path,
                            const char *property);

/* Prints the path's scenario, and writes it to `file` unless that is NULL. Then plays that text as
 * `raftsim play` would, and prints the failure. Returns false if that is not a violation of
 * `property`, or if the file cannot be written. */
bool counterexample_print(const struct walk_options *options, const struct path *path,
                          const char *property, const char *file);

#endif
