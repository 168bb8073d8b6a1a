/* disk.c - a disk that may fail, and that forgets what was not synced: preloaded into raftd.
 *
 * After kill -9 the system still has every write, synced or not: a sync that a server has left out
 * would never be missed. So what is written (pwritev) stays here, in the process, where reads see
 * it, and reaches the file at the next fdatasync; a killed server finds what a power cut would have
 * left. Sizes, names and reserved space are the file system's own, and outlive the process.
 *
 * The file named by DISK_CONTROL is a `struct control`, shared with who drives the run. Thread:
 * any. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "common/types.h"

/* Orders, then what came of them. disk.py knows this layout. */
struct control {
    _Atomic u32 sync_errno, write_errno, read_errno; /* 0: the call does what it should */
    _Atomic u32 slow_ms;                             /* how much longer a sync takes, on average */
    _Atomic u32 stalled;                             /* 1: no sync and no write ends */
    _Atomic u32 disturbed;                           /* calls that have failed or waited */
    _Atomic u64 unsynced;                            /* bytes that would be lost now */
};

/* What was written and not synced. */
struct piece {
    struct piece *next;
    u64 serial; /* in the order of writing */
    u64 offset;
    size_t size;
    u8 *data;
};

struct file {
    struct file *next;
    dev_t device;
    ino_t number;
    struct piece *first, **last;
};

static struct control *control;
static struct file *files;
static u64 newest; /* piece */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static struct {
    ssize_t (*pwritev)(int, const struct iovec *, int, off_t);
    ssize_t (*pread)(int, void *, size_t, off_t);
    int (*openat)(int, const char *, int, ...);
    int (*fdatasync)(int);
    int (*ftruncate)(int, off_t);
} next;

/* ISO C knows no way from an object's pointer to a function's. */
static void find(const char *name, void *function)
{
    *(void **)function = dlsym(RTLD_NEXT, name);
}

static void __attribute__((constructor)) begin(void)
{
    find("openat", &next.openat);
    find("pwritev", &next.pwritev);
    find("pread", &next.pread);
    find("fdatasync", &next.fdatasync);
    find("ftruncate", &next.ftruncate);
    const char *path = getenv("DISK_CONTROL");
    int fd = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        abort();
    control = mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (control == MAP_FAILED)
        abort();
    control->unsynced = 0;
    close(fd);
}

/* For a time between none and twice as long, so that no two disks keep step. */
static void wait_some(u32 slow_ms)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    usleep((u32)((u64)now.tv_nsec / 100 % (2000 * (u64)slow_ms)));
}

/* Does what was ordered for this kind of call. Returns whether it fails, with errno set. */
static bool is_disturbed(const _Atomic u32 *number, u32 slow_ms)
{
    if (control->stalled || slow_ms > 0)
        control->disturbed++;
    while (control->stalled)
        usleep(5000);
    if (slow_ms > 0)
        wait_some(slow_ms);
    if (*number == 0)
        return false;
    control->disturbed++;
    errno = (int)*number;
    return true;
}

/* The file's unsynced writes, and its size; NULL: it is none. Called with the lock held. */
static struct file *file_of(int fd, u64 *size)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode))
        return NULL;
    *size = (u64)status.st_size;
    struct file *file = files;
    while (file != NULL && (file->device != status.st_dev || file->number != status.st_ino))
        file = file->next;
    if (file == NULL) {
        file = calloc(1, sizeof(*file));
        if (file == NULL)
            return NULL; /* it has no unsynced writes, and gets none now */
        *file = (struct file){.next = files, .device = status.st_dev, .number = status.st_ino};
        file->last = &file->first;
        files = file;
    }
    return file;
}

/* Forgets what is unsynced from `offset` on. */
static void forget(struct file *file, u64 offset)
{
    struct piece **place = &file->first;
    while (*place != NULL) {
        struct piece *piece = *place;
        if (piece->offset < offset) {
            if (piece->offset + piece->size > offset) {
                control->unsynced -= piece->offset + piece->size - offset;
                piece->size = offset - piece->offset;
            }
            place = &piece->next;
            continue;
        }
        control->unsynced -= piece->size;
        *place = piece->next;
        free(piece->data);
        free(piece);
    }
    file->last = place;
}

