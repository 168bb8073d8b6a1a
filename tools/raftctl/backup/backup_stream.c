/* backup_stream.c - see backup_stream.h. */
#include "tools/raftctl/backup/backup_stream.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/crc32c.h"
#include "server/storage/snapshot_scan.h"

bool backup_is_streamed(const char *file)
{
    return strcmp(file, "-") == 0;
}

enum error_code backup_stream_check(struct error *error)
{
    if (!isatty(STDOUT_FILENO))
        return ERROR_NONE;
    return error_set(error, ERROR_USAGE,
                     "standard output is a terminal: redirect it to a file, and run kubectl exec "
                     "or docker exec without -t");
}

/* The file ends with the checksum of all bytes before it. */
static bool is_intact(struct backup_stream *stream, const struct snapshot_info *info,
                      const u8 *data, size_t size)
{
    u8 checksum[sizeof(info->checksum)];
    if (info->size < sizeof(checksum))
        return false;
    u64 end = info->size - sizeof(checksum);
    size_t before = stream->offset < end ? u64_min(size, end - stream->offset) : 0;
    stream->crc = crc32c(stream->crc, data, before);
    if (before == size)
        return true;
    store_u32(checksum, info->checksum);
    return stream->crc == info->checksum &&
           memcmp(data + before, checksum + (stream->offset + before - end), size - before) == 0;
}

/* The size of the head, block or end in stream->part, as far as it is known yet. Sizes are capped,
 * because the checksum is verified only at the end. */
static u64 part_size(const struct backup_stream *stream)
{
    enum { AT_CONFIGURATION_SIZE = 112, AT_SESSIONS_SIZE = 120 };
    const u8 *data = stream->part.data;
    u64 fixed = stream->past_head ? SNAPSHOT_BLOCK_HEAD_SIZE : SNAPSHOT_HEAD_SIZE;
    if (stream->part.size < fixed)
        return fixed;
    if (!stream->past_head)
        return fixed + u64_min(load_u32(data + AT_CONFIGURATION_SIZE), SNAPSHOT_CONFIGURATION_MAX) +
               u64_min(load_u32(data + AT_SESSIONS_SIZE), SNAPSHOT_SESSIONS_MAX);
    return load_u32(data) == 0 ? SNAPSHOT_END_SIZE
                               : fixed + u64_min(load_u32(data), SNAPSHOT_BLOCK_SIZE);
}

static void check_blocks(struct backup_stream *stream, const u8 *data, size_t size)
{
    struct buffer *part = &stream->part;
    for (size_t at = 0; at < size;) {
        size_t count = (size_t)u64_min(size - at, part_size(stream) - part->size);
        buffer_append(part, data + at, count);
        at += count;
        if (part->size < part_size(stream))
            continue;
        if (stream->past_head && load_u32(part->data) != 0)
            backup_state_add(&stream->state, part->data + SNAPSHOT_BLOCK_HEAD_SIZE,
                             part->size - SNAPSHOT_BLOCK_HEAD_SIZE);
        stream->past_head = true;
        buffer_clear(part);
    }
}

void backup_stream_deinit(struct backup_stream *stream)
{
    buffer_deinit(&stream->part);
    backup_state_deinit(&stream->state);
}

enum error_code backup_stream_put(struct backup_stream *stream, const struct snapshot_info *info,
                                  const u8 *data, size_t size, struct error *error)
{
    ASSERT(size <= info->size - stream->offset);
    if (!is_intact(stream, info, data, size))
        return error_set(error, ERROR_CORRUPT,
                         "the server's snapshot is corrupt, possibly on its disk: discard the "
                         "output, and back up from another server");
    check_blocks(stream, data, size);
    if (stream->offset + size == info->size &&
        backup_state_end(&stream->state, error) != ERROR_NONE)
        return error_add(error, "discard the output");
    if (fwrite(data, 1, size, stdout) != size || fflush(stdout) != 0)
        return error_set_errno(error, ERROR_IO, errno, "write to standard output");
    stream->offset += size;
    return ERROR_NONE;
}
