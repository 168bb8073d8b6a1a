/* backup.c - mailraft_backup: copies a current snapshot to a file. See mailraft.h. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/rng.h"
#include "common/signal_guard.h"
#include "server/library/misuse.h"
#include "server/storage/snapshot.h"

enum { ATTEMPTS_MAX = 10, PART_NAME_SIZE = 48 };

struct backup {
    struct mailraft *server;
    const char *path;
    char part[PATH_MAX];   /* the file's path until it is complete */
    const char *part_name; /* its last component */
    struct vfs *directory;
    struct vfs_file *file;
    struct backup_order snapshot;
};

static enum error_code refuse_existing(const char *path, struct error *error)
{
    return error_set(error, ERROR_EXISTS, "%s already exists; choose another name", path);
}

static enum error_code create_part(struct backup *backup, struct error *error)
{
    const char *slash = strrchr(backup->path, '/');
    size_t size = slash == NULL ? 0 : (size_t)(slash - backup->path) + 1;
    struct stat existing;
    if (backup->path[size] == '\0' || size >= PATH_MAX - PART_NAME_SIZE)
        return error_set(error, ERROR_CONFIG, "\"%.100s\" is not a file name", backup->path);
    if (lstat(backup->path, &existing) == 0)
        return refuse_existing(backup->path, error);
    (void)snprintf(backup->part, PATH_MAX, "%.*s", (int)size, backup->path);
    if (vfs_posix_create(size == 0 ? "." : backup->part, &backup->directory, error) != ERROR_NONE)
        return error->code;
    (void)snprintf(backup->part + size, PART_NAME_SIZE, "mailraft.%016" PRIx64 ".part",
                   rng_entropy());
    backup->part_name = backup->part + size;
    return vfs_open(backup->directory, backup->part_name, VFS_CREATE, &backup->file, error);
}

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
        error_give(error, vfs_truncate(backup->file, 0, &failure), &failure);
    while (result == MAILRAFT_OK && order.offset < order.size) {
        result = server_request(backup->server, COMMAND_BACKUP, command_backup_body(&order), &chunk,
                                error);
        if (result != MAILRAFT_OK || chunk.data_size == 0)
            break; /* a short file fails verification */
        if (order.offset == 0)
            backup_date_store(chunk.data, chunk.data_size, clock_wall_ns() / NS_PER_MS);
        struct iovec bytes = {chunk.data, chunk.data_size};
        result = error_give(error, vfs_write_at(backup->file, &bytes, 1, order.offset, &failure),
                            &failure);
        order.offset += chunk.data_size;
    }
    mailraft_answer_free(&chunk);
    return result;
}

static bool accept_head(void *context, const struct snapshot_head *head)
{
    (void)context, (void)head;
    return true;
}

static bool accept_chunk(void *context, const u8 *data, size_t size)
{
    (void)context, (void)data, (void)size;
    return true;
}

static enum error_code publish(struct backup *backup, struct error *error)
{
    const struct snapshot_taker checksums_only = {accept_head, accept_chunk, NULL};
    struct snapshot_info info;
    if (vfs_sync(backup->file, error) != ERROR_NONE ||
        snapshot_load_file(backup->directory, backup->part_name, &checksums_only, &info, error) !=
            ERROR_NONE)
        return error->code;
    int failed = renameat2(AT_FDCWD, backup->part, AT_FDCWD, backup->path, RENAME_NOREPLACE);
    if (failed != 0 && errno == EINVAL) /* the file system lacks that flag */
        failed = rename(backup->part, backup->path);
    if (failed != 0)
        return errno == EEXIST ? refuse_existing(backup->path, error)
                               : error_set_errno(error, ERROR_IO, errno, "%s", backup->path);
    return vfs_sync_directory(backup->directory, ".", error);
}

static enum mailraft_result write_backup(struct backup *backup, struct mailraft_error *error)
{
    struct error failure = {0};
    if (create_part(backup, &failure) != ERROR_NONE)
        return error_give(error, failure.code, &failure);
    /* The copy is refused if a newer snapshot has replaced this one. */
    enum mailraft_result result = MAILRAFT_REFUSED;
    for (u32 attempt = 0; attempt < ATTEMPTS_MAX && result == MAILRAFT_REFUSED; attempt++) {
        result = take_snapshot(backup, error);
        if (result != MAILRAFT_OK)
            return result;
        result = copy_snapshot(backup, error);
    }
    return result == MAILRAFT_OK ? error_give(error, publish(backup, &failure), &failure) : result;
}

enum mailraft_result mailraft_backup(struct mailraft *server, const char *path,
                                     struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(path, error))
        return MAILRAFT_MISUSE;
    struct backup backup = {.server = server, .path = path};
    struct signal_guard guard;
    struct error ignored;
    signal_guard_begin(&guard);
    enum mailraft_result result = write_backup(&backup, error);
    signal_guard_end(&guard);
    if (result != MAILRAFT_OK && backup.file != NULL)
        (void)!vfs_remove(backup.directory, backup.part_name, &ignored);
    vfs_close(backup.file);
    if (backup.directory != NULL)
        vfs_posix_destroy(backup.directory);
    return result;
}
