/* backup_file.h - a backup that gets its name only once it is synced and verified.
 *
 * Thread: any, one at a time. All functions block. */
#ifndef MAILRAFT_LIBRARY_BACKUP_FILE_H
#define MAILRAFT_LIBRARY_BACKUP_FILE_H

#include <limits.h>

#include "common/vfs.h"

struct backup_file {
    const char *path;      /* borrowed */
    char part[PATH_MAX];   /* the file's path until it is complete */
    const char *part_name; /* its last component */
    struct vfs *directory;
    struct vfs_file *file; /* the caller opens it, under part_name */
};

/* Opens the directory of `path`. The caller calls backup_file_end, also after an error. Errors:
 * ERROR_CONFIG, ERROR_EXISTS, ERROR_MISSING, ERROR_IO. */
WARN_UNUSED enum error_code backup_file_begin(struct backup_file *backup, const char *path,
                                              struct error *error);

/* Syncs, verifies and renames the file. Errors: ERROR_EXISTS, ERROR_CORRUPT, ERROR_IO. */
WARN_UNUSED enum error_code backup_file_publish(struct backup_file *backup, struct error *error);

/* Closes the file, and removes it unless it was published. */
void backup_file_end(struct backup_file *backup);

#endif
