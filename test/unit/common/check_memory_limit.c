/* check_memory_limit.c - rlimits, and cgroup limits read from a mock hierarchy. */
#include "common/memory_limit.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "test/unit/support/unit.h"

/* Path and contents; NULL: a directory. */
static const char *const files[][2] = {
    {"a", NULL},
    {"a/b", NULL},
    {"memory", NULL},
    {"a/memory.max", "1000\n"},
    {"a/b/memory.max", "max\n"},
    {"memory/memory.limit_in_bytes", "2000\n"},
    {"v2", "0::/a/b\n"},
    {"v1", "5:cpu:/a\n4:memory:/docker/hidden\n"},
    {"a/c", NULL},
    {"a/c/memory.max", NULL},
    {"unreadable", "0::/a/c\n"},
    {"unlimited", "0::/\n"},
};

START_TEST(cgroups__the_smallest_ancestor_counts)
{
    struct error error = {0};
    char root[] = "/tmp/mailraft-cgroup-XXXXXX";
    ck_assert(mkdtemp(root) != NULL && chdir(root) == 0);
    for (size_t i = 0; i < ARRAY_LENGTH(files); i++) {
        if (files[i][1] == NULL) {
            ck_assert_int_eq(mkdir(files[i][0], 0700), 0);
            continue;
        }
        FILE *file = fopen(files[i][0], "we");
        ck_assert(file != NULL && fputs(files[i][1], file) >= 0 && fclose(file) == 0);
    }
    ck_assert_uint_eq(memory_limit_of_cgroups("v2", root, &error), 1000);
    ck_assert_uint_eq(memory_limit_of_cgroups("v1", root, &error), 2000);
    ck_assert_uint_eq(memory_limit_of_cgroups("unlimited", root, &error), UINT64_MAX);
    ck_assert_uint_eq(memory_limit_of_cgroups("missing", root, &error), UINT64_MAX);
    ck_assert_int_eq(error.code, ERROR_NONE);
    ck_assert_uint_eq(memory_limit_of_cgroups("unreadable", root, &error), 1000);
    ck_assert_int_eq(error.code, ERROR_IO);
    for (size_t i = ARRAY_LENGTH(files); i > 0; i--)
        ck_assert_int_eq(remove(files[i - 1][0]), 0);
    ck_assert(chdir("/") == 0 && rmdir(root) == 0);
}
END_TEST

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) /* they map terabytes */
START_TEST(rlimit__is_half_used)
{
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_DATA, &before), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_DATA, &(struct rlimit){1024 * MIB, before.rlim_max}), 0);
    ck_assert(!memory_rlimit_is_half_used());
    void *volatile block = malloc(512 * MIB);
    ck_assert(block != NULL && memory_rlimit_is_half_used());
    free(block);
    ck_assert_int_eq(setrlimit(RLIMIT_DATA, &before), 0);
}
END_TEST
#endif

UNIT_MAIN("memory_limit")
