/* trimmer.c - see trimmer.h.
 *
 * malloc_trim holds the allocator's only lock while it visits every gap, which on a large
 * fragmented heap would stall the server for seconds. So a pass allocates the gaps instead, the
 * largest first, discards their pages, and frees them again. It takes the lock for one block at a
 * time. It relies on the single heap of heap.h, and does nothing under another allocator. */
#include "server/raftd/trimmer.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/memory_limit.h"

#define LOOK_NS      (NS_PER_S / 4)
#define RETRY_NS_MAX (64 * NS_PER_S)
#define BLOCK_MAX    (64 * MIB)
/* Resident memory beyond the data that needs no explanation: the log's cache and buffers. */
#define EXCESS_MIN (96 * MIB)

enum { REST_FACTOR = 10 /* a pass is followed by this many times its CPU time without one */ };

/* ---- a pass ---- */

/* The start of a block, which stays resident beside the allocator's header. */
struct held {
    struct held *next;
};

static void discard_pages(struct held *block, size_t size, size_t page)
{
    u8 *start = (u8 *)(block + 1);
    size_t skipped = (page - (uintptr_t)start % page) % page;
    size_t length = (size - sizeof(*block) - skipped) / page * page;
    (void)madvise(start + skipped, length, MADV_DONTNEED);
}

/* Without a gap, malloc extends the heap or maps a block: above the heap or, if the stack is
 * unlimited, below it. */
static bool is_gap(const struct held *block, size_t size, uintptr_t start, uintptr_t end)
{
    uintptr_t block_end = (uintptr_t)block + size;
    return block_end > start && block_end <= end;
}

/* Other threads cannot use the gaps meanwhile, so the pass ends early if the heap grows much. */
static void release_gaps(uintptr_t start)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    uintptr_t end = (uintptr_t)sbrk(0);
    struct held *held = NULL;
    size_t size = BLOCK_MAX;
    while (size >= page + page / 2 && (uintptr_t)sbrk(0) < end + MEMORY_TRIM_MIN) {
        struct held *block = malloc(size);
        if (block == NULL || !is_gap(block, size, start, end)) {
            free(block);
            size -= size / 8;
            continue;
        }
        discard_pages(block, size, page);
        block->next = held;
        held = block;
    }
    while (held != NULL) {
        struct held *next = held->next;
        free(held);
        held = next;
    }
}

/* ---- when ---- */

struct schedule {
    u64 excess_min; /* since the last pass */
    u64 rest_until_ns;
    u64 passed_ns;
    u64 retry_ns; /* after the last pass */
};

static u64 thread_cpu_ns(void)
{
    struct timespec time = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (u64)time.tv_sec * NS_PER_S + (u64)time.tv_nsec;
}

static u64 excess_over(u64 data_bytes)
{
    u64 resident = memory_resident_bytes();
    return resident - u64_min(resident, data_bytes);
}

/* A pass is due when the excess has grown. While it stays high, passes repeat ever less often:
 * deleted data is freed gradually, a snapshot may hold it, and the kernel refills huge pages. */
static void look(struct schedule *schedule, uintptr_t heap_start, u64 data_bytes)
{
    u64 excess = excess_over(data_bytes);
    u64 now_ns = clock_monotonic_ns();
    schedule->excess_min = u64_min(schedule->excess_min, excess);
    bool has_grown = excess - schedule->excess_min > MEMORY_TRIM_MIN + data_bytes / 32;
    if (excess < EXCESS_MIN || now_ns < schedule->rest_until_ns ||
        (!has_grown && now_ns < schedule->passed_ns + schedule->retry_ns))
        return;
    /* While a pass holds the gaps, other threads need new address space. An rlimit counts that, and
     * a pass returns none. */
    if (memory_rlimit_is_half_used())
        return;
    u64 cpu_ns = thread_cpu_ns();
    release_gaps(heap_start);
    schedule->passed_ns = clock_monotonic_ns();
    schedule->rest_until_ns = schedule->passed_ns + REST_FACTOR * (thread_cpu_ns() - cpu_ns);
    schedule->retry_ns = has_grown ? NS_PER_S : u64_min(2 * schedule->retry_ns, RETRY_NS_MAX);
    schedule->excess_min = excess_over(data_bytes);
}

void trimmer_run(struct trimmer *trimmer, struct mailraft *server)
{
    struct schedule schedule = {.retry_ns = NS_PER_S};
    mutex_lock(&trimmer->lock);
    while (!trimmer->stopped) {
        if (condition_wait_until(&trimmer->changed, &trimmer->lock, clock_monotonic_ns() + LOOK_NS))
            continue;
        mutex_unlock(&trimmer->lock);
        struct mailraft_status status = MAILRAFT_STATUS;
        if (mailraft_status(server, &status, NULL) == MAILRAFT_OK)
            look(&schedule, trimmer->heap_start, status.state_bytes);
        mutex_lock(&trimmer->lock);
    }
    mutex_unlock(&trimmer->lock);
}

void trimmer_stop(struct trimmer *trimmer)
{
    mutex_lock(&trimmer->lock);
    trimmer->stopped = true;
    condition_broadcast(&trimmer->changed);
    mutex_unlock(&trimmer->lock);
}

void trimmer_init(struct trimmer *trimmer)
{
    trimmer->heap_start = (uintptr_t)sbrk(0);
    trimmer->stopped = false;
    mutex_init(&trimmer->lock);
    condition_init(&trimmer->changed);
}

void trimmer_deinit(struct trimmer *trimmer)
{
    condition_deinit(&trimmer->changed);
    mutex_deinit(&trimmer->lock);
}
