/* backup_state.c - mailraft_backup_state: writes a stored state as a backup. See mailraft.h. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/rng.h"
#include "common/signal_guard.h"
#include "server/library/backup_file.h"
#include "server/library/misuse.h"
#include "server/library/opening.h"
#include "server/rules/membership/bootstrap.h"
#include "server/storage/data_files.h"
#include "server/storage/snapshot.h"

enum { SCRATCH_PATH_SIZE = PATH_MAX + 2 * SNAPSHOT_PATH_SIZE };

/* A restore replaces the members, so the configured ones will do. */
static struct snapshot_head head_of(const struct mailraft *server,
                                    const struct machine_position *position)
{
    const struct settings_values *values = &server->settings.values;
    struct snapshot_head head = {.last = {.index = 1, .term = 1}, .time_ns = clock_wall_ns()};
    if (position->id.index != 0) {
        head.last = position->id;
        head.time_ns = position->time_ns;
    }
    u64 cluster = position->cluster != 0 ? position->cluster : rng_entropy() | 1;
    head.configuration = bootstrap_configuration(&values->configuration, server->self->id,
                                                 rng_entropy() | 1, FEATURE_NEWEST, cluster);
    head.configuration.index = head.last.index;
    (void)snprintf(head.cluster_id, sizeof(head.cluster_id), "%s", values->cluster_id);
    return head;
}

static bool next_chunk(void *context, u64 bytes_max, struct buffer *to)
{
    struct machine *machine = context;
    return machine->ops->snapshot_next(machine, bytes_max, to);
}

static void remove_within(const char *scratch, const char *name)
{
    char path[SCRATCH_PATH_SIZE + SNAPSHOT_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/%s", scratch, name);
    (void)remove(path);
}

/* Storage writes a snapshot only into a directory's `snapshots`, hence the scratch directory. */
static enum error_code write_part(struct backup_file *backup, const struct snapshot_head *head,
                                  struct machine *stored, struct error *error)
{
    const struct snapshot_giver giver = {next_chunk, stored};
    char scratch[SCRATCH_PATH_SIZE];
    char name[SNAPSHOT_PATH_SIZE];
    char written[SCRATCH_PATH_SIZE + SNAPSHOT_PATH_SIZE];
    struct snapshot_info info;
    struct vfs *vfs = NULL;
    (void)snprintf(scratch, sizeof(scratch), "%s.d", backup->part);
    const char *scratch_name = scratch + (backup->part_name - backup->part);
    snapshot_path(head->last, name);
    (void)snprintf(written, sizeof(written), "%s/%s", scratch_name, name);
    enum error_code code = vfs_make_directory(backup->directory, scratch_name, error);
    if (code == ERROR_NONE)
        code = vfs_posix_create(scratch, &vfs, error);
    if (code == ERROR_NONE) {
        stored->ops->snapshot_begin(stored);
        code = snapshot_write_all(vfs, head, &giver, &info, error);
        stored->ops->snapshot_end(stored);
    }
    if (code == ERROR_NONE)
        code = vfs_rename(backup->directory, written, backup->part_name, error);
    vfs_posix_destroy(vfs);
    remove_within(scratch, name);
    remove_within(scratch, DATA_SNAPSHOTS "/new.tmp");
    remove_within(scratch, DATA_SNAPSHOTS);
    (void)rmdir(scratch);
    return code;
}

static enum error_code store_date(struct backup_file *backup, struct error *error)
{
    u8 start[BACKUP_DATE_END];
    struct iovec bytes = {start, 0};
    enum error_code code =
        vfs_open(backup->directory, backup->part_name, VFS_READ_WRITE, &backup->file, error);
    if (code == ERROR_NONE)
        code = vfs_read_at(backup->file, start, sizeof(start), 0, &bytes.iov_len, error);
    backup_date_store(start, bytes.iov_len, clock_wall_ns() / NS_PER_MS);
    return code == ERROR_NONE ? vfs_write_at(backup->file, &bytes, 1, 0, error) : code;
}

static void describe(const char *path, const struct machine_position *position, struct buffer *told)
{
    if (position->id.index == 0) {
        buffer_append_format(told, "%s contains the stored state, which has no position.\n", path);
        return;
    }
    buffer_append_format(told,
                         "%s contains the stored state through entry %" PRIu64 " of term %" PRIu64
                         ".\n- Lost: any writes acknowledged after that entry, and the library's "
                         "sessions. A command whose outcome was unknown may be included.\n",
                         path, position->id.index, position->id.term);
    if (position->is_invalid)
        buffer_append_string(told, "- Warning: a repair had begun to replace this state, so it "
                                   "may have diverged.\n");
}

static enum error_code write_stored(struct mailraft *server, struct backup_file *backup,
                                    struct buffer *told, struct error *error)
{
    struct machine *empty = opening_machine(server);
    struct machine *stored = NULL;
    struct machine_position position = {0};
    enum error_code code =
        empty->ops->reopen != NULL
            ? empty->ops->reopen(empty, &stored, &position, error)
            : error_set(error, ERROR_CONFIG,
                        "options.machine has no sync and reopen: use mailraft_backup");
    empty->ops->destroy(empty);
    if (code != ERROR_NONE)
        return code;
    if (stored == NULL)
        return error_set(error, ERROR_MISSING, "the state machine has no stored state");
    const struct snapshot_head head = head_of(server, &position);
    code = write_part(backup, &head, stored, error);
    stored->ops->destroy(stored);
    if (code == ERROR_NONE)
        code = store_date(backup, error);
    if (code == ERROR_NONE)
        code = backup_file_publish(backup, error);
    if (code == ERROR_NONE)
        describe(backup->path, &position, told);
    return code;
}

/* Excludes a running server. The directory may be lost, or may never have existed. */
static enum error_code lock_directory(const char *data, struct vfs **vfs, struct error *error)
{
    if (data == NULL)
        return ERROR_NONE;
    enum error_code code = vfs_posix_create_read_only(data, vfs, error);
    if (code == ERROR_NONE)
        code = vfs_lock(*vfs, DATA_LOCK, error);
    return error_forgive(error, code, ERROR_MISSING);
}

enum mailraft_result mailraft_backup_state(const struct mailraft_options *options, const char *path,
                                           struct mailraft_answer *told,
                                           struct mailraft_error *error)
{
    struct mailraft *server;
    if (MISUSE_NULL(path, error))
        return MAILRAFT_MISUSE;
    enum mailraft_result result = mailraft_create(options, &server, error);
    if (server == NULL)
        return result;
    struct backup_file backup;
    struct vfs *data = NULL;
    struct buffer text;
    struct error failure = {0};
    struct signal_guard guard;
    buffer_init(&text);
    signal_guard_begin(&guard);
    enum error_code code = backup_file_begin(&backup, path, &failure);
    if (code == ERROR_NONE)
        code = lock_directory(server->data, &data, &failure);
    if (code == ERROR_NONE)
        code = write_stored(server, &backup, &text, &failure);
    signal_guard_end(&guard);
    vfs_posix_destroy(data);
    backup_file_end(&backup);
    answer_put(told, text.data, text.size);
    buffer_deinit(&text);
    mailraft_destroy(server);
    return error_give(error, code, &failure);
}
