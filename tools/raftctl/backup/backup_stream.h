/* backup_stream.h - writes a backup to standard output, for `raftctl backup -`.
 *
 * It needs neither a writable directory nor memory for the file, which a container may lack. The
 * last chunk is written only if the checksum and the digest are right, so output that fails cannot
 * be restored.
 * Thread: main. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_BACKUP_STREAM_H
#define MAILRAFT_TOOLS_RAFTCTL_BACKUP_STREAM_H

#include "server/storage/snapshot.h"
#include "tools/raftctl/backup/backup_state.h"

/* Starts as all zero. */
struct backup_stream {
    u64 offset; /* bytes written */
    u32 crc;    /* of those, without the file's own checksum */
    bool past_head;
    struct buffer part; /* the head or block that is not complete yet */
    struct backup_state state;
};

/* Whether this file name means standard output. */
bool backup_is_streamed(const char *file);

/* Errors: ERROR_USAGE if standard output is a terminal. */
WARN_UNUSED enum error_code backup_stream_check(struct error *error);

/* Writes the next bytes of the snapshot `info`. Errors: ERROR_CORRUPT, ERROR_IO. Blocks. */
WARN_UNUSED enum error_code backup_stream_put(struct backup_stream *stream,
                                              const struct snapshot_info *info, const u8 *data,
                                              size_t size, struct error *error);

void backup_stream_deinit(struct backup_stream *stream);

#endif
