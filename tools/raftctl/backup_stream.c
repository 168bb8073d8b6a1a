/* backup_stream.c - see backup_stream.h. */
#include "tools/raftctl/backup_stream.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/crc32c.h"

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

enum error_code backup_stream_put(struct backup_stream *stream, const struct snapshot_info *info,
                                  const u8 *data, size_t size, struct error *error)
{
    ASSERT(size <= info->size - stream->offset);
    if (!is_intact(stream, info, data, size))
        return error_set(error, ERROR_CORRUPT,
                         "the server's snapshot is corrupt, possibly on its disk: discard the "
                         "output, and back up from another server");
    if (fwrite(data, 1, size, stdout) != size || fflush(stdout) != 0)
        return error_set_errno(error, ERROR_IO, errno, "write to standard output");
    stream->offset += size;
    return ERROR_NONE;
}
