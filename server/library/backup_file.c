/* backup_file.c - see backup_file.h. */
#include "server/library/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/rng.h"
#include "server/storage/snapshot.h"

enum { PART_NAME_SIZE = 48 };

static enum error_code refuse_existing(const char *path, struct error *error)
{
    return error_set(error, ERROR_EXISTS, "%s already exists; choose another name", path);
}

enum error_code backup_file_begin(struct backup_file *backup, const char *path, struct error *error)
{
    *backup = (struct backup_file){.path = path};
    const char *slash = strrchr(backup->path, '/');
    size_t size = slash == NULL ? 0 : (size_t)(slash - backup->path) + 1;
    struct stat existing;
    if (backup->path[size] == '\0' || size >= PATH_MAX - PART_NAME_SIZE)
        return error_set(error, ERROR_CONFIG, "\"%.100s\" is not a file name", backup->path);
    if (lstat(backup->path, &existing) == 0)
        return refuse_existing(backup->path, error);
    (void)snprintf(backup->part, PATH_MAX, "%.*s", (int)size, backup->path);
    if (vfs_posix_create(size == 0 ? "." : backup->part, &backup->directory, error) != ERROR_NONE)
        return error->code;
    (void)snprintf(backup->part + size, PART_NAME_SIZE, "mailraft.%016" PRIx64 ".part",
                   rng_entropy());
    backup->part_name = backup->part + size;
    return ERROR_NONE;
}

static bool accept_head(void *context, const struct snapshot_head *head)
{
    (void)context, (void)head;
    return true;
}

static bool accept_chunk(void *context, const u8 *data, size_t size)
{
    (void)context, (void)data, (void)size;
    return true;
}

enum error_code backup_file_publish(struct backup_file *backup, struct error *error)
{
    const struct snapshot_taker checksums_only = {accept_head, accept_chunk, NULL};
    struct snapshot_info info;
    if (vfs_sync(backup->file, error) != ERROR_NONE ||
        snapshot_load_file(backup->directory, backup->part_name, &checksums_only, &info, error) !=
            ERROR_NONE)
        return error->code;
    int failed = renameat2(AT_FDCWD, backup->part, AT_FDCWD, backup->path, RENAME_NOREPLACE);
    if (failed != 0 && errno == EINVAL) /* the file system lacks that flag */
        failed = rename(backup->part, backup->path);
    if (failed != 0)
        return errno == EEXIST ? refuse_existing(backup->path, error)
                               : error_set_errno(error, ERROR_IO, errno, "%s", backup->path);
    return vfs_sync_directory(backup->directory, ".", error);
}

void backup_file_end(struct backup_file *backup)
{
    struct error ignored;
    if (backup->directory == NULL)
        return;
    (void)!vfs_remove(backup->directory, backup->part_name, &ignored);
    vfs_close(backup->file);
    vfs_posix_destroy(backup->directory);
}
