/* log_reader.c - see log_reader.h. */
#include "server/storage/log_reader.h"

#include <inttypes.h>

enum { READ_AHEAD = 256 * 1024 };

/* One call of log_read_row. */
struct row_read {
    struct log_reader *reader;
    u64 next; /* index of the entry that comes next */
    u64 end;
    u64 bytes_max;
    struct buffer *to;
    bool full; /* the next record would be too much */
};

static enum error_code damaged(const struct row_read *read, u64 offset, const char *what,
                               struct error *error)
{
    return error_set(error, ERROR_CORRUPT,
                     "%s: offset %" PRIu64 ": corrupt: %s, while reading entry %" PRIu64,
                     read->reader->path, offset, what, read->next);
}

/* Reads the record at `at`, and takes it when it is wanted. */
static enum error_code read_record(struct row_read *read, u64 at, u64 batch_end, u64 index,
                                   u32 *size, struct error *error)
{
    const u8 *data;
    if (at + RECORD_HEADER_SIZE > batch_end)
        return damaged(read, at, "fewer records than declared", error);
    enum error_code code = window_get(&read->reader->window, at, RECORD_HEADER_SIZE, &data, error);
    if (code != ERROR_NONE)
        return code;
    struct entry entry;
    *size = record_peek(data, &entry);
    if (*size < RECORD_HEADER_SIZE || *size > batch_end - at)
        return damaged(read, at, "a record with an invalid size", error);
    if (index < read->next)
        return ERROR_NONE;
    if (read->to->size > 0 && read->to->size + *size > read->bytes_max) {
        read->full = true;
        return ERROR_NONE;
    }
    code = window_get(&read->reader->window, at, *size, &data, error);
    if (code != ERROR_NONE)
        return code;
    if (record_decode(data, *size, &entry) != *size)
        return damaged(read, at, "a record that fails its checksum", error);
    if (entry.id.index != index)
        return damaged(read, at, "a record with an unexpected index", error);
    buffer_append(read->to, data, *size);
    read->next++;
    return ERROR_NONE;
}

static enum error_code read_batches(struct row_read *read, const struct segment_info *info,
                                    u64 offset, struct error *error)
{
    while (read->next < read->end && !read->full) {
        const u8 *data;
        struct batch batch;
        if (offset + BATCH_SIZE_MIN > read->reader->window.file_size)
            return damaged(read, offset, "the end of the file", error);
        enum error_code code =
            window_get(&read->reader->window, offset, BATCH_HEADER_SIZE, &data, error);
        if (code != ERROR_NONE)
            return code;
        if (!batch_decode(info, data, &batch))
            return damaged(read, offset, "no valid batch header", error);
        u64 total = batch_total_size(batch.size);
        if (batch.first > read->next || total > read->reader->window.file_size - offset)
            return damaged(read, offset, "an unexpected batch", error);
        u64 at = offset + BATCH_HEADER_SIZE, batch_end = at + batch.size;
        u64 index = batch.first;
        offset += total;
        if (index + batch.count <= read->next)
            continue;
        for (; index < batch.first + batch.count && index < read->end && !read->full; index++) {
            u32 size = 0;
            code = read_record(read, at, batch_end, index, &size, error);
            if (code != ERROR_NONE)
                return code;
            at += size;
        }
    }
    return ERROR_NONE;
}

void log_reader_init(struct log_reader *reader, struct vfs *vfs, u64 directory_id)
{
    *reader = (struct log_reader){.vfs = vfs, .directory_id = directory_id};
}

void log_reader_deinit(struct log_reader *reader)
{
    window_deinit(&reader->window);
    vfs_close(reader->file);
    log_reader_init(reader, reader->vfs, reader->directory_id);
}

void log_reader_forget(struct log_reader *reader)
{
    reader->window.size = 0;
}

static enum error_code enter_segment(struct log_reader *reader, u64 segment, struct error *error)
{
    if (reader->segment == segment)
        return ERROR_NONE;
    log_reader_deinit(reader);
    segment_path(segment, reader->path);
    enum error_code code = vfs_open(reader->vfs, reader->path, VFS_READ, &reader->file, error);
    if (code == ERROR_NONE)
        code = window_init(&reader->window, reader->file, reader->path, READ_AHEAD, error);
    if (code == ERROR_NONE)
        reader->segment = segment;
    return code;
}

enum error_code log_read_row(struct log_reader *reader, const struct log_row *row, u64 first,
                             u64 end, u64 bytes_max, struct buffer *to, u32 *count,
                             struct error *error)
{
    struct row_read read = {
        .reader = reader, .next = first, .end = end, .bytes_max = bytes_max, .to = to};
    const struct segment_info info = {.id = row->segment, .directory_id = reader->directory_id};
    enum error_code code = enter_segment(reader, row->segment, error);
    if (code == ERROR_NONE)
        code = read_batches(&read, &info, row->offset, error);
    *count += (u32)(read.next - first);
    return code;
}
