/* source_file.c - see source_file.h. */
#include "tools/raftctl/migrate/source_file.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "common/clock.h"
#include "common/text.h"
#include "common/vfs.h"
#include "tools/raftctl/backup/log_dates.h"

enum {
    START_SIZE = 512, /* contains the auxiliary fields of an RDB file */
    VALUE_SIZE_MAX = 16,
    RDB_AUX = 0xfa,
    RDB_INT8 = 0xc0,
    RDB_INT32 = 0xc2,
    MINUTE_S = 60,
    HOUR_S = 60 * MINUTE_S,
    DAY_S = 24 * HOUR_S
};

static bool matches(const char *pattern, const char *name)
{
    return fnmatch(pattern, name, 0) == 0;
}

/* Reads a flag or a date among the auxiliary fields. From 2038, Redis stores a date as text. */
static bool find_field(const char start[START_SIZE], const char *name, u64 *number)
{
    char label[32];
    (void)snprintf(label, sizeof(label), "%c%c%s", RDB_AUX, (int)strlen(name), name);
    const u8 *value = memmem(start, START_SIZE - VALUE_SIZE_MAX, label, strlen(label));
    if (value == NULL)
        return false;
    value += strlen(label);
    if (value[0] == RDB_INT8)
        *number = value[1];
    else if (value[0] == RDB_INT32)
        *number = load_u32(value + 1);
    else
        *number = strtoull((const char *)value + 1, NULL, 10);
    return true;
}

enum error_code source_file_identify(struct source_file *file, const char *copy, const char *path,
                                     struct error *error)
{
    char start[START_SIZE] = "";
    FILE *stream = fopen(copy, "re");
    if (stream == NULL)
        return error_set_errno(error, vfs_error_code(errno), errno, "%s", copy);
    (void)!fread(start, 1, sizeof(start) - 1, stream);
    (void)fclose(stream);
    *file = (struct source_file){.kind = SOURCE_AOF};
    if (start[0] == '*' || matches("#TS:*", start))
        return ERROR_NONE;
    /* A server would take an empty file for an empty data set. */
    if (strncmp(start, "REDIS", 5) != 0 && strncmp(start, "VALKEY", 6) != 0)
        return error_set(error, ERROR_FORMAT,
                         "%s is neither an RDB nor an AOF file: unpack it if it is compressed, and "
                         "use \"raftd --restore\" for a mailraft backup",
                         path);
    u64 begins_aof = 0;
    if (!find_field(start, "aof-base", &begins_aof))
        (void)find_field(start, "aof-preamble", &begins_aof);
    if (begins_aof == 0 && !matches("*.aof", path)) {
        file->kind = SOURCE_RDB;
        (void)find_field(start, "ctime", &file->saved_s);
    }
    return ERROR_NONE;
}

/* 0: it is not a regular file. */
static u64 modified_s(const char *path)
{
    struct stat status;
    bool is_dated = stat(path, &status) == 0 && S_ISREG(status.st_mode) && status.st_mtime > 0;
    return is_dated ? (u64)status.st_mtime : 0;
}

struct newest_file {
    char path[PATH_MAX + NAME_MAX + 2];
    u64 date_s;
};

/* Replaces `*newest` by any newer RDB or AOF file in the directory, other than `except`. */
static void find_newest(const char *directory, const char *except, struct newest_file *newest)
{
    DIR *listing = opendir(directory);
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        const char *name = entry->d_name;
        struct newest_file found;
        if (strcmp(name, except) == 0 || (!matches("*.rdb", name) && !matches("*.aof", name)))
            continue;
        (void)snprintf(found.path, sizeof(found.path), "%s/%s", directory, name);
        found.date_s = modified_s(found.path);
        if (found.date_s > newest->date_s)
            *newest = found;
    }
    (void)closedir(listing);
}

static void print_date(u64 date_s)
{
    char text[DATE_TEXT_SIZE];
    u64 now_s = clock_wall_ns() / NS_PER_S;
    u64 age_s = now_s - u64_min(now_s, date_s);
    printf("%s, ", date_format(date_s * 1000, text));
    if (date_s > now_s)
        printf("which is in the future");
    else if (age_s / DAY_S > 1)
        printf("%" PRIu64 " days ago", age_s / DAY_S);
    else if (age_s / HOUR_S > 1)
        printf("%" PRIu64 " hours ago", age_s / HOUR_S);
    else if (age_s / MINUTE_S > 1)
        printf("%" PRIu64 " minutes ago", age_s / MINUTE_S);
    else
        printf("%" PRIu64 " s ago", age_s);
}

static void warn_of_newer_file(const char *path, u64 date_s)
{
    char copy[PATH_MAX];
    char aof_directory[PATH_MAX];
    struct newest_file newest = {.date_s = date_s};
    const char *slash = strrchr(path, '/');
    (void)snprintf(copy, sizeof(copy), "%s", path);
    const char *parent = dirname(copy);
    (void)snprintf(aof_directory, sizeof(aof_directory), "%s/appendonlydir", parent);
    find_newest(parent, slash != NULL ? slash + 1 : path, &newest);
    find_newest(aof_directory, "", &newest);
    if (newest.date_s == date_s)
        return;
    text_mask_controls(newest.path);
    printf("warning: %s is newer, and may have later writes: modified ", newest.path);
    print_date(newest.date_s);
    printf("\n");
}

void source_file_print(const struct source_file *file, const char *path)
{
    static const char *const kinds[] = {[SOURCE_AOF_DIRECTORY] = "AOF directory",
                                        [SOURCE_AOF] = "AOF file",
                                        [SOURCE_RDB] = "RDB file"};
    struct newest_file own = {.date_s = modified_s(path)};
    find_newest(path, "", &own);
    /* The data is at least as old as each of the two dates. A file system's clock may lag a tick.
     */
    bool is_stored = file->saved_s != 0 && (own.date_s == 0 || file->saved_s <= own.date_s + 1);
    u64 date_s = is_stored ? file->saved_s : own.date_s;
    printf("source: %s %s, ", kinds[file->kind], path);
    if (date_s == 0) {
        printf("of unknown age\n");
        return;
    }
    printf("%s ", is_stored ? "saved" : "last modified or copied");
    print_date(date_s);
    printf("\n");
    if (matches("*.[0-9]*.base.???", path) || matches("*.[0-9]*.incr.aof", path))
        printf("warning: by its name, this is only a part of an AOF: import the whole directory\n");
    warn_of_newer_file(path, date_s);
}
