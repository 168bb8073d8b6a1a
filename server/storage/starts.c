/* starts.c - see starts.h.
 *
 * The file is a sequence of records, followed by zeros. A record, little-endian:
 *
 *   offset size
 *        0    8  number of the start
 *        8    8  its random ID
 *       16    8  directory ID
 *       24    4  crc32c of bytes 0 .. 23
 *       28    4  zeros
 *
 * A record that is invalid or unreadable is skipped. The zeros are written ahead of time, so that a
 * server can be restarted on a full disk SPARE_RECORDS times without forgetting a start. */
#include "server/storage/starts.h"

#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/memory.h"
#include "server/storage/data_files.h"

enum {
    RECORD_BYTES = 32,
    AT_CRC = 24,
    BLOCK_BYTES = 4096,
    BLOCK_RECORDS = BLOCK_BYTES / RECORD_BYTES,
    SPARE_RECORDS = BLOCK_RECORDS / 2
};

static void add(struct starts *starts, struct directory_start start)
{
    if (starts->count % BLOCK_RECORDS == 0)
        starts->items =
            memory_resize(starts->items, (starts->count + BLOCK_RECORDS) * sizeof(start));
    starts->items[starts->count++] = start;
}

/* Returns the offset after the last record that is valid, or that could not be read. */
static u64 read_records(struct starts *starts, struct vfs_file *file, u64 size, u64 directory_id)
{
    u64 end = 0;
    for (u64 offset = 0; offset < size; offset += BLOCK_BYTES) {
        u8 block[BLOCK_BYTES];
        size_t got = 0;
        struct error ignored;
        if (vfs_read_at(file, block, sizeof(block), offset, &got, &ignored) != ERROR_NONE) {
            end = offset + BLOCK_BYTES;
            continue;
        }
        for (size_t at = 0; at + RECORD_BYTES <= got; at += RECORD_BYTES) {
            const u8 *record = block + at;
            if (load_u32(record + AT_CRC) != crc32c(0, record, AT_CRC) ||
                load_u64(record + 16) != directory_id)
                continue;
            add(starts, (struct directory_start){load_u64(record), load_u64(record + 8)});
            end = offset + at + RECORD_BYTES;
        }
    }
    return end;
}

static enum error_code write_synced(struct vfs_file *file, u8 *bytes, size_t size, u64 offset,
                                    struct error *error)
{
    const struct iovec piece = {.iov_base = bytes, .iov_len = size};
    enum error_code code = vfs_write_at(file, &piece, 1, offset, error);
    return code == ERROR_NONE ? vfs_sync(file, error) : code;
}

static enum error_code append(struct vfs_file *file, u64 offset, struct directory_start start,
                              u64 directory_id, struct error *error)
{
    u8 record[RECORD_BYTES] = {0};
    store_u64(record, start.count);
    store_u64(record + 8, start.id);
    store_u64(record + 16, directory_id);
    store_u32(record + AT_CRC, crc32c(0, record, AT_CRC));
    return write_synced(file, record, sizeof(record), offset, error);
}

static enum error_code update(struct starts *starts, struct vfs_file *file,
                              struct directory_start oldest, u64 directory_id, struct error *error)
{
    u64 size = 0;
    enum error_code code = vfs_size(file, &size, error);
    if (code != ERROR_NONE)
        return code;
    u64 end = read_records(starts, file, size, directory_id);
    if (oldest.id != 0) {
        code = append(file, end, oldest, directory_id, error);
        end += RECORD_BYTES;
    }
    if (code != ERROR_NONE || end + (u64)SPARE_RECORDS * RECORD_BYTES <= size)
        return code;
    u8 zeros[BLOCK_BYTES] = {0};
    return write_synced(file, zeros, sizeof(zeros), u64_max(size, end), error);
}

enum error_code starts_open(struct starts *starts, struct vfs *vfs, const struct identity *last,
                            struct report *report, struct error *error)
{
    struct directory_start oldest = {0};
    if (last->start_count >= IDENTITY_STARTS)
        oldest = (struct directory_start){last->start_count - (IDENTITY_STARTS - 1),
                                          last->starts[IDENTITY_STARTS - 1]};
    struct vfs_file *file = NULL;
    enum error_code code = vfs_open(vfs, DATA_STARTS, VFS_READ_WRITE, &file, error);
    if (code == ERROR_MISSING) {
        error_clear(error);
        code = vfs_open(vfs, DATA_STARTS, VFS_CREATE, &file, error);
    }
    if (code == ERROR_NONE)
        code = update(starts, file, oldest, last->directory_id, error);
    vfs_close(file);
    if (oldest.id != 0)
        add(starts, oldest);
    if (code != ERROR_NO_SPACE)
        return code == ERROR_NONE ? code : error_add(error, "save the IDs of earlier starts");
    REPORT(report, REPORT_WARN, "storage",
           "starts: no space to extend this file. If the disk stays full, peers may be unable to "
           "detect that this directory is a stale copy");
    error_clear(error);
    return ERROR_NONE;
}

void starts_deinit(struct starts *starts)
{
    memory_free(starts->items);
    *starts = (struct starts){0};
}
