/* diverged.c - see diverged.h. */
#include "server/storage/diverged.h"

#include <stdio.h>

#include "server/storage/data_files.h"
#include "server/storage/marker.h"
#include "server/storage/snapshot.h"

static const char draft_path[] = DATA_SNAPSHOTS "/diverged.tmp";

static const char *mark_path(enum diverged_mark mark)
{
    return mark == MARK_DIVERGED ? DATA_DIVERGED : DATA_DISPUTED;
}

enum error_code diverged_load_mark(struct vfs *vfs, enum diverged_mark *mark, struct error *error)
{
    for (*mark = MARK_DIVERGED; *mark != MARK_NONE; (*mark)--) {
        bool exists;
        enum error_code code = marker_load(vfs, mark_path(*mark), &exists, error);
        if (code != ERROR_NONE || exists)
            return code;
    }
    return ERROR_NONE;
}

/* The new mark is durable before the old one is removed. */
enum error_code diverged_save_mark(struct vfs *vfs, enum diverged_mark mark, struct error *error)
{
    enum error_code code =
        mark != MARK_NONE ? marker_save(vfs, mark_path(mark), true, error) : ERROR_NONE;
    for (enum diverged_mark other = MARK_DIVERGED; other != MARK_NONE; other--) {
        if (code == ERROR_NONE && other != mark)
            code = marker_save(vfs, mark_path(other), false, error);
    }
    return code;
}

enum error_code diverged_load_copied(struct vfs *vfs, bool *copied, struct error *error)
{
    return marker_load(vfs, DATA_COPIED, copied, error);
}

enum error_code diverged_save_copied(struct vfs *vfs, bool copied, struct error *error)
{
    return marker_save(vfs, DATA_COPIED, copied, error);
}

static enum error_code copy(struct vfs *vfs, struct entry_id last, struct vfs_file *to,
                            struct error *error)
{
    struct snapshot_info info = {.size = UINT64_MAX};
    enum error_code code = ERROR_NONE;
    for (u64 offset = 0; code == ERROR_NONE && offset < info.size;) {
        struct span chunk = {0};
        code = snapshot_read_at(vfs, last, offset, MIB, &chunk, &info, error);
        if (code != ERROR_NONE)
            return code;
        if (chunk.size == 0) {
            span_release(&chunk);
            return error_set(error, ERROR_CORRUPT, "the snapshot is truncated");
        }
        struct iovec bytes = {chunk.block->data + (chunk.data - chunk.block->data), chunk.size};
        code = vfs_write_at(to, &bytes, 1, offset, error);
        offset += chunk.size;
        span_release(&chunk);
    }
    return code != ERROR_NONE ? code : vfs_sync(to, error);
}

static void remove_draft(struct vfs *vfs)
{
    struct error ignored = {0};
    enum error_code code = vfs_remove(vfs, draft_path, &ignored);
    (void)code; /* a draft that stays makes the next attempt fail */
}

enum error_code diverged_keep_snapshot(struct vfs *vfs, struct entry_id last, struct error *error)
{
    char original[SNAPSHOT_PATH_SIZE];
    char path[SNAPSHOT_PATH_SIZE + sizeof(".diverged")];
    snapshot_path(last, original);
    (void)snprintf(path, sizeof(path), "%s.diverged", original);
    remove_draft(vfs);
    struct vfs_file *draft = NULL;
    enum error_code code = vfs_open(vfs, draft_path, VFS_CREATE, &draft, error);
    if (code == ERROR_NONE)
        code = copy(vfs, last, draft, error);
    vfs_close(draft);
    if (code == ERROR_NONE)
        code = vfs_rename(vfs, draft_path, path, error);
    if (code == ERROR_NONE)
        return vfs_sync_directory(vfs, DATA_SNAPSHOTS, error);
    remove_draft(vfs);
    return code;
}
