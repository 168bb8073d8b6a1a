/* archive_newest.c - see archive_newest.h. */
#include "tools/raftctl/backup/archive_newest.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#define SUFFIX       ".newest"
#define LOG_PATTERN  "[0-9]???????????????????.log"
#define MARK_PATTERN LOG_PATTERN SUFFIX

struct search {
    const char *pattern;
    char last[NAME_MAX + 1]; /* empty: no name matches */
};

static void take_name(void *context, const char *name)
{
    struct search *search = context;
    if (fnmatch(search->pattern, name, 0) == 0 && strcmp(name, search->last) > 0)
        (void)snprintf(search->last, sizeof(search->last), "%s", name);
}

static enum error_code find_last(struct vfs *vfs, const char *pattern, struct search *search,
                                 struct error *error)
{
    *search = (struct search){.pattern = pattern};
    return vfs_list(vfs, ".", take_name, search, error);
}

enum error_code archive_newest_mark(struct vfs *vfs, const char *name, struct error *error)
{
    struct search mark;
    enum error_code code = find_last(vfs, MARK_PATTERN, &mark, error);
    while (code == ERROR_NONE && mark.last[0] != '\0') {
        code = vfs_remove(vfs, mark.last, error);
        if (code == ERROR_NONE)
            code = find_last(vfs, MARK_PATTERN, &mark, error);
    }
    if (code == ERROR_NONE && name != NULL) {
        struct vfs_file *file = NULL;
        (void)snprintf(mark.last, sizeof(mark.last), "%s" SUFFIX, name);
        code = vfs_open(vfs, mark.last, VFS_CREATE, &file, error);
        vfs_close(file);
    }
    return code == ERROR_NONE ? vfs_sync_directory(vfs, ".", error) : code;
}

enum error_code archive_newest_check(struct vfs *vfs, struct error *error)
{
    struct search mark;
    struct search log;
    /* In this order, because a running archiver creates the log file first. */
    if (find_last(vfs, MARK_PATTERN, &mark, error) != ERROR_NONE ||
        find_last(vfs, LOG_PATTERN, &log, error) != ERROR_NONE)
        return error->code;
    if (mark.last[0] == '\0')
        return ERROR_NONE;
    mark.last[strlen(mark.last) - strlen(SUFFIX)] = '\0';
    if (strcmp(log.last, mark.last) >= 0)
        return ERROR_NONE;
    return error_set(error, ERROR_CORRUPT, "%s/%s, the newest log file, is missing", vfs->root,
                     mark.last);
}
