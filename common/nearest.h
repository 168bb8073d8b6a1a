/* nearest.h - finds the name that a mistyped word most likely means. Thread: any. */
#ifndef MAILRAFT_COMMON_NEAREST_H
#define MAILRAFT_COMMON_NEAREST_H

#include "common/types.h"

constexpr size_t NEAREST_NAME_MAX = 127;

struct nearest {
    const char *word; /* as typed */
    const char *name; /* the best so far; NULL: none is similar */
    size_t distance;  /* of that name, or the least that is too large */
};

/* Both strings are borrowed. */
struct nearest nearest_begin(const char *word);
/* Of equally similar names, the first stays. Case is ignored. */
void nearest_offer(struct nearest *nearest, const char *name);

#endif
