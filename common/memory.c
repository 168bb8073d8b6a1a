/* memory.c - the production side of the seam: malloc, and a clear end when it has no more.
 *
 * Going on without memory would mean an error path behind every allocation of every room, walked
 * by nobody until the worst day. A server that ends instead is what Raft is built to survive. */
#include "common/memory.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/check.h"

enum { SORTING_BYTES = 64 * 1024 }; /* a piece for which glibc looks at all that was freed */

/* _exit, because exit handlers may allocate. */
[[noreturn]] static void out_of_memory(size_t size)
{
    char text[96];
    int length = snprintf(text, sizeof(text), "out of memory: cannot allocate %zu bytes\n", size);
    if (length > 0)
        check_end_words(text);
    _exit(EX_OSERR);
}

void *memory_alloc(size_t size)
{
    void *pointer = malloc(size > 0 ? size : 1);
    if (pointer == NULL)
        out_of_memory(size);
    return pointer;
}

void *memory_alloc_zero(size_t count, size_t size)
{
    void *pointer = calloc(count > 0 ? count : 1, size > 0 ? size : 1);
    if (pointer == NULL)
        out_of_memory(size);
    return pointer;
}

void *memory_resize(void *pointer, size_t size)
{
    void *resized = realloc(pointer, size > 0 ? size : 1);
    if (resized == NULL)
        out_of_memory(size);
    return resized;
}

void memory_free(void *pointer)
{
    free(pointer);
}

void memory_trim(void)
{
    (void)malloc_trim(0);
}

void memory_sort(void)
{
    /* glibc sorts what was freed when somebody asks for a large piece. */
    void *piece = malloc(SORTING_BYTES);
    __asm__ volatile("" : : "r"(piece)); /* or the compiler removes both calls */
    free(piece);
}

char *memory_copy_string(const char *text)
{
    size_t size = strlen(text) + 1;
    char *copy = memory_alloc(size);
    memcpy(copy, text, size);
    return copy;
}
