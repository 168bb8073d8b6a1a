/* memory.c - the simulator's side of common/memory.h: who allocates is charged.
 *
 * Each allocation is a link in its process's ring, so that a process that ends without unwinding is
 * freed whole. Links know their neighbours only: memory may be freed in anybody's name. */
#include "common/memory.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "tools/raftsim/world/world.h"

enum { SMALL_BYTES = 1024 * 1024 };

constexpr u64 SIZE_MASK = ((u64)1 << 39) - 1;
constexpr u32 HELD_MASK = (1U << 24) - 1;
constexpr size_t HOLDER_BYTES_MAX = 48;

/* In front of each piece of memory. Keeps malloc's alignment, also with 32-bit pointers. */
struct header {
    struct memory_link link; /* next NULL: the world's own, in no ring */
    struct process *process;
    u64 size : 39;       /* with the header */
    u64 held_bytes : 24; /* of another allocation, which are metered with this one */
    bool is_metered : 1;
} __attribute__((aligned(16)));

/* What malloc's failure leads to in production: the process ends there and then. */
static void count_allocation(void)
{
    if (!process_lacks(RESOURCE_MEMORY))
        return;
    struct world *world = world_current();
    world->starved(world->context, world->process);
    UNREACHABLE();
}

static void *charge(struct header *header, size_t size)
{
    struct world *world = world_current();
    struct process *process = world != NULL ? world->process : NULL;
    header->process = process;
    ASSERT((u64)size + sizeof(*header) <= SIZE_MASK);
    header->size = (sizeof(*header) + size) & SIZE_MASK;
    header->held_bytes = 0;
    header->is_metered = process != NULL && world->running != NULL &&
                         world->running->process == process && world->running->is_metered;
    if (process == NULL) {
        header->link.next = NULL;
        return header + 1;
    }
    struct memory_link *ring = &process->memory;
    header->link.next = ring->next;
    header->link.previous = ring;
    ring->next->previous = &header->link;
    ring->next = &header->link;
    process->memory_count++;
    if (header->is_metered) {
        process->metered_bytes += size;
        process->metered_peak = u64_max(process->metered_peak, process->metered_bytes);
    }
    return header + 1;
}

void memory_unmeter(void *pointer)
{
    struct header *header = pointer != NULL ? (struct header *)pointer - 1 : NULL;
    if (header == NULL || !header->is_metered)
        return;
    header->process->metered_bytes -= header->size - sizeof(*header) + header->held_bytes;
    header->is_metered = false;
}

bool memory_meter_holder(const void *held, size_t bytes)
{
    struct process *process = world_current()->process;
    ASSERT(bytes <= HELD_MASK);
    for (struct memory_link *at = process->memory.next; at != &process->memory; at = at->next) {
        struct header *header = CONTAINER_OF(at, struct header, link);
        size_t size = header->size - sizeof(*header);
        if (!header->is_metered || header->held_bytes != 0 || size > HOLDER_BYTES_MAX ||
            memmem(header + 1, size, (const void *)&held, sizeof(held)) == nullptr)
            continue;
        header->held_bytes = bytes & HELD_MASK;
        process->metered_bytes += bytes;
        process->metered_peak = u64_max(process->metered_peak, process->metered_bytes);
        return true;
    }
    return false;
}

static void discharge(struct header *header)
{
    memory_unmeter(header + 1);
    if (header->link.next == NULL)
        return;
    header->link.next->previous = header->link.previous;
    header->link.previous->next = header->link.next;
    header->process->memory_count--;
}

void *memory_alloc(size_t size)
{
    ASSERT(size < SIZE_MAX - sizeof(struct header));
    count_allocation();
    return charge(sim_alloc(sizeof(struct header) + size), size);
}

void *memory_alloc_zero(size_t count, size_t size)
{
    size_t all = 0;
    ASSERT(!ckd_mul(&all, count, size));
    ASSERT(all < SIZE_MAX - sizeof(struct header));
    if (all <= SMALL_BYTES) /* calloc bypasses glibc's per-thread cache */
        return memset(memory_alloc(all), 0, all);
    count_allocation();
    struct header *header = sim_alloc_zero(1, sizeof(struct header) + all);
    return charge(header, all);
}

void *memory_resize(void *pointer, size_t size)
{
    if (pointer == NULL)
        return memory_alloc(size);
    ASSERT(size < SIZE_MAX - sizeof(struct header));
    count_allocation();
    struct header *header = (struct header *)pointer - 1;
    discharge(header);
    return charge(sim_resize(header, sizeof(struct header) + size), size);
}

void memory_free(void *pointer)
{
    if (pointer == NULL)
        return;
    struct header *header = (struct header *)pointer - 1;
    discharge(header);
    sim_free_sized(header, header->size);
}

void memory_trim(void)
{
    /* There is no system to give anything back to. */
}

void memory_sort(void)
{
}

char *memory_copy_string(const char *text)
{
    size_t size = strlen(text) + 1;
    char *copy = memory_alloc(size);
    memcpy(copy, text, size);
    return copy;
}
