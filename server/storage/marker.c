/* marker.c - see marker.h. */
#include "server/storage/marker.h"

enum error_code marker_load(struct vfs *vfs, const char *path, bool *exists, struct error *error)
{
    struct vfs_file *file = NULL;
    enum error_code code = vfs_open(vfs, path, VFS_READ, &file, error);
    vfs_close(file);
    *exists = code == ERROR_NONE;
    return error_forgive(error, code, ERROR_MISSING);
}

enum error_code marker_save(struct vfs *vfs, const char *path, bool exists, struct error *error)
{
    struct vfs_file *file = NULL;
    enum error_code code =
        exists ? vfs_open(vfs, path, VFS_CREATE, &file, error) : vfs_remove(vfs, path, error);
    vfs_close(file);
    if (code == ERROR_NONE)
        return vfs_sync_directory(vfs, ".", error);
    return error_forgive(error, code, exists ? ERROR_EXISTS : ERROR_MISSING);
}
