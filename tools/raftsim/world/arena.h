/* arena.h - one contiguous region behind sim_alloc, so that a checkpoint is a single copy. */
#ifndef MAILRAFT_SIM_ARENA_H
#define MAILRAFT_SIM_ARENA_H

#include "common/types.h"

/* Lies at the start of the region. */
struct arena {
    size_t used; /* bytes of the region, including this header */
    struct arena_block *free;
};

/* NULL if there is no address space. It is never destroyed. */
struct arena *arena_create(void);

/* As realloc: `pointer` may be NULL, and the result is NULL if the region is full. */
void *arena_resize(struct arena *arena, void *pointer, size_t size);
void arena_free(struct arena *arena, void *pointer);
size_t arena_size_of(const void *pointer);

#endif
