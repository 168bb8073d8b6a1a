/* arena.c - see arena.h. sim_alloc caches small blocks itself, so the few that are freed here go on
 * one list, and are never merged. */
#include "tools/raftsim/world/arena.h"

#include <string.h>
#include <sys/mman.h>

#define ARENA_BYTES ((size_t)512 * MIB)

enum { ALIGNMENT = 16 };

struct arena_block {
    alignas(ALIGNMENT) size_t size; /* without this header */
    struct arena_block *next;       /* while it is free */
};

struct arena *arena_create(void)
{
    struct arena *arena = mmap(NULL, ARENA_BYTES, PROT_READ | PROT_WRITE,
                               MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (arena == MAP_FAILED)
        return NULL;
    (void)madvise(arena, ARENA_BYTES, MADV_HUGEPAGE);
    static_assert(sizeof(*arena) <= ALIGNMENT, "the header takes one unit");
    arena->used = ALIGNMENT;
    return arena;
}

static void *allocate(struct arena *arena, size_t size)
{
    if (size > ARENA_BYTES)
        return NULL;
    size = (size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    for (struct arena_block **at = &arena->free; *at != NULL; at = &(*at)->next) {
        struct arena_block *block = *at;
        if (block->size >= size && block->size <= size + size / 4) {
            *at = block->next;
            return block + 1;
        }
    }
    if (sizeof(struct arena_block) + size > ARENA_BYTES - arena->used)
        return NULL;
    struct arena_block *block = (void *)((u8 *)arena + arena->used);
    arena->used += sizeof(*block) + size;
    block->size = size;
    return block + 1;
}

void *arena_resize(struct arena *arena, void *pointer, size_t size)
{
    if (pointer != NULL && size <= arena_size_of(pointer))
        return pointer;
    void *resized = allocate(arena, size);
    if (pointer != NULL && resized != NULL) {
        memcpy(resized, pointer, arena_size_of(pointer));
        arena_free(arena, pointer);
    }
    return resized;
}

void arena_free(struct arena *arena, void *pointer)
{
    struct arena_block *block = (struct arena_block *)pointer - 1;
    block->next = arena->free;
    arena->free = block;
}

size_t arena_size_of(const void *pointer)
{
    return ((const struct arena_block *)pointer - 1)->size;
}
