/* truth.h - prints a trace together with the simulator's own view of each server.
 *
 * Before a line of the trace, each server whose state has changed gets a line
 *     ={"id":1,"role":"leader","term":2,"commit":3,"base":0,"last":4,"terms":[[2,2],[1,1]]}
 * with the runs of its log, newest first. The values come from the server's memory, so they do not
 * depend on what it traces. simulator.test.js compares the page's model with them. */
#ifndef MAILRAFT_TEST_PAGE_TRUTH_H
#define MAILRAFT_TEST_PAGE_TRUTH_H

#include <stddef.h>

/* A receiver of trace lines, as in struct cluster_look. */
void truth_print_line(void *context, const char *line, size_t size);

#endif
