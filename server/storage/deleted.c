/* deleted.c - see deleted.h. */
#include "server/storage/deleted.h"

#include "server/storage/data_files.h"
#include "server/storage/inside.h"
#include "server/storage/snapshot.h"

static bool is_missing(struct vfs *vfs, const char *path)
{
    return vfs->ops->is_missing != NULL && vfs->ops->is_missing(vfs, path);
}

bool storage_log_is_deleted(struct storage *storage)
{
    char oldest[SEGMENT_PATH_SIZE] = DATA_LOG;
    char newest[SEGMENT_PATH_SIZE] = DATA_LOG;
    mutex_lock(&storage->lock);
    if (storage->index.count > 0) {
        segment_path(storage->index.rows[0].segment, oldest);
        segment_path(storage->index.rows[storage->index.count - 1].segment, newest);
    }
    mutex_unlock(&storage->lock);
    return is_missing(storage->vfs, DATA_METADATA) || is_missing(storage->vfs, oldest) ||
           is_missing(storage->vfs, newest);
}

bool storage_snapshot_is_deleted(struct storage *storage, struct entry_id last)
{
    char path[SNAPSHOT_PATH_SIZE];
    snapshot_path(last, path);
    return is_missing(storage->vfs, path);
}
