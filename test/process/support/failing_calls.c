/* failing_calls.c - a preloaded library for test_failed_calls.py. A call fails while the directory
 * $FAILING_CALLS has a file of its name. */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

static bool fails(const char *call)
{
    char path[PATH_MAX];
    int before = errno;
    (void)snprintf(path, sizeof(path), "%s/%s", getenv("FAILING_CALLS"), call);
    bool found = access(path, F_OK) == 0;
    errno = found ? EIO : before;
    return found;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved */
int fstatvfs(int fd, struct statvfs *space)
{
    int (*real)(int, struct statvfs *);
    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    return fails(__func__) ? -1 : real(fd, space);
}

DIR *opendir(const char *path)
{
    DIR *(*real)(const char *);
    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    return fails(__func__) ? NULL : real(path);
}

struct dirent *readdir(DIR *directory)
{
    struct dirent *(*real)(DIR *);
    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    return fails(__func__) ? NULL : real(directory);
}

int scandir(const char *path, struct dirent ***entries, int (*filter)(const struct dirent *),
            int (*compare)(const struct dirent **, const struct dirent **))
{
    typeof(&scandir) real;
    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    return fails(__func__) ? -1 : real(path, entries, filter, compare);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
