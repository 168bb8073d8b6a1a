/* archive_file.c - see archive_file.h. */
#include "tools/raftctl/backup/archive_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/crc32c.h"
#include "tools/raftctl/backup/archive_newest.h"

enum {
    AT_INCARNATION = 8,
    AT_FIRST = 16,
    AT_LAST = 24,
    AT_MARK_TERM = 32,
    AT_MARK_TIME = 40,
    AT_MARK_DATE = 48,
    AT_VERSION = 56,
    AT_CHECKSUM = 60,
    VERSION = 1,
    DIGITS = 20,
    READ_BYTES = 1024 * 1024,
    FILE_BYTES = 64 * 1024 * 1024 /* a larger file is closed */
};

static const u8 magic[AT_INCARNATION] = {'M', 'R', 'A', 'R', 'C', 'H', 'I', 'V'};

bool archive_file_is_name(const char *name)
{
    return strspn(name, "0123456789") == DIGITS && strcmp(name + DIGITS, ".log") == 0;
}

/* ---- the header ---- */

static enum error_code write_header(struct vfs_file *handle, const struct archive_file *file,
                                    u64 last, struct error *error)
{
    u8 header[ARCHIVE_HEADER_SIZE];
    memcpy(header, magic, sizeof(magic));
    store_u64(header + AT_INCARNATION, file->incarnation);
    store_u64(header + AT_FIRST, file->first);
    store_u64(header + AT_LAST, last);
    store_u64(header + AT_MARK_TERM, file->mark.term);
    store_u64(header + AT_MARK_TIME, file->mark.time_ns);
    store_u64(header + AT_MARK_DATE, file->mark.date_ms);
    store_u32(header + AT_VERSION, VERSION);
    store_u32(header + AT_CHECKSUM, crc32c(0, header, AT_CHECKSUM));
    const struct iovec piece = {header, sizeof(header)};
    enum error_code code = vfs_write_at(handle, &piece, 1, 0, error);
    return code == ERROR_NONE ? vfs_sync(handle, error) : code;
}

enum error_code archive_file_read_header(struct vfs *vfs, const char *name,
                                         struct archive_file *file, struct error *error)
{
    u8 header[ARCHIVE_HEADER_SIZE] = {0};
    struct vfs_file *handle = NULL;
    size_t got = 0;
    enum error_code code = vfs_open(vfs, name, VFS_READ, &handle, error);
    if (code == ERROR_NONE)
        code = vfs_read_at(handle, header, sizeof(header), 0, &got, error);
    vfs_close(handle);
    if (code != ERROR_NONE)
        return code;
    if (got == 0) {
        *file = (struct archive_file){.first = strtoull(name, NULL, 10)};
        (void)snprintf(file->name, sizeof(file->name), "%s", name);
        return ERROR_NONE;
    }
    if (memcmp(header, magic, sizeof(magic)) != 0 ||
        load_u32(header + AT_CHECKSUM) != crc32c(0, header, AT_CHECKSUM))
        return error_set(error, ERROR_CORRUPT, "%s/%s: its header is corrupt", vfs->root, name);
    if (load_u32(header + AT_VERSION) != VERSION)
        return error_set(error, ERROR_MISMATCH, "%s/%s has a newer format: use a newer raftctl",
                         vfs->root, name);
    *file = (struct archive_file){.incarnation = load_u64(header + AT_INCARNATION),
                                  .first = load_u64(header + AT_FIRST),
                                  .last = load_u64(header + AT_LAST),
                                  .mark = {.term = load_u64(header + AT_MARK_TERM),
                                           .time_ns = load_u64(header + AT_MARK_TIME),
                                           .date_ms = load_u64(header + AT_MARK_DATE)}};
    (void)snprintf(file->name, sizeof(file->name), "%s", name);
    if (file->first != strtoull(name, NULL, 10))
        return error_set(error, ERROR_CORRUPT, "%s/%s does not match its file name", vfs->root,
                         name);
    return ERROR_NONE;
}

enum error_code archive_file_close(struct vfs *vfs, const struct archive_file *file, u64 last,
                                   struct error *error)
{
    struct vfs_file *handle = NULL;
    enum error_code code = vfs_open(vfs, file->name, VFS_READ_WRITE, &handle, error);
    if (code == ERROR_NONE)
        code = vfs_sync(handle, error); /* the header must not reach the disk first */
    if (code == ERROR_NONE)
        code = write_header(handle, file, last, error);
    vfs_close(handle);
    return code;
}

