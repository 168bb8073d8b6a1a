/* remove_file.c - see remove_file.h. */
#include "server/storage/remove_file.h"

/* Each piece is synced, so that it goes before the next one and not with it. It has no name any
 * more: what fails here is left to the file system, which takes all of it when it is closed. */
static void give_back(struct vfs_file *file, u64 size)
{
    struct error ignored;
    enum error_code code = ERROR_NONE;
    while (size > REMOVE_PIECE_BYTES && code == ERROR_NONE) {
        size -= REMOVE_PIECE_BYTES;
        code = vfs_truncate(file, size, &ignored);
        if (code == ERROR_NONE)
            code = vfs_sync(file, &ignored);
    }
}

enum error_code remove_file(struct vfs *vfs, const char *directory, const char *path, u64 *size,
                            struct error *error)
{
    struct vfs_file *file = NULL;
    *size = 0;
    enum error_code found = vfs_open(vfs, path, VFS_READ_WRITE, &file, error);
    enum error_code code = error_forgive(error, found, ERROR_MISSING);
    if (found == ERROR_NONE)
        code = vfs_size(file, size, error);
    if (found == ERROR_NONE && code == ERROR_NONE)
        code = vfs_remove(vfs, path, error);
    /* If it was missing, an earlier try may have got so far and no further. */
    if (code == ERROR_NONE)
        code = vfs_sync_directory(vfs, directory, error);
    /* Not before: after a power cut the name could be there again, and the file cut short. */
    if (found == ERROR_NONE && code == ERROR_NONE)
        give_back(file, *size);
    vfs_close(file);
    if (code == ERROR_NONE && found == ERROR_MISSING)
        return error_set(error, found, "remove %s: no such file", path);
    return code;
}
