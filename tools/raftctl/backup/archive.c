/* archive.c - see archive.h. */
#include "tools/raftctl/backup/archive.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/memory.h"
#include "server/machine/adapter.h"
#include "tools/raftctl/backup/archive_newest.h"
#include "tools/raftctl/backup/backup.h"

struct listing {
    struct vfs *vfs;
    struct archive *archive;
    struct error *error; /* the first that ends the listing */
};

/* ---- listing ---- */

/* A missing file was removed by rotation after the directory was read. */
static void omit(struct listing *listing, const struct error *why)
{
    if (why->code == ERROR_CORRUPT || why->code == ERROR_IO) {
        error_print("raftctl", why);
        listing->archive->corrupt = true;
    } else if (why->code != ERROR_MISSING && listing->error->code == ERROR_NONE) {
        *listing->error = *why;
    }
}

struct base_reading {
    struct archive_base base;
    bool has_state;
    bool custom;
};

static bool take_head(void *context, const struct snapshot_head *head)
{
    struct base_reading *reading = context;
    reading->base.last = head->last;
    reading->base.time_ns = head->time_ns;
    reading->base.incarnation = head->configuration.incarnation;
    return true;
}

static bool take_first_piece(void *context, const u8 *data, size_t size)
{
    struct base_reading *reading = context;
    reading->has_state = true;
    reading->custom = adapter_owns_state(data, size);
    return false; /* stop reading */
}

static void add_base(struct listing *listing, const char *path)
{
    struct archive *archive = listing->archive;
    struct base_reading reading = {0};
    const struct snapshot_taker taker = {take_head, take_first_piece, &reading};
    struct snapshot_info info;
    struct error why = {0};
    (void)!snapshot_load_file(listing->vfs, path, &taker, &info, &why);
    if (reading.custom)
        (void)error_set(&why, ERROR_MISMATCH,
                        "%s/%s belongs to a custom state machine: point-in-time recovery needs the "
                        "key-value store",
                        listing->vfs->root, path);
    if (reading.custom || !reading.has_state) {
        omit(listing, &why);
        return;
    }
    (void)snprintf(reading.base.path, sizeof(reading.base.path), "%s", path);
    archive->bases =
        memory_resize(archive->bases, (archive->base_count + 1) * sizeof(archive->bases[0]));
    archive->bases[archive->base_count++] = reading.base;
}

static void add_file(struct listing *listing, const char *name)
{
    struct archive *archive = listing->archive;
    struct archive_file file;
    struct error why = {0};
    if (archive_file_read_header(listing->vfs, name, &file, &why) != ERROR_NONE) {
        omit(listing, &why);
        return;
    }
    archive->files =
        memory_resize(archive->files, (archive->file_count + 1) * sizeof(archive->files[0]));
    archive->files[archive->file_count++] = file;
}

static void take_name(void *context, const char *name)
{
    if (archive_file_is_name(name))
        add_file(context, name);
    else if (series_is_name(name))
        add_base(context, name);
}

static int compare_bases(const void *one, const void *other)
{
    u64 a = ((const struct archive_base *)one)->last.index;
    u64 b = ((const struct archive_base *)other)->last.index;
    return (a > b) - (a < b);
}

static int compare_files(const void *one, const void *other)
{
    u64 a = ((const struct archive_file *)one)->first;
    u64 b = ((const struct archive_file *)other)->first;
    return (a > b) - (a < b);
}

/* A crash can leave only the newest file empty. */
static void omit_empty_files(const struct vfs *vfs, struct archive *archive)
{
    size_t kept = 0;
    for (size_t i = 0; i < archive->file_count; i++) {
        const struct archive_file *file = &archive->files[i];
        if (file->incarnation != 0) {
            archive->files[kept++] = *file;
        } else if (i + 1 < archive->file_count) {
            (void)fprintf(stderr, "raftctl: %s/%s is corrupt: it is empty\n", vfs->root,
                          file->name);
            archive->corrupt = true;
        } else {
            (void)fprintf(stderr,
                          "raftctl: warning: %s/%s is empty: it is being created, or a write or "
                          "copy was interrupted\n",
                          vfs->root, file->name);
        }
    }
    archive->file_count = kept;
}

static enum error_code keep_one_cluster(const struct vfs *vfs, struct archive *archive,
                                        struct error *error)
{
    if (archive->file_count > 0)
        archive->incarnation = archive->files[0].incarnation;
    else if (archive->base_count > 0)
        archive->incarnation = archive->bases[archive->base_count - 1].incarnation;
    for (size_t i = 1; i < archive->file_count; i++) {
        if (archive->files[i].incarnation != archive->incarnation)
            return error_set(error, ERROR_MISMATCH,
                             "%s: %s and %s belong to different clusters: move one cluster's files "
                             "to another directory",
                             vfs->root, archive->files[0].name, archive->files[i].name);
    }
    size_t kept = 0;
    for (size_t i = 0; i < archive->base_count; i++) {
        if (archive->bases[i].incarnation == archive->incarnation)
            archive->bases[kept++] = archive->bases[i];
        else
            (void)fprintf(stderr, "raftctl: %s/%s belongs to another cluster and is ignored\n",
                          vfs->root, archive->bases[i].path);
    }
    archive->base_count = kept;
    return ERROR_NONE;
}