/* Returns false if the process is out of memory. */
static bool keep(struct file *file, const struct iovec *pieces, int count, u64 offset, size_t size)
{
    struct piece *piece = malloc(sizeof(*piece));
    /* Aligned, as a file that passes the page cache by wants it. */
    u8 *data = piece == NULL ? NULL : aligned_alloc(4096, (size + 4095) / 4096 * 4096);
    if (data == NULL) {
        free(piece);
        return false;
    }
    *piece = (struct piece){.serial = ++newest, .offset = offset, .size = size, .data = data};
    for (int i = 0; i < count; i++) {
        memcpy(data, pieces[i].iov_base, pieces[i].iov_len);
        data += pieces[i].iov_len;
    }
    *file->last = piece;
    file->last = &piece->next;
    control->unsynced += size;
    return true;
}

/* Writes down what was there when `serial` was the newest. */
static bool bring_down(struct file *file, int fd, u64 serial)
{
    while (file->first != NULL && file->first->serial <= serial) {
        struct piece *piece = file->first;
        struct iovec whole = {piece->data, piece->size};
        if (next.pwritev(fd, &whole, 1, (off_t)piece->offset) != (ssize_t)piece->size)
            return false;
        control->unsynced -= piece->size;
        file->first = piece->next;
        free(piece->data);
        free(piece);
    }
    if (file->first == NULL)
        file->last = &file->first;
    return true;
}

/* A new file may get the number of one that was removed, and has nothing of it. */
int openat(int directory, const char *path, int flags, ...)
{
    va_list more;
    va_start(more, flags);
    int mode = flags & O_CREAT ? va_arg(more, int) : 0;
    va_end(more);
    int fd = next.openat(directory, path, flags, mode);
    u64 size;
    pthread_mutex_lock(&lock);
    struct file *file = fd >= 0 && (flags & O_EXCL) != 0 ? file_of(fd, &size) : NULL;
    if (file != NULL)
        forget(file, 0);
    pthread_mutex_unlock(&lock);
    return fd;
}

ssize_t pwritev(int fd, const struct iovec *pieces, int count, off_t offset)
{
    u64 old_size;
    size_t size = 0;
    if (is_disturbed(&control->write_errno, 0))
        return -1;
    for (int i = 0; i < count; i++)
        size += pieces[i].iov_len;
    pthread_mutex_lock(&lock);
    struct file *file = file_of(fd, &old_size);
    bool kept = file != NULL &&
                (old_size >= (u64)offset + size || next.ftruncate(fd, offset + (off_t)size) == 0);
    bool failed = false;
    if (kept && !keep(file, pieces, count, (u64)offset, size)) {
        /* A memory limit must not affect the disk. Write through, after the earlier writes. */
        kept = false;
        failed = !bring_down(file, fd, newest);
    }
    pthread_mutex_unlock(&lock);
    if (failed)
        return -1;
    return kept ? (ssize_t)size : next.pwritev(fd, pieces, count, offset);
}

ssize_t pread(int fd, void *to, size_t size, off_t offset)
{
    u64 file_size;
    if (is_disturbed(&control->read_errno, 0))
        return -1;
    pthread_mutex_lock(&lock);
    ssize_t got = next.pread(fd, to, size, offset);
    struct file *file = got <= 0 ? NULL : file_of(fd, &file_size);
    u64 begin = (u64)offset, end = begin + (u64)(got < 0 ? 0 : got);
    for (const struct piece *p = file == NULL ? NULL : file->first; p != NULL; p = p->next) {
        u64 from = p->offset > begin ? p->offset : begin;
        u64 until = p->offset + p->size < end ? p->offset + p->size : end;
        if (from < until)
            memcpy((u8 *)to + (from - begin), p->data + (from - p->offset), until - from);
    }
    pthread_mutex_unlock(&lock);
    return got;
}

/* Takes as long as a real one, and only then it is done: who is killed meanwhile has lost it. */
int fdatasync(int fd)
{
    u64 size;
    if (is_disturbed(&control->sync_errno, control->slow_ms))
        return -1;
    pthread_mutex_lock(&lock);
    struct file *file = file_of(fd, &size);
    u64 serial = newest;
    pthread_mutex_unlock(&lock);
    if (next.fdatasync(fd) != 0)
        return -1;
    pthread_mutex_lock(&lock);
    bool written = file == NULL || bring_down(file, fd, serial);
    pthread_mutex_unlock(&lock);
    return written ? 0 : -1;
}

int ftruncate(int fd, off_t size)
{
    u64 old_size;
    pthread_mutex_lock(&lock);
    struct file *file = file_of(fd, &old_size);
    if (file != NULL)
        forget(file, (u64)size);
    pthread_mutex_unlock(&lock);
    return next.ftruncate(fd, size);
}
