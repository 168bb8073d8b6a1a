/* summary.h - what the search prints: its progress, its findings, and what it has covered. */
#ifndef MAILRAFT_SIM_EXPLORE_SUMMARY_H
#define MAILRAFT_SIM_EXPLORE_SUMMARY_H

#include "tools/raftsim/explore/search.h"

/* On stderr: a bar that is redrawn on a terminal, and a line elsewhere. */
void summary_show_progress(const struct search_options *options,
                           const struct search_result *result);
void summary_clear_progress(const struct search_options *options);

/* The heading of a failure. `path` has been shortened. */
void summary_print_finding(const struct search_result *result, const struct path *path,
                           const char *property);

void summary_print(const struct search_options *options, const struct search_result *result);

#endif
