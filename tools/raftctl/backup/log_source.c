/* log_source.c - see log_source.h. */
#include "tools/raftctl/backup/log_source.h"

#include <stdio.h>

#include "common/memory.h"
#include "server/library/machine_owner.h"
#include "server/storage/diverged.h"
#include "server/storage/storage.h"

static bool has_file(struct vfs *vfs, const char *name)
{
    struct vfs_file *file = NULL;
    struct error ignored;
    enum error_code code = vfs_open(vfs, name, VFS_READ, &file, &ignored);
    vfs_close(file);
    return code != ERROR_MISSING;
}

static enum error_code open_data_directory(struct log_source *source, struct error *error)
{
    const struct machine_owner key_value = machine_owner_of(NULL);
    const char *directory = source->vfs->root;
    enum diverged_mark mark;
    enum error_code code =
        error_forgive(error, vfs_lock(source->vfs, "LOCK", error), ERROR_MISSING);
    if (code == ERROR_LOCKED)
        return error_set(error, code, "a server is running on %s: stop it first", directory);
    if (code != ERROR_NONE ||
        machine_owner_check(&key_value, directory, NULL, error) != ERROR_NONE ||
        diverged_load_mark(source->vfs, &mark, error) != ERROR_NONE)
        return error->code;
    if (mark == MARK_DIVERGED)
        (void)fprintf(stderr,
                      "raftctl: warning: the state in %s has diverged from the majority's; prefer "
                      "another server's directory\n",
                      directory);
    return archive_list_snapshots(source->vfs, &source->archive, error);
}

enum error_code log_source_open(struct log_source *source, const char *directory,
                                struct error *error)
{
    const struct archive *archive = &source->archive;
    *source = (struct log_source){.committed = UINT64_MAX};
    if (vfs_posix_create_read_only(directory, &source->vfs, error) != ERROR_NONE)
        return error->code;
    source->is_data_directory = has_file(source->vfs, "metadata");
    enum error_code code = source->is_data_directory
                               ? open_data_directory(source, error)
                               : archive_list(source->vfs, &source->archive, error);
    source->corrupt = archive->corrupt;
    source->reported = memory_alloc_zero(archive->file_count + 1, sizeof(source->reported[0]));
    if (code == ERROR_NONE && !source->is_data_directory && !source->corrupt &&
        archive->base_count + archive->file_count == 0)
        return error_set(error, ERROR_MISSING, "%s is neither an archive nor a data directory",
                         directory);
    return code;
}

void log_source_close(struct log_source *source)
{
    archive_deinit(&source->archive);
    log_dates_deinit(&source->dates);
    memory_free(source->reported);
    if (source->vfs != NULL)
        vfs_posix_destroy(source->vfs);
}

/* ---- a data directory ---- */

static bool accept_head(void *context, const struct snapshot_head *head)
{
    (void)context, (void)head;
    return true;
}

static bool accept_piece(void *context, const u8 *data, size_t size)
{
    (void)context, (void)data, (void)size;
    return true;
}

static bool accept_end(void *context)
{
    (void)context;
    return true;
}

static void accept_none(void *context)
{
    (void)context;
}

static void take_entry(void *context, const struct entry *entry, const u8 *record, u32 size)
{
    const struct entry_visitor *visitor = context;
    (void)record, (void)size;
    visitor->visit(visitor->context, entry);
}

static void print_once(void *context, enum report_level level, const char *line, size_t size)
{
    struct log_source *source = context;
    source->corrupt |= level == REPORT_ERROR;
    if (!source->scanned)
        (void)fwrite(line, 1, size, stderr);
}

/* The snapshot is read too, because storage uses only a log that continues an intact one. */
static enum error_code scan_data_directory(struct log_source *source, struct entry_visitor visitor,
                                           struct error *error)
{
    const struct storage_loader loader = {.snapshot = accept_head,
                                          .piece = accept_piece,
                                          .snapshot_end = accept_end,
                                          .no_snapshot = accept_none,
                                          .each = take_entry,
                                          .context = &visitor};
    struct report report = {.level = REPORT_WARN, .write = print_once, .context = source};
    struct storage_recovery recovery;
    struct vfs *vfs; /* each inspection takes a lock, and a vfs can hold only a few */
    if (vfs_posix_create_read_only(source->vfs->root, &vfs, error) != ERROR_NONE)
        return error->code;
    enum error_code code = storage_inspect(vfs, &report, &loader, &recovery, error);
    vfs_posix_destroy(vfs);
    source->committed = recovery.commit_hint;
    memcpy(source->cluster_id, recovery.metadata.cluster_id, CLUSTER_ID_SIZE);
    return code;
}

