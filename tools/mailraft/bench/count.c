/* count.c - counts the locks, allocations, waits, syncs and sends of programs that load it.
 *
 * For LD_PRELOAD. COUNT_FILE names a file with one u64 for each count. All processes that name the
 * same file add to the same numbers. Counting costs time: what is counted is not what is timed. */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/types.h"

/* turns.py and compare/measure.py depend on this order. */
enum { LOCKS, ALLOCATIONS, CONTENDED, WAITS, SIGNALS, SYNCS, SENDS, COUNTS };

static u64 before[COUNTS]; /* what is counted until the file is there belongs to nobody */
static u64 *counts = before;

__attribute__((constructor)) static void count_into_file(void)
{
    const char *path = getenv("COUNT_FILE");
    int fd = path != NULL ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd < 0 || ftruncate(fd, sizeof(before)) != 0)
        return;
    void *shared = mmap(NULL, sizeof(before), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    if (shared != MAP_FAILED)
        counts = shared;
}

/* What the program would have called. */
static void *count(int what, void **next, const char *name)
{
    __atomic_fetch_add(&counts[what], 1, __ATOMIC_RELAXED);
    if (*next == NULL)
        *next = dlsym(RTLD_NEXT, name);
    return *next;
}

/* The body of a function that counts its call and forwards it to the C library. */
#define FORWARD(what, function, ...) \
    static void *next;               \
    return ((typeof(function) *)count(what, &next, #function))(__VA_ARGS__)

int pthread_mutex_lock(pthread_mutex_t *mutex)
{
    __atomic_fetch_add(&counts[LOCKS], 1, __ATOMIC_RELAXED);
    if (pthread_mutex_trylock(mutex) == 0)
        return 0;
    FORWARD(CONTENDED, pthread_mutex_lock, mutex);
}

void *malloc(size_t size)
{
    FORWARD(ALLOCATIONS, malloc, size);
}

void *calloc(size_t number, size_t size)
{
    FORWARD(ALLOCATIONS, calloc, number, size);
}

void *realloc(void *pointer, size_t size)
{
    FORWARD(ALLOCATIONS, realloc, pointer, size);
}

int pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    FORWARD(WAITS, pthread_cond_wait, condition, mutex);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                           const struct timespec *until)
{
    FORWARD(WAITS, pthread_cond_timedwait, condition, mutex, until);
}

int pthread_cond_signal(pthread_cond_t *condition)
{
    FORWARD(SIGNALS, pthread_cond_signal, condition);
}

int pthread_cond_broadcast(pthread_cond_t *condition)
{
    FORWARD(SIGNALS, pthread_cond_broadcast, condition);
}

int fdatasync(int fd)
{
    FORWARD(SYNCS, fdatasync, fd);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    FORWARD(SENDS, sendmsg, fd, message, flags);
}

ssize_t send(int fd, const void *bytes, size_t size, int flags)
{
    FORWARD(SENDS, send, fd, bytes, size, flags);
}
