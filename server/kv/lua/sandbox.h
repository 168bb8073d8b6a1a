/* sandbox.h - the heap and the limits of the running script. Private to this folder.
 *
 * The whole Lua state lives in one bump-allocated heap, and the collector never runs. Each script
 * starts from a saved image of that heap (heap_image.h). Therefore:
 *
 * - A script cannot leave anything behind, and there are no finalizers or weak references.
 * - A limit abandons the state with one longjmp, which pcall cannot catch.
 * - Every object has the same offset on every server. Lua hashes the low 32 bits of an address, so
 *   the heap is aligned to 4 GiB, and tables keyed by objects iterate in the same order everywhere.
 *
 * The heap is mapped on a thread's first script, and unmapped when the thread exits. */
#ifndef MAILRAFT_KV_LUA_SANDBOX_H
#define MAILRAFT_KV_LUA_SANDBOX_H

#include <locale.h>
#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <setjmp.h>

#include "server/kv/lua/script.h"

enum {
    SANDBOX_LIBRARY_BYTES = 64 * 1024, /* the start of the heap, which holds the libraries */
    SANDBOX_LIBRARY_STRINGS_MAX = 512,
    SANDBOX_IMAGE_HEAP_MAX = 64 * 1024 * 1024,
    SANDBOX_CACHE_BYTES = 16 * 1024 * 1024,
    SANDBOX_BUCKETS = 1024,
    SANDBOX_GROUPS = 16,
    SANDBOX_LINE_BYTES = 64,
    SANDBOX_MUTABLE_MAX = 64,
    SANDBOX_BLOCK_ALIGNMENT = 8
};

struct cached_script;
struct heap_image;

/* Bytes of the heap. */
struct sandbox_range {
    u32 offset;
    u32 size;
};

struct sandbox_memory {
    /* These come first, so that they start on a page like the heap. */
    u8 arena[SANDBOX_CACHE_BYTES];       /* of script_cache.c */
    u8 libraries[SANDBOX_LIBRARY_BYTES]; /* the heap before any script */

    u8 *heap;
    size_t reserved; /* bytes of address space at `heap` */
    locale_t locale; /* "C" */

    /* For script_cache.c. */
    struct {
        size_t used; /* bytes of the arena */
        struct cached_script *buckets[SANDBOX_BUCKETS];
        struct cached_script *latest[SANDBOX_GROUPS]; /* the small one that was loaded last */
    } cache;

    /* For heap_image.c. */
    size_t library_size; /* bytes that the libraries use, of SANDBOX_LIBRARY_BYTES */
    int library_buckets; /* of the string table before any script */
    u32 mutable_count;
    struct sandbox_range mutables[SANDBOX_MUTABLE_MAX]; /* within the libraries */
    u32 string_count;
    u32 strings[SANDBOX_LIBRARY_STRINGS_MAX]; /* the offsets of the libraries' strings */
    const struct heap_image *resident;        /* that the heap began as; NULL: none */
    /* While an image is saved: a bit for each line of the heap with code or a string. */
    u64 live[SANDBOX_IMAGE_HEAP_MAX / SANDBOX_LINE_BYTES / 64];
};

struct vm_value;

struct sandbox {
    struct sandbox_memory *memory;
    lua_State *lua;
    u64 restored_bytes; /* copied from images so far */
    size_t used;        /* bytes of the heap */
    size_t writable;    /* at least `used` while a script runs; the rest is only reserved */
    size_t heap_limit;  /* of `used`, under this budget */
    struct script_budget *budget;
    const struct script_call *call;
    u32 level; /* the feature level of `lua`, the libraries and the images */
    jmp_buf escape;
    jmp_buf *unwind;          /* of the innermost protected call */
    struct vm_value *handler; /* the error handler to call there, on Lua's stack */
    bool sealed;              /* the libraries' tables are read-only */
    const void *inserting;    /* the table that is getting a key; NULL: none */
    u8 protocol;              /* redis.setresp */
    bool compiled;
    bool is_seeded; /* math.random uses `random`, not script_call.draw */
    u64 random;
};

extern thread_local struct sandbox sandbox;

/* Maps this thread's memory, with address space for a heap of this limit. If that moves the heap,
 * sandbox.lua becomes NULL. Exits like memory_alloc if there is no memory. */
void sandbox_map(size_t heap_bytes);
/* Makes so many bytes of the heap writable. */
void sandbox_extend(size_t size);
/* Returns the pages of a large heap to the system. */
void sandbox_trim(void);

static inline size_t sandbox_heap_limit(const struct script_budget *budget, u32 level)
{
    return u64_min(budget->heap_bytes, kv_level_at(level)->script_heap_max);
}

[[noreturn]] void sandbox_abort(enum script_limit limit);

/* A step is about the time of one Lua instruction. */
static inline void sandbox_charge(u64 steps)
{
    if (!script_spend(sandbox.budget, steps))
        sandbox_abort(SCRIPT_STEPS);
}

/* Charges for converting a number to text, which takes longer the larger its exponent is. */
void sandbox_charge_printing(double number);

static inline size_t sandbox_aligned(size_t size)
{
    return (size + SANDBOX_BLOCK_ALIGNMENT - 1) / SANDBOX_BLOCK_ALIGNMENT * SANDBOX_BLOCK_ALIGNMENT;
}

/* As realloc; new bytes are zero. Aborts the script instead of failing. */
void *sandbox_resize(void *block, size_t old_size, size_t size);
/* The same as a lua_Alloc, whose context is this thread's sandbox. */
void *sandbox_allocate(void *context, void *block, size_t old_size, size_t size);

static inline bool sandbox_is_read_only(const void *table)
{
    return sandbox.sealed && (const u8 *)table < sandbox.memory->heap + SANDBOX_LIBRARY_BYTES;
}

/* A string under construction. Unlike luaL_Buffer, it takes no C stack and makes little garbage. */
struct sandbox_text {
    char *data;
    size_t size;
    size_t capacity;
};

void sandbox_append(struct sandbox_text *text, const void *data, size_t size);
void sandbox_push_text(lua_State *lua, const struct sandbox_text *text);

/* Truncates; gives INT64_MIN for NaN and out of range, as x86-64 does. */
static inline i64 sandbox_integer(double number)
{
    return number >= (double)INT64_MIN && number < -(double)INT64_MIN ? (i64)number : INT64_MIN;
}

#endif
