/* memory_limit.c - see memory_limit.h. */
#include "common/memory_limit.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/quantity.h"

static bool read_line(FILE *file, char *line, int size)
{
    if (fgets(line, size, file) == NULL)
        return false;
    line[strcspn(line, "\n")] = '\0';
    return true;
}

/* Returns NULL without an error if the file does not exist. */
static FILE *open_if_present(const char *path, struct error *error)
{
    FILE *file = fopen(path, "re");
    if (file == NULL && errno != ENOENT && errno != ENOTDIR)
        (void)error_set_errno(error, ERROR_IO, errno, "open %s", path);
    return file;
}

static u64 read_limit(const char *path, struct error *error)
{
    char line[32];
    u64 bytes;
    FILE *file = open_if_present(path, error);
    if (file == NULL)
        return UINT64_MAX;
    bool limited = read_line(file, line, sizeof(line)) && quantity_parse_u64(line, &bytes);
    if (ferror(file))
        (void)error_set_errno(error, ERROR_IO, errno, "read %s", path);
    (void)fclose(file);
    return limited ? bytes : UINT64_MAX;
}

/* Walks up to the root, which in a container is the container's own cgroup. Truncates `group`. */
static u64 limit_of_hierarchy(const char *root, const char *controller, char *group,
                              const char *name, struct error *error)
{
    u64 limit = UINT64_MAX;
    for (;;) {
        char path[PATH_MAX];
        if (snprintf(path, sizeof(path), "%s%s%s/%s", root, controller, group, name) < PATH_MAX)
            limit = u64_min(limit, read_limit(path, error));
        char *slash = strrchr(group, '/');
        if (slash == NULL)
            return limit;
        *slash = '\0';
    }
}

u64 memory_limit_of_cgroups(const char *membership, const char *root, struct error *error)
{
    char line[PATH_MAX];
    u64 limit = UINT64_MAX;
    FILE *file = open_if_present(membership, error);
    if (file == NULL)
        return limit;
    while (read_line(file, line, sizeof(line))) {
        char *group = strchr(line, '/');
        if (group == NULL)
            continue;
        if (strncmp(line, "0::", 3) == 0)
            limit = u64_min(limit, limit_of_hierarchy(root, "", group, "memory.max", error));
        else if (strstr(line, ":memory:") != NULL)
            limit = u64_min(
                limit, limit_of_hierarchy(root, "/memory", group, "memory.limit_in_bytes", error));
    }
    if (ferror(file))
        (void)error_set_errno(error, ERROR_IO, errno, "read %s", membership);
    (void)fclose(file);
    return limit;
}

u64 memory_limit_bytes(struct error *error)
{
    u64 limit = memory_limit_of_cgroups("/proc/self/cgroup", "/sys/fs/cgroup", error);
    long pages = sysconf(_SC_PHYS_PAGES);
    struct rlimit rlimit;
    if (pages > 0)
        limit = u64_min(limit, (u64)pages * (u64)sysconf(_SC_PAGESIZE));
    if (getrlimit(RLIMIT_AS, &rlimit) == 0 && rlimit.rlim_cur != RLIM_INFINITY)
        limit = u64_min(limit, rlimit.rlim_cur);
    if (getrlimit(RLIMIT_DATA, &rlimit) == 0 && rlimit.rlim_cur != RLIM_INFINITY)
        limit = u64_min(limit, rlimit.rlim_cur);
    return limit == UINT64_MAX ? 0 : limit;
}

enum statm_field { STATM_SIZE = 0, STATM_RESIDENT = 1, STATM_DATA = 5 };

/* 0: unknown. */
static u64 statm_bytes(enum statm_field field)
{
    char line[128];
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL)
        return 0;
    char *rest = read_line(file, line, sizeof(line)) ? line : NULL;
    (void)fclose(file);
    u64 pages = 0;
    for (u32 i = 0; rest != NULL && i <= field; i++)
        pages = strtoull(rest, &rest, 10);
    return pages * (u64)sysconf(_SC_PAGESIZE);
}

u64 memory_resident_bytes(void)
{
    return statm_bytes(STATM_RESIDENT);
}

bool memory_rlimit_is_half_used(void)
{
    struct rlimit rlimit;
    return (getrlimit(RLIMIT_AS, &rlimit) == 0 && statm_bytes(STATM_SIZE) > rlimit.rlim_cur / 2) ||
           (getrlimit(RLIMIT_DATA, &rlimit) == 0 && statm_bytes(STATM_DATA) > rlimit.rlim_cur / 2);
}

/* 0 unless the line is that field of /proc/self/status. */
static u64 status_bytes(const char *line, const char *field)
{
    size_t size = strlen(field);
    return strncmp(line, field, size) == 0 ? strtoull(line + size, NULL, 10) * KIB : 0;
}

struct memory_residency memory_residency(void)
{
    struct memory_residency found = {};
    char line[128];
    FILE *file = fopen("/proc/self/status", "re");
    if (file == NULL)
        return found;
    while ((found.bytes == 0 || found.peak_bytes == 0) && read_line(file, line, sizeof(line))) {
        found.bytes += status_bytes(line, "VmRSS:");
        found.peak_bytes += status_bytes(line, "VmHWM:");
    }
    (void)fclose(file);
    return found;
}
