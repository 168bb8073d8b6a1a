/* archive_space.c - see archive_space.h. */
#include "tools/raftctl/backup/archive_space.h"

#include <errno.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "tools/raftctl/backup/archive_newest.h"
#include "tools/raftctl/backup/backup.h"

enum { BASE_BYTES_MIN = 64 * 1024 };

bool archive_space_is_managed(const struct backup_job *job)
{
    return job->every_ns != 0 && job->keep != 0;
}

enum error_code archive_space_check(const struct backup_job *job, u64 state_bytes, u64 bytes,
                                    struct error *error)
{
    struct statvfs disk;
    if (!archive_space_is_managed(job) || statvfs(job->file, &disk) != 0 || disk.f_blocks == 0)
        return ERROR_NONE;
    /* A base of small keys is much smaller than their state, hence the cap. */
    u64 reserve = u64_min(state_bytes + state_bytes / 4 + BASE_BYTES_MIN,
                          (u64)disk.f_blocks * disk.f_frsize / 3);
    if ((u64)disk.f_bavail * disk.f_frsize >= reserve + bytes)
        return ERROR_NONE;
    return error_set_errno(error, ERROR_NO_SPACE, ENOSPC,
                           "%s: the log waits for old files to expire, and leaves space for a base",
                           job->file);
}

static enum error_code expire_oldest(const struct backup_job *job, struct vfs *vfs,
                                     struct archive *archive, bool *freed, struct error *error)
{
    char path[PATH_MAX];
    struct backup_date date;
    (void)snprintf(path, sizeof(path), "%s/%s", job->file, archive->bases[0].path);
    if (!backup_date_read(path, &date))
        return ERROR_NONE;
    u64 now_ns = clock_wall_ns();
    u64 age_ns = now_ns - u64_min(now_ns, date.date_ms * NS_PER_MS + NS_PER_S);
    if (age_ns / job->every_ns < job->keep)
        return ERROR_NONE;
    (void)snprintf(path, sizeof(path), "%s/%s", job->file,
                   archive->bases[archive->base_count - 1].path);
    if (backup_check(path, error) != ERROR_NONE ||
        vfs_remove(vfs, archive->bases[0].path, error) != ERROR_NONE)
        return error->code;
    (void)fprintf(stderr, "raftctl: %s is full: removed %s, which has left the --keep window\n",
                  job->file, archive->bases[0].path);
    memmove(archive->bases, archive->bases + 1, --archive->base_count * sizeof(archive->bases[0]));
    *freed = true;
    return ERROR_NONE;
}

/* The whole log precedes the oldest base, so even its newest file is of no use. */
static enum error_code restart_log(const struct archive *archive, struct archive_writer *writer,
                                   u64 *next, struct error *error)
{
    *next = u64_max(*next, archive->bases[0].last.index);
    vfs_close(writer->handle);
    writer->handle = NULL;
    writer->size = 0;
    if (archive->file_count == 0)
        return ERROR_NONE;
    if (archive_newest_mark(writer->vfs, NULL, error) != ERROR_NONE)
        return error->code;
    return vfs_remove(writer->vfs, archive->files[archive->file_count - 1].name, error);
}

enum error_code archive_space_reclaim(const struct backup_job *job, struct archive_writer *writer,
                                      u64 *next, bool *freed, struct error *error)
{
    struct archive archive;
    enum error_code code = archive_list(writer->vfs, &archive, error);
    if (code == ERROR_NONE && archive.base_count > 1)
        code = expire_oldest(job, writer->vfs, &archive, freed, error);
    if (code == ERROR_NONE)
        code = archive_trim(writer->vfs, &archive, error);
    if (code == ERROR_NONE && archive.base_count > 0 &&
        writer->end.last.index <= archive.bases[0].last.index)
        code = restart_log(&archive, writer, next, error);
    archive_deinit(&archive);
    return code;
}
