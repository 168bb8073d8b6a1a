/* slow.c - a disk whose syncs take longer: preloaded into raftd.
 *
 * A sync of a file's data is done, and then waits until SYNC_US microseconds have passed since it
 * began. Exact to some microseconds, as an average would hide what a prediction is compared with;
 * tools/mailraft/stress/disk.c has disks that fail. If SYNC_FILE names a file, its first 8 bytes
 * are that number instead, and may change at any time, even during a sync. If SYNC_WHILE names a
 * file, syncs are slow only while it exists. Each fallocate takes ALLOCATE_US microseconds longer.
 * Thread: any. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "common/types.h"

static int (*next)(int);
static _Atomic u64 fixed_us;
static _Atomic u64 *sync_us = &fixed_us;
static const char *sync_while;

__attribute__((constructor)) static void begin(void)
{
    const char *text = getenv("SYNC_US");
    const char *path = getenv("SYNC_FILE");
    next = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    fixed_us = text != NULL ? strtoull(text, NULL, 10) : 0;
    sync_while = getenv("SYNC_WHILE");
    if (path == NULL)
        return;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    sync_us = mmap(NULL, sizeof(*sync_us), PROT_READ, MAP_SHARED, fd, 0);
    if (sync_us == MAP_FAILED)
        abort();
    close(fd);
}

static u64 now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (u64)now.tv_sec * NS_PER_S + (u64)now.tv_nsec;
}

int fallocate(int fd, int mode, off_t offset, off_t size)
{
    const char *text = getenv("ALLOCATE_US");
    if (text != NULL)
        (void)usleep((useconds_t)strtoul(text, NULL, 10));
    return ((int (*)(int, int, off_t, off_t))dlsym(RTLD_NEXT, "fallocate"))(fd, mode, offset, size);
}

int fdatasync(int fd)
{
    if (sync_while != NULL && access(sync_while, F_OK) != 0)
        return next(fd);
    u64 began_ns = now_ns();
    int result = next(fd);
    int failure = errno;
    u64 ns;
    while ((ns = began_ns + *sync_us * NS_PER_US) > now_ns()) {
        ns = u64_min(ns, now_ns() + 100 * NS_PER_MS);
        struct timespec until = {(time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)};
        (void)prctl(PR_SET_TIMERSLACK, 1000UL); /* else it sleeps 50 us too long */
        (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
    }
    errno = failure;
    return result;
}
