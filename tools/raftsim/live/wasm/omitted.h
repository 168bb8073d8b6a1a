/* omitted.h - what emscripten's C library lacks. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_WASM_OMITTED_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_WASM_OMITTED_H

#include <stddef.h>

/* Only scripts and SORT use it, and a live session has neither. */
void qsort_r(void *base, size_t count, size_t size,
             int (*compare)(const void *, const void *, void *), void *context);

#endif