/* ---- reading ---- */

static void advance(struct archive_end *end, const struct entry *entry, const u8 *record)
{
    struct log_mark mark = log_mark_of(entry);
    end->last = entry->id;
    end->time_ns = entry->time_ns;
    end->checksum = load_u32(record);
    if (mark.date_ms != 0)
        end->mark = mark;
}

static bool is_incomplete(const u8 *record, size_t size)
{
    return size < RECORD_HEADER_SIZE ||
           (load_u32(record + 4) > size && load_u32(record + 4) <= RECORD_SIZE_MAX);
}

/* Whether `tail`, which looks like the start of entry `index`, is in fact that whole record with a
 * corrupt size field, or contains a later record. An interrupted append leaves neither. */
static bool has_corrupt_size(const struct buffer *tail, u64 index)
{
    if (tail->size < RECORD_HEADER_SIZE)
        return false;
    u8 size[4];
    store_u32(size, (u32)tail->size);
    if (load_u32(tail->data) == crc32c(crc32c(0, size, 4), tail->data + 8, tail->size - 8))
        return true;
    for (size_t at = RECORD_HEADER_SIZE; at + RECORD_HEADER_SIZE <= tail->size; at++) {
        struct entry entry;
        u64 found = load_u64(tail->data + at + 8);
        if (found > index && found - index <= at / RECORD_HEADER_SIZE &&
            record_decode(tail->data + at, tail->size - at, &entry) != 0)
            return true;
    }
    return false;
}

/* Visits and removes the complete records of `bytes`. Returns false at an invalid one. */
static bool take_records(const struct archive_file *file, struct buffer *bytes,
                         const struct entry_visitor *visitor, struct archive_end *end)
{
    size_t at = 0;
    while ((file->last == 0 || end->last.index != file->last) &&
           !is_incomplete(bytes->data + at, bytes->size - at)) {
        struct entry entry;
        u32 size = record_decode(bytes->data + at, bytes->size - at, &entry);
        if (size == 0 || entry.id.index != u64_max(end->last.index + 1, file->first))
            return false;
        advance(end, &entry, bytes->data + at);
        if (visitor->visit != NULL)
            visitor->visit(visitor->context, &entry);
        at += size;
    }
    if (at > 0)
        buffer_drop_front(bytes, at);
    return true;
}

enum error_code archive_file_scan(struct vfs *vfs, const struct archive_file *file,
                                  const struct entry_visitor *visitor, struct archive_end *end,
                                  struct error *error)
{
    struct vfs_file *handle = NULL;
    struct buffer bytes;
    size_t got = READ_BYTES;
    bool valid = true;
    buffer_init(&bytes);
    *end = (struct archive_end){.mark = file->mark};
    enum error_code code = vfs_open(vfs, file->name, VFS_READ, &handle, error);
    for (u64 offset = ARCHIVE_HEADER_SIZE; code == ERROR_NONE && valid && got == READ_BYTES;
         offset += got) {
        code = vfs_read_at(handle, buffer_reserve(&bytes, READ_BYTES), READ_BYTES, offset, &got,
                           error);
        bytes.size += code == ERROR_NONE ? got : 0;
        valid = take_records(file, &bytes, visitor, end);
    }
    vfs_close(handle);
    if (code == ERROR_NONE && valid && file->last == 0 && bytes.size > 0) {
        valid = !has_corrupt_size(&bytes, u64_max(end->last.index + 1, file->first));
        end->incomplete = valid;
    }
    buffer_deinit(&bytes);
    if (code == ERROR_NONE && (!valid || end->last.index < file->last))
        return error_set(error, ERROR_CORRUPT, "%s/%s is %s at entry %" PRIu64, vfs->root,
                         file->name, valid ? "truncated or corrupt" : "corrupt",
                         u64_max(end->last.index + 1, file->first));
    return code;
}