/* ---- an archive ---- */

static enum error_code scan_archive(struct log_source *source, struct log_range range,
                                    const struct entry_visitor *visitor, struct error *error)
{
    for (size_t i = 0; i < source->archive.file_count; i++) {
        const struct archive_file *file = &source->archive.files[i];
        struct archive_end end;
        if ((file->last != 0 && file->last < range.first) ||
            (range.last != 0 && file->first > range.last))
            continue;
        log_dates_add(&source->dates, file->mark);
        enum error_code code = archive_file_scan(source->vfs, file, visitor, &end, error);
        if (!source->scanned)
            archive_file_warn_incomplete(source->vfs, file, &end);
        if (code == ERROR_CORRUPT || code == ERROR_IO) {
            if (!source->reported[i])
                error_print("raftctl", error);
            source->reported[i] = source->corrupt = true;
        } else if (code != ERROR_NONE && code != ERROR_MISSING) { /* missing: just rotated */
            return code;
        }
        error_clear(error);
    }
    return ERROR_NONE;
}

enum error_code log_source_scan(struct log_source *source, struct log_range range,
                                const struct entry_visitor *visitor, struct error *error)
{
    enum error_code code = source->is_data_directory ? scan_data_directory(source, *visitor, error)
                                                     : scan_archive(source, range, visitor, error);
    source->scanned = true;
    return code;
}

static void take_mark(void *context, const struct entry *entry)
{
    log_dates_add(context, log_mark_of(entry));
}

enum error_code log_source_read_dates(struct log_source *source, struct log_range range,
                                      struct error *error)
{
    const struct entry_visitor visitor = {take_mark, &source->dates};
    log_dates_deinit(&source->dates);
    enum error_code code = log_source_scan(source, range, &visitor, error);
    /* A term's first mark can follow the range, if the feature level rose in that term. */
    for (size_t i = 0; i < source->archive.file_count; i++)
        log_dates_add(&source->dates, source->archive.files[i].mark);
    return code;
}

/* A file begins at `start` and ends before `next`. A date of 0 is unknown. The clock may have been
 * set within the file, so the log time between the two counts from both ends. */
static bool may_overlap(struct log_mark start, struct log_mark next, u64 first_ms, u64 last_ms)
{
    enum { SLACK_MS = 500 }; /* between the dates that different marks give to one entry */
    u64 earliest_ms = start.date_ms;
    u64 latest_ms = next.date_ms;
    if (start.date_ms != 0 && next.date_ms != 0) {
        u64 span_ms = (next.time_ns - start.time_ns) / NS_PER_MS;
        earliest_ms = u64_min(earliest_ms, next.date_ms - u64_min(next.date_ms, span_ms));
        latest_ms = u64_max(latest_ms, start.date_ms + span_ms);
    }
    return earliest_ms <= last_ms + SLACK_MS &&
           (latest_ms == 0 || latest_ms + SLACK_MS >= first_ms);
}

void log_source_narrow(const struct log_source *source, u64 first_ms, u64 last_ms,
                       struct log_range *range)
{
    const struct archive *archive = &source->archive;
    struct log_range found = {0};
    struct log_mark next = {0};
    for (size_t i = archive->file_count; i-- > 0;) {
        const struct archive_file *file = &archive->files[i];
        struct log_mark start;
        archive_file_read_start(source->vfs, file, &start);
        /* Before the archive's start, the first file stands in for none. */
        if (may_overlap(start, next, first_ms, last_ms) || (i == 0 && found.first == 0)) {
            /* After a gap, the next file is read too, so that the visitor notices the gap. */
            if (found.first == 0 && i + 1 < archive->file_count)
                found.last = file[1].first == file->last + 1 ? file->last : file[1].first;
            found.first = file->first;
        }
        next = start;
    }
    range->first = u64_max(range->first, found.first);
    if (found.last != 0)
        range->last = range->last != 0 ? u64_min(range->last, found.last) : found.last;
}