enum error_code archive_list(struct vfs *vfs, struct archive *archive, struct error *error)
{
    struct listing listing = {vfs, archive, error};
    *archive = (struct archive){0};
    error_clear(error);
    if (vfs_list(vfs, ".", take_name, &listing, error) != ERROR_NONE || error->code != ERROR_NONE)
        return error->code;
    if (archive->base_count > 0)
        qsort(archive->bases, archive->base_count, sizeof(archive->bases[0]), compare_bases);
    if (archive->file_count > 0)
        qsort(archive->files, archive->file_count, sizeof(archive->files[0]), compare_files);
    omit_empty_files(vfs, archive);
    struct error why = {0};
    if (archive_newest_check(vfs, &why) != ERROR_NONE)
        omit(&listing, &why);
    if (error->code != ERROR_NONE)
        return error->code;
    return keep_one_cluster(vfs, archive, error);
}

enum error_code archive_list_snapshots(struct vfs *vfs, struct archive *archive,
                                       struct error *error)
{
    struct listing listing = {vfs, archive, error};
    struct entry_id *ids = NULL;
    size_t count = 0;
    *archive = (struct archive){0};
    error_clear(error);
    if (snapshot_list(vfs, &ids, &count, error) != ERROR_NONE)
        count = 0;
    for (size_t i = 0; i < count; i++) {
        char path[SNAPSHOT_PATH_SIZE];
        snapshot_path(ids[i], path);
        add_base(&listing, path);
    }
    memory_free(ids);
    return error->code;
}

void archive_deinit(struct archive *archive)
{
    memory_free(archive->bases);
    memory_free(archive->files);
    *archive = (struct archive){0};
}

/* ---- resuming ---- */

static void take_later_name(void *context, const char *name)
{
    char *later = context;
    if (archive_file_is_name(name) && strcmp(name, later) > 0)
        (void)snprintf(later, ARCHIVE_NAME_SIZE, "%s", name);
}

/* The files after `name` have no usable entry, and the archiver may need their names. */
static enum error_code set_aside_after(struct vfs *vfs, const char *name, struct error *error)
{
    for (;;) {
        char later[ARCHIVE_NAME_SIZE];
        char aside[2 * ARCHIVE_NAME_SIZE];
        (void)snprintf(later, sizeof(later), "%s", name);
        enum error_code code = vfs_list(vfs, ".", take_later_name, later, error);
        if (code != ERROR_NONE || strcmp(later, name) == 0)
            return code;
        (void)snprintf(aside, sizeof(aside), "%s.corrupt", later);
        if (vfs_rename(vfs, later, aside, error) != ERROR_NONE)
            return error->code;
        (void)fprintf(stderr, "raftctl: %s/%s has no usable entry, and was renamed to %s\n",
                      vfs->root, later, aside);
    }
}

enum error_code archive_resume(struct vfs *vfs, const struct archive *archive,
                               struct archive_writer *writer, u64 *next, struct error *error)
{
    const struct entry_visitor check_only = {0};
    *writer = (struct archive_writer){.vfs = vfs, .incarnation = archive->incarnation};
    *next = 0;
    for (size_t i = archive->file_count; i-- > 0;) {
        const struct archive_file *file = &archive->files[i];
        enum error_code code = archive_file_scan(vfs, file, &check_only, &writer->end, error);
        if (code == ERROR_CORRUPT)
            error_print("raftctl", error);
        if (error_forgive(error, code, ERROR_CORRUPT) != ERROR_NONE)
            return code;
        archive_file_warn_incomplete(vfs, file, &writer->end);
        u64 last = writer->end.last.index;
        if (last == 0)
            continue;
        /* Entries after a corrupt one are fetched again, if a server still has them. */
        *next = last + 1;
        if (last != file->last && archive_file_close(vfs, file, last, error) != ERROR_NONE)
            return error->code;
        return set_aside_after(vfs, file->name, error);
    }
    return set_aside_after(vfs, "", error);
}

/* ---- rotation ---- */

static enum error_code link_into(const struct vfs *vfs, const char *directory, const char *name,
                                 struct error *error)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    (void)snprintf(from, sizeof(from), "%s/%s", vfs->root, name);
    (void)snprintf(to, sizeof(to), "%s/%s/%s", vfs->root, directory, name);
    if (link(from, to) == 0 || errno == EEXIST)
        return ERROR_NONE;
    return error_set_errno(error, vfs_error_code(errno), errno, "link %s", to);
}

enum error_code archive_preserve(struct vfs *vfs, const struct archive *archive, const char *name,
                                 struct error *error)
{
    enum error_code code = error_forgive(error, vfs_make_directory(vfs, name, error), ERROR_EXISTS);
    for (size_t i = 0; i < archive->base_count && code == ERROR_NONE; i++)
        code = link_into(vfs, name, archive->bases[i].path, error);
    for (size_t i = 0; i < archive->file_count && code == ERROR_NONE; i++)
        code = link_into(vfs, name, archive->files[i].name, error);
    if (code == ERROR_NONE)
        code = vfs_sync_directory(vfs, name, error);
    return code == ERROR_NONE ? vfs_sync_directory(vfs, ".", error) : code;
}

enum error_code archive_trim(struct vfs *vfs, const struct archive *archive, struct error *error)
{
    enum error_code code = ERROR_NONE;
    if (archive->base_count == 0)
        return code;
    /* The newest file stays: it tells the next archiver where to continue. */
    for (size_t i = 0; i + 1 < archive->file_count && code == ERROR_NONE; i++) {
        const struct archive_file *file = &archive->files[i];
        u64 last = file->last != 0 ? file->last : archive->files[i + 1].first - 1;
        if (last < archive->bases[0].last.index)
            code = error_forgive(error, vfs_remove(vfs, file->name, error), ERROR_MISSING);
    }
    return code;
}
