/* read.c - the door: reading entries back, beside appends.
 *
 * Where they are is looked up first, and read then, without the lock. */
#include <inttypes.h>

#include "server/storage/inside.h"
#include "server/storage/log_reader.h"

/* Of the index, looked up at once: mostly enough for 1 MiB. */
enum { ROWS_AT_ONCE = 20 };

/* Whether the log holds that entry in that row still. Reading takes its time, and the place may
 * have been written over meanwhile, or the file removed: then what was read there says nothing of
 * damage. */
static bool is_where_it_was(struct storage *storage, u64 index, const struct log_row *before)
{
    struct log_row row;
    u64 end;
    mutex_lock(&storage->lock);
    bool found = log_index_find(&storage->index, index, &row, &end);
    mutex_unlock(&storage->lock);
    return found && row.segment == before->segment && row.offset == before->offset;
}

/* Row by row, as long as the log is not truncated meanwhile. */
/* Rows of the index that follow one another, all looked up at the same time. */
struct found_rows {
    struct log_row rows[ROWS_AT_ONCE];
    u64 ends[ROWS_AT_ONCE]; /* as of log_index_find */
    u32 count;
    u64 truncations; /* the index's then */
};

static void find_rows(struct storage *storage, u64 first, struct found_rows *found)
{
    mutex_lock(&storage->lock);
    found->truncations = storage->index.truncations;
    for (found->count = 0; found->count < ROWS_AT_ONCE; found->count++) {
        u32 at = found->count;
        if (!log_index_find(&storage->index, first, &found->rows[at], &found->ends[at]))
            break;
        first = found->ends[at];
    }
    mutex_unlock(&storage->lock);
}

/* Reads these rows from `first + *count` on. `*full`: the next record would be too much. */
static enum error_code read_rows(struct storage *storage, struct log_reader *reader,
                                 const struct found_rows *found, u64 first, u64 bytes_max,
                                 struct buffer *to, u32 *count, bool *full, struct error *error)
{
    log_reader_forget(reader);
    for (u32 i = 0; i < found->count && !*full; i++) {
        u64 next = first + *count;
        enum error_code code = log_read_row(reader, &found->rows[i], next, found->ends[i],
                                            bytes_max, to, count, error);
        if (code != ERROR_NONE && !is_where_it_was(storage, next, &found->rows[i]))
            return error_set(error, ERROR_MISSING, "the log no longer has entry %" PRIu64, next);
        if (code != ERROR_NONE)
            return code;
        *full = first + *count < found->ends[i] || to->size >= bytes_max;
    }
    return ERROR_NONE;
}

enum error_code storage_read_entries(struct storage *storage, u64 first, u64 bytes_max,
                                     struct buffer *to, u32 *count, struct error *error)
{
    struct log_reader reader;
    struct found_rows found;
    enum error_code code = ERROR_NONE;
    bool full = false;
    *count = 0;
    log_reader_init(&reader, storage->vfs, storage->directory_id);
    find_rows(storage, first, &found);
    u64 truncations = found.truncations;
    while (code == ERROR_NONE && !full && found.count > 0 && found.truncations == truncations) {
        code = read_rows(storage, &reader, &found, first, bytes_max, to, count, &full, error);
        find_rows(storage, first + *count, &found);
    }
    log_reader_deinit(&reader);
    if (code == ERROR_NONE && *count == 0)
        return error_set(error, ERROR_MISSING, "the log has no entry %" PRIu64, first);
    return code;
}

enum error_code storage_read(struct storage *storage, u64 first, u64 bytes_max, u32 *count,
                             struct span *records, struct error *error)
{
    *count = 0;
    *records = (struct span){0};
    enum error_code code = storage_failed(storage, error);
    if (code != ERROR_NONE)
        return code;
    struct buffer bytes;
    buffer_init(&bytes);
    code = storage_read_entries(storage, first, bytes_max, &bytes, count, error);
    if (code == ERROR_NONE) {
        struct block *block = block_create_copy(bytes.data, (u32)bytes.size);
        *records = span_of(block, block->data, (u32)bytes.size);
        block_release(block);
    } else {
        *count = 0;
        error_add(error, "read the log");
    }
    buffer_deinit(&bytes);
    return code;
}
