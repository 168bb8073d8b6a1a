/* sandbox.c - see sandbox.h. */
#include "server/kv/lua/sandbox.h"

#include <math.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sysexits.h>
#include <unistd.h>

static_assert(sizeof(void *) == 8, "scripts count memory in the sizes of a 64-bit Lua");

#define HEAP_ALIGNMENT ((uintptr_t)1 << 32U)

enum { HEAP_CHUNK = 1024 * 1024, HEAP_KEPT = 4 * HEAP_CHUNK, SMALL_BLOCK = 80 };

thread_local struct sandbox sandbox;

static pthread_key_t memory_key;

static void unmap(void *mapping)
{
    struct sandbox_memory *memory = mapping;
    freelocale(memory->locale);
    (void)munmap(memory->heap, memory->reserved);
    (void)munmap(memory, sizeof(*memory));
}

static void create_key(void)
{
    int failure = pthread_key_create(&memory_key, unmap);
    ASSERT(failure == 0);
}

[[noreturn]] static void exit_without_memory(void)
{
    char message[] = "out of memory: cannot map the heap for Lua scripts\n";
    check_end_words(message);
    _exit(EX_OSERR);
}

static void make_writable(void *start, size_t size)
{
    if (mprotect(start, size, PROT_READ | PROT_WRITE) != 0)
        exit_without_memory();
}

static size_t whole_chunks(size_t size)
{
    return (size + HEAP_CHUNK - 1) / HEAP_CHUNK * HEAP_CHUNK;
}

/* Only writable pages count against RLIMIT_DATA, so the heap gets them as it grows. */
void sandbox_extend(size_t size)
{
    sandbox.writable = whole_chunks(size);
    make_writable(sandbox.memory->heap, sandbox.writable);
}

/* Probes aligned addresses. Reserving 4 GiB to align within them would fail under RLIMIT_AS. */
static u8 *map_aligned(size_t size)
{
    u8 *hint = NULL;
    do {
        u8 *mapping =
            mmap(hint, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
        if (mapping == MAP_FAILED)
            break;
        uintptr_t excess = (uintptr_t)mapping % HEAP_ALIGNMENT;
        if (excess == 0)
            return mapping;
        (void)munmap(mapping, size);
        hint = hint == NULL ? mapping - excess : hint - HEAP_ALIGNMENT;
    } while ((uintptr_t)hint > HEAP_ALIGNMENT);
    exit_without_memory();
}

static void map_images(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, create_key);
    void *mapping = mmap(NULL, sizeof(*sandbox.memory), PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (mapping == MAP_FAILED)
        exit_without_memory();
    sandbox.memory = mapping;
    sandbox.memory->locale = newlocale(LC_ALL_MASK, "C", NULL);
    ASSERT(sandbox.memory->locale != NULL);
    (void)pthread_setspecific(memory_key, sandbox.memory);
}

void sandbox_map(size_t heap_bytes)
{
    if (sandbox.memory == NULL)
        map_images();
    struct sandbox_memory *memory = sandbox.memory;
    size_t size = whole_chunks(u64_max(heap_bytes, HEAP_KEPT));
    if (size <= memory->reserved)
        return;
    if (memory->heap != NULL)
        (void)munmap(memory->heap, memory->reserved);
    memory->heap = map_aligned(size);
    memory->reserved = size;
    sandbox_extend(HEAP_KEPT);
    sandbox.lua = NULL;
}

void sandbox_trim(void)
{
    if (sandbox.writable == HEAP_KEPT)
        return;
    (void)madvise(sandbox.memory->heap + HEAP_KEPT, sandbox.writable - HEAP_KEPT, MADV_DONTNEED);
    (void)mprotect(sandbox.memory->heap + HEAP_KEPT, sandbox.writable - HEAP_KEPT, PROT_NONE);
    sandbox.writable = HEAP_KEPT;
    sandbox.memory->resident = NULL; /* a part of it may be gone */
}

void sandbox_abort(enum script_limit limit)
{
    sandbox.budget->exceeded = limit;
    longjmp(sandbox.escape, 1);
}

void sandbox_charge_printing(double number)
{
    int exponent = 0;
    if (isfinite(number))
        (void)frexp(number, &exponent);
    sandbox_charge(24 + (u64)abs(exponent) / 5);
}

static u64 steps_of_growth(size_t bytes)
{
    return 2 + bytes / 16;
}

static inline __attribute__((always_inline)) void *resize(void *block, size_t old_size, size_t size)
{
    u8 *heap = sandbox.memory->heap;
    bool is_last = block != NULL && (u8 *)block + sandbox_aligned(old_size) == heap + sandbox.used;
    size_t offset = is_last ? sandbox.used - sandbox_aligned(old_size) : sandbox.used;
    if (size > sandbox.heap_limit || offset + sandbox_aligned(size) > sandbox.heap_limit)
        sandbox_abort(SCRIPT_MEMORY);
    sandbox_charge(steps_of_growth(offset + sandbox_aligned(size) - sandbox.used));
    sandbox.used = offset + sandbox_aligned(size);
    if (sandbox.used > sandbox.writable)
        sandbox_extend(sandbox.used);
    if (block != NULL && !is_last)
        memcpy(heap + offset, block, old_size);
    memset(heap + offset + old_size, 0, sandbox_aligned(size) - old_size);
    return heap + offset;
}

void *sandbox_resize(void *block, size_t old_size, size_t size)
{
    if (block == NULL)
        return resize(NULL, 0, size);
    return size <= old_size ? block : resize(block, old_size, size);
}

/* Most of Lua's blocks are small. Zeroing a fixed size needs no call, and the excess is unused. */
void *sandbox_allocate(void *context, void *block, size_t old_size, size_t size)
{
    struct sandbox *own = context;
    if (size == 0)
        return NULL;
    if (block != NULL || size > SMALL_BLOCK ||
        own->used + SMALL_BLOCK > u64_min(own->heap_limit, own->writable))
        return sandbox_resize(block, old_size, size);
    if (!script_spend(own->budget, steps_of_growth(sandbox_aligned(size))))
        sandbox_abort(SCRIPT_STEPS);
    block = own->memory->heap + own->used;
    own->used += sandbox_aligned(size);
    return memset(block, 0, SMALL_BLOCK);
}

void sandbox_append(struct sandbox_text *text, const void *data, size_t size)
{
    sandbox_charge(1);
    if (size == 0)
        return;
    if (size > text->capacity - text->size) {
        size_t capacity = u64_max(text->size + size, 2 * text->capacity + 32);
        text->data = sandbox_resize(text->data, text->capacity, capacity);
        text->capacity = capacity;
    }
    memcpy(text->data + text->size, data, size);
    text->size += size;
}

void sandbox_push_text(lua_State *lua, const struct sandbox_text *text)
{
    lua_pushlstring(lua, text->size > 0 ? text->data : "", text->size);
}
