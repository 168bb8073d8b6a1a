/* backup.c - mailraft_backup: copies a current snapshot to a file. See mailraft.h. */
#include <stdlib.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/signal_guard.h"
#include "server/library/backup_file.h"
#include "server/library/misuse.h"

enum { ATTEMPTS_MAX = 10 };

struct backup {
    struct mailraft *server;
    struct backup_file to;
    struct backup_order snapshot;
};

/* A snapshot that was already in progress may be too old, hence the loop. */
static enum mailraft_result take_snapshot(struct backup *backup, struct mailraft_error *error)
{
    struct mailraft *server = backup->server;
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    enum mailraft_result result =
        server_request(server, COMMAND_READ, request_body(NULL, 0), &reply, error); /* a barrier */
    u64 applied = result == MAILRAFT_OK ? strtoull(reply.data, NULL, 10) : 0;
    while (result == MAILRAFT_OK) {
        result = mailraft_snapshot(server, error);
        if (result == MAILRAFT_OK)
            result = server_request(server, COMMAND_STATUS, (struct span){0}, &reply, error);
        const struct server_status *status = reply.data;
        if (result == MAILRAFT_OK && status->raft_snapshot_index >= applied) {
            backup->snapshot = (struct backup_order){
                .last = {.index = status->raft_snapshot_index, .term = status->raft_snapshot_term},
                .size = status->raft_snapshot_bytes,
                .checksum = (u32)status->raft_snapshot_checksum,
                .bytes_max = MIB};
            break;
        }
    }
    mailraft_answer_free(&reply);
    return result;
}

static enum mailraft_result copy_snapshot(struct backup *backup, struct mailraft_error *error)
{
    struct backup_order order = backup->snapshot;
    struct mailraft_answer chunk = MAILRAFT_ANSWER;
    struct error failure = {0};
    enum mailraft_result result =
        error_give(error, vfs_truncate(backup->to.file, 0, &failure), &failure);
    while (result == MAILRAFT_OK && order.offset < order.size) {
        result = server_request(backup->server, COMMAND_BACKUP, command_backup_body(&order), &chunk,
                                error);
        if (result != MAILRAFT_OK || chunk.data_size == 0)
            break; /* a short file fails verification */
        if (order.offset == 0)
            backup_date_store(chunk.data, chunk.data_size, clock_wall_ns() / NS_PER_MS);
        struct iovec bytes = {chunk.data, chunk.data_size};
        result = error_give(error, vfs_write_at(backup->to.file, &bytes, 1, order.offset, &failure),
                            &failure);
        order.offset += chunk.data_size;
    }
    mailraft_answer_free(&chunk);
    return result;
}

static enum mailraft_result write_backup(struct backup *backup, const char *path,
                                         struct mailraft_error *error)
{
    struct error failure = {0};
    struct backup_file *to = &backup->to;
    if (backup_file_begin(to, path, &failure) != ERROR_NONE ||
        vfs_open(to->directory, to->part_name, VFS_CREATE, &to->file, &failure) != ERROR_NONE)
        return error_give(error, failure.code, &failure);
    /* The copy is refused if a newer snapshot has replaced this one. */
    enum mailraft_result result = MAILRAFT_REFUSED;
    for (u32 attempt = 0; attempt < ATTEMPTS_MAX && result == MAILRAFT_REFUSED; attempt++) {
        result = take_snapshot(backup, error);
        if (result != MAILRAFT_OK)
            return result;
        result = copy_snapshot(backup, error);
    }
    return result == MAILRAFT_OK ? error_give(error, backup_file_publish(to, &failure), &failure)
                                 : result;
}

enum mailraft_result mailraft_backup(struct mailraft *server, const char *path,
                                     struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(path, error))
        return MAILRAFT_MISUSE;
    struct backup backup = {.server = server};
    struct signal_guard guard;
    signal_guard_begin(&guard);
    enum mailraft_result result = write_backup(&backup, path, error);
    signal_guard_end(&guard);
    backup_file_end(&backup.to);
    return result;
}