void archive_file_read_start(struct vfs *vfs, const struct archive_file *file,
                             struct log_mark *start)
{
    struct vfs_file *handle = NULL;
    struct error ignored;
    struct buffer record = {0};
    struct entry entry;
    u8 header[RECORD_HEADER_SIZE] = {0};
    size_t got = 0;
    bool valid = vfs_open(vfs, file->name, VFS_READ, &handle, &ignored) == ERROR_NONE &&
                 vfs_read_at(handle, header, sizeof(header), ARCHIVE_HEADER_SIZE, &got, &ignored) ==
                     ERROR_NONE;
    u32 size = load_u32(header + 4);
    valid = valid && size >= RECORD_HEADER_SIZE && size <= RECORD_SIZE_MAX &&
            vfs_read_at(handle, buffer_reserve(&record, size), size, ARCHIVE_HEADER_SIZE, &got,
                        &ignored) == ERROR_NONE &&
            record_decode(record.data, got, &entry) != 0;
    *start = valid ? log_mark_of(&entry) : (struct log_mark){0};
    if (valid && start->date_ms == 0 && file->mark.date_ms != 0 && file->mark.term == start->term)
        start->date_ms = file->mark.date_ms + (start->time_ns - file->mark.time_ns) / NS_PER_MS;
    buffer_deinit(&record);
    vfs_close(handle);
}

void archive_file_warn_incomplete(const struct vfs *vfs, const struct archive_file *file,
                                  const struct archive_end *end)
{
    if (end->incomplete)
        (void)fprintf(stderr,
                      "raftctl: warning: %s/%s ends with an incomplete entry %" PRIu64
                      ": it is being written, or a write or copy was interrupted\n",
                      vfs->root, file->name, u64_max(end->last.index + 1, file->first));
}

/* ---- writing ---- */

/* Removes an open file that has no entry. */
static void discard(struct archive_writer *writer)
{
    struct error ignored;
    vfs_close(writer->handle);
    writer->handle = NULL;
    (void)!vfs_remove(writer->vfs, writer->file.name, &ignored);
}

static enum error_code create(struct archive_writer *writer, u64 first, struct error *error)
{
    struct archive_file *file = &writer->file;
    *file = (struct archive_file){
        .incarnation = writer->incarnation, .first = first, .mark = writer->end.mark};
    (void)snprintf(file->name, sizeof(file->name), "%0*" PRIu64 ".log", DIGITS, first);
    writer->size = ARCHIVE_HEADER_SIZE;
    writer->is_marked = false;
    enum error_code code = vfs_open(writer->vfs, file->name, VFS_CREATE, &writer->handle, error);
    if (code == ERROR_NONE)
        code = write_header(writer->handle, file, 0, error);
    return code == ERROR_NONE ? vfs_sync_directory(writer->vfs, ".", error) : code;
}

enum error_code archive_writer_append(struct archive_writer *writer, const u8 *records, size_t size,
                                      struct error *error)
{
    struct entry entry;
    enum error_code code = ERROR_NONE;
    (void)record_peek(records, &entry);
    if (writer->size >= FILE_BYTES)
        code = archive_writer_close(writer, error);
    if (code == ERROR_NONE && writer->handle == NULL)
        code = create(writer, entry.id.index, error);
    /* A repeated write replaces the remains of a failed one with the same bytes. */
    const struct iovec piece = {(void *)(uintptr_t)records, size}; /* NOLINT: iovec has no const */
    if (code == ERROR_NONE)
        code = vfs_write_at(writer->handle, &piece, 1, writer->size, error);
    if (code == ERROR_NONE)
        code = vfs_sync(writer->handle, error);
    if (code != ERROR_NONE) {
        if (writer->handle != NULL && writer->size == ARCHIVE_HEADER_SIZE)
            discard(writer);
        return code;
    }
    writer->size += size;
    struct error ignored; /* the entries are stored, and the next append tries again */
    if (!writer->is_marked)
        writer->is_marked =
            archive_newest_mark(writer->vfs, writer->file.name, &ignored) == ERROR_NONE;
    for (size_t at = 0; at < size; at += record_size_of(&entry)) {
        (void)record_peek(records + at, &entry);
        advance(&writer->end, &entry, records + at);
    }
    return ERROR_NONE;
}

enum error_code archive_writer_close(struct archive_writer *writer, struct error *error)
{
    if (writer->handle == NULL)
        return ERROR_NONE;
    if (write_header(writer->handle, &writer->file, writer->end.last.index, error) != ERROR_NONE)
        return error->code;
    vfs_close(writer->handle);
    writer->handle = NULL;
    writer->size = 0;
    return ERROR_NONE;
}
