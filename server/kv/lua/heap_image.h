/* heap_image.h - saves the sandbox's heap, and resets it to a saved state. Private to this folder.
 *
 * Most of an image never changes while a script runs, because the collector is stopped and the
 * libraries are read-only. A reset therefore copies only what Lua can write to:
 *
 * - the thread and the global state, with the stack, the call frames, the buckets of the string
 *   table and the buffer for concatenation;
 * - the table of globals, which gets KEYS and ARGV;
 * - each table's cache of absent metamethods, which saves charged lookups;
 * - userdata and memory from malloc, which hold cjson's settings and its buffer;
 * - the links between all strings, but only if the string table has grown.
 *
 * A new library must keep any mutable state in one of these places.
 *
 * A script's code is copied only after another script has run. An image omits the compiler's
 * garbage, which is about three quarters of a large script. Nothing reads those bytes, because only
 * the collector follows the list of objects. */
#ifndef MAILRAFT_KV_LUA_HEAP_IMAGE_H
#define MAILRAFT_KV_LUA_HEAP_IMAGE_H

#include "server/kv/lua/sandbox.h"

enum { HEAP_VECTORS = 4 };

/* The heap after a script was compiled. It may be moved while it is not resident. Its data follows:
 * the libraries' mutable blocks, the moved vectors, the links of the libraries' strings, and each
 * live line after its offset. */
struct heap_image {
    u32 size; /* with the data */
    u32 heap_size;
    u32 line_count;
    int buckets;                                /* of its string table */
    struct sandbox_range vectors[HEAP_VECTORS]; /* empty unless it has left the libraries */
};

/* More than the size of an image of such a heap, with a header of the caller's. */
#define HEAP_IMAGE_SIZE_MAX(heap_size) ((heap_size) + (heap_size) / 16 + SANDBOX_LIBRARY_BYTES)

/* These enclose the creation of the Lua state and its libraries, which invalidates all images. */
void heap_image_begin_libraries(void);
void heap_image_end_libraries(void);

/* Declares a block of the heap as mutable, if it belongs to the libraries. */
void heap_image_note_mutable(const void *block, size_t size);

/* Resets the heap to the libraries alone. */
void heap_image_restore_libraries(void);

/* These save the heap, with a script on top of the stack that has been compiled and not yet run.
 * The first returns the size that the second needs. The limit is SANDBOX_IMAGE_HEAP_MAX. */
size_t heap_image_measure(void);
void heap_image_save(struct heap_image *image);

void heap_image_restore(const struct heap_image *image);

#endif
