/* backup.c - see backup.h. */
#include "tools/raftctl/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/progress_bar.h"
#include "server/storage/snapshot.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/backup/backup_stream.h"
#include "tools/raftctl/permanent.h"
#include "tools/raftctl/subcommand.h"

enum {
    PIECE_BYTES = 512 * 1024, /* asked for at once */
    AGAIN_MS = 50,            /* before something is asked once more */
    RESTARTS_MAX = 10,        /* of a backup whose snapshot was replaced meanwhile */
    PATH_SIZE = 4096
};

/* How long an election, a lagging server, or the disk behind a piece is waited for. */
#define PATIENCE_NS (15 * NS_PER_S)

static void rest(void)
{
    struct timespec pause = {.tv_nsec = (long)(AGAIN_MS * NS_PER_MS)};
    (void)nanosleep(&pause, NULL);
}

static u64 patience_ns(const struct raftctl *raftctl)
{
    return u64_max(raftctl->timeout_ns, PATIENCE_NS);
}

/* ---- through which entry everything is acknowledged ---- */

/* A read that the leader answers itself, or not at all; when it has, everything acknowledged before
 * is applied there. */
static enum error_code read_at_leader(const struct raftctl *raftctl, const struct target *leader,
                                      struct error *error)
{
    static const char *const redirect[] = {"RAFT.REDIRECT", "on"};
    static const char *const barrier[] = {"RAFT.BARRIER"};
    struct caller *connection;
    struct answer *reply;
    enum error_code code = ask_connect(leader, raftctl->timeout_ns, &connection, error);
    if (code != ERROR_NONE)
        return code;
    code = ask_on(connection, leader, 2, redirect, &reply, error);
    if (code == ERROR_NONE) {
        answer_free(reply);
        code = ask_on(connection, leader, 1, barrier, &reply, error);
    }
    if (code == ERROR_NONE)
        answer_free(reply);
    caller_end(connection);
    return code;
}

/* The index through which the leader has applied, after everything acknowledged by now was. */
static enum error_code find_acknowledged(struct raftctl *raftctl, u64 *index, struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + patience_ns(raftctl);
    for (;;) {
        const struct target *leader = ask_for_leader(raftctl);
        enum error_code code = ERROR_UNAVAILABLE;
        if (leader == NULL)
            (void)no_leader_error(raftctl, error);
        else
            code = read_at_leader(raftctl, leader, error);
        if (code == ERROR_NONE) {
            ask_all(raftctl);
            if (target_is_valid(leader)) {
                *index = info_number(leader, "raft_last_applied");
                return ERROR_NONE;
            }
            (void)error_set(error, ERROR_UNAVAILABLE, "%s: %s", leader->address, leader->trouble);
        }
        if (clock_monotonic_ns() >= deadline_ns || refused_by_majority(raftctl) != NULL)
            return error_add(error, "no leader confirmed the commit index");
        rest();
    }
}

/* ---- taking a snapshot ---- */

static enum error_code take_snapshot(const struct raftctl *raftctl, const struct target *server,
                                     u64 *index, struct error *error)
{
    static const char *const words[] = {"RAFT.SNAPSHOT"};
    struct answer *reply;
    enum error_code code = ask_patiently(server, patience_ns(raftctl), 1, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    *index = (u64)reply->integer;
    if (reply->kind != VALUE_INTEGER)
        code =
            error_set(error, ERROR_UNAVAILABLE, "%s returned a non-integer reply", server->address);
    answer_free(reply);
    return code;
}

/* Takes snapshots until one reaches entry `least`: the first may have been begun before, or the
 * server lags. It may lag for as long as it goes on. */
static enum error_code take_late_snapshot(const struct raftctl *raftctl,
                                          const struct target *server, u64 least,
                                          struct error *error)
{
    u64 reached = 0;
    u64 deadline_ns = 0;
    for (;;) {
        u64 index = 0;
        enum error_code code = take_snapshot(raftctl, server, &index, error);
        if (code != ERROR_NONE || index >= least)
            return code;
        u64 now_ns = clock_monotonic_ns();
        if (index > reached || deadline_ns == 0)
            deadline_ns = now_ns + patience_ns(raftctl);
        reached = u64_max(reached, index);
        if (now_ns >= deadline_ns)
            return error_set(error, ERROR_UNAVAILABLE,
                             "%s lags behind: its snapshot reaches entry %" PRIu64
                             ", and entry %" PRIu64 " is acknowledged",
                             server->address, reached, least);
        rest();
    }
}

static enum error_code snapshot_run(struct raftctl *raftctl, struct error *error)
{
    const struct target *server;
    u64 index = 0;
    enum error_code code = ask_for_server(raftctl, &server, error);
    if (code == ERROR_NONE)
        code = take_snapshot(raftctl, server, &index, error);
    if (code != ERROR_NONE)
        return code;
    printf("server %u has a snapshot of entry %" PRIu64 "\n", server->answered_id, index);
    return ERROR_NONE;
}

/* ---- fetching it ---- */

struct backup {
    const struct backup_job *job;
    const struct backup_series *series; /* NULL: this one stands alone */
    bool is_there;                      /* the series has it already */
    struct progress_bar progress;
    const struct target *server;
    struct caller *connection;
    struct snapshot_info info;
    u64 least;             /* the entry that it must reach */
    struct vfs *vfs;       /* of the directory that the file goes to */
    struct vfs_file *file; /* `part` */
    char part[PATH_SIZE];  /* its path until it is complete */
    const char *part_name; /* the end of it: the name in the directory */
    char cluster_id[CLUSTER_ID_SIZE];
    struct backup_stream stream; /* used if there is no `file` */
    struct backup_state state;   /* of `file` */
    u64 incarnation;
};

static u64 text_number(const char *text, const char *key)
{
    const char *at = strstr(text, key);
    return at != NULL ? strtoull(at + strlen(key), NULL, 10) : 0;
}

/* Which is the server's newest snapshot. */
static enum error_code name_snapshot(struct backup *backup, struct error *error)
{
    static const char *const words[] = {"RAFT.STATUS"};
    struct answer *reply;
    enum error_code code = ask_on(backup->connection, backup->server, 1, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    const char *text = reply->kind == VALUE_BYTES ? reply->text : "";
    struct snapshot_info *info = &backup->info;
    info->last.index = text_number(text, "\nraft_snapshot_index:");
    info->last.term = text_number(text, "\nraft_snapshot_term:");
    info->size = text_number(text, "\nraft_snapshot_bytes:");
    info->checksum = (u32)text_number(text, "\nraft_snapshot_checksum:");
    answer_free(reply);
    if (info->last.index < backup->least || info->size == 0)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s: its newest snapshot is of entry %" PRIu64 ", and %" PRIu64
                         " was taken before",
                         backup->server->address, info->last.index, backup->least);
    return ERROR_NONE;
}

/* Asks for the piece at `offset`, and writes it. `*got`: its bytes. */
static enum error_code fetch_piece(struct backup *backup, u64 offset, u64 *got, struct error *error)
{
    char text[6][24];
    const char *words[7] = {"RAFT.BACKUP"};
    const struct snapshot_info *info = &backup->info;
    const u64 numbers[6] = {info->last.index, info->last.term, info->size,
                            info->checksum,   offset,          PIECE_BYTES};
    for (u32 i = 0; i < ARRAY_LENGTH(numbers); i++) {
        (void)snprintf(text[i], sizeof(text[i]), "%" PRIu64, numbers[i]);
        words[i + 1] = text[i];
    }
    struct answer *reply;
    enum error_code code = ask_on(backup->connection, backup->server, 7, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    *got = reply->kind == VALUE_BYTES ? reply->size : 0;
    u8 *data = (u8 *)(uintptr_t)reply->text;
    if (offset == 0)
        backup_date_store(data, *got, clock_wall_ns() / NS_PER_MS);
    if (*got == 0 || *got > info->size - offset) {
        code = error_set(error, ERROR_UNAVAILABLE,
                         "%s: the snapshot's file ends at %" PRIu64 " and not at %" PRIu64,
                         backup->server->address, offset + *got, info->size);
    } else if (backup->file == NULL) {
        code = backup_stream_put(&backup->stream, info, data, *got, error);
    } else {
        struct iovec piece = {.iov_base = data, .iov_len = reply->size};
        code = vfs_write_at(backup->file, &piece, 1, offset, error);
    }
    answer_free(reply);
    return code;
}

static bool is_newest_of_series(const struct backup *backup)
{
    const struct snapshot_info *info = &backup->info;
    return backup->series != NULL && backup->series->newest.last.index == info->last.index &&
           backup->series->newest.size == info->size &&
           backup->series->newest.checksum == info->checksum;
}

static enum error_code fetch_once(struct backup *backup, struct error *error)
{
    enum error_code code = name_snapshot(backup, error);
    backup->is_there = code == ERROR_NONE && is_newest_of_series(backup);
    if (backup->is_there)
        return code;
    progress_bar_begin(&backup->progress, "backup", 0, backup->info.size);
    if (code == ERROR_NONE && backup->file != NULL)
        code = vfs_truncate(backup->file, 0, error);
    for (u64 offset = 0; offset < backup->info.size && code == ERROR_NONE;) {
        u64 got = 0;
        code = fetch_piece(backup, offset, &got, error);
        offset += got;
        progress_bar_note(&backup->progress, offset);
    }
    progress_bar_end(&backup->progress);
    return code;
}

/* Fetches the file; if the server replaces the snapshot meanwhile, the new one from its beginning.
 */
static enum error_code fetch(struct backup *backup, struct error *error)
{
    enum error_code code =
        ask_connect(backup->server, patience_ns(backup->job->raftctl), &backup->connection, error);
    for (int i = 0; code == ERROR_NONE; i++) {
        code = fetch_once(backup, error);
        if (code == ERROR_NONE)
            break;
        bool replaced = code == ERROR_UNAVAILABLE && strncmp(error->text, "NOSNAPSHOT", 10) == 0;
        if (!replaced)
            break;
        if (backup->stream.offset > 0)
            return error_set(error, ERROR_UNAVAILABLE,
                             "%s replaced its snapshot during the transfer: discard the output "
                             "and repeat the command",
                             backup->server->address);
        if (i == RESTARTS_MAX)
            return error_set(error, ERROR_UNAVAILABLE,
                             "%s takes snapshots faster than one can be fetched",
                             backup->server->address);
        code = ERROR_NONE;
    }
    return code;
}

/* ---- the file ---- */

static bool note_head(void *context, const struct snapshot_head *head)
{
    struct backup *backup = context;
    memcpy(backup->cluster_id, head->cluster_id, sizeof(backup->cluster_id));
    backup->incarnation = head->configuration.incarnation;
    return true;
}

static bool check_block(void *context, const u8 *data, size_t size)
{
    struct backup *backup = context;
    backup_state_add(&backup->state, data, size);
    return true;
}

/* Reads what was written back, all of it. */
static enum error_code verify(struct backup *backup, struct error *error)
{
    const struct snapshot_taker taker = {note_head, check_block, backup};
    const struct snapshot_info *wanted = &backup->info;
    struct snapshot_info info;
    enum error_code code = snapshot_load_file(backup->vfs, backup->part_name, &taker, &info, error);
    if (code == ERROR_NONE &&
        (info.last.index != wanted->last.index || info.last.term != wanted->last.term ||
         info.size != wanted->size || info.checksum != wanted->checksum))
        code = error_set(error, ERROR_CORRUPT, "it is not the snapshot that was announced");
    if (code == ERROR_CORRUPT)
        return error_add(
            error,
            "the snapshot from %s is corrupt, possibly on its disk: back up from another server",
            backup->server->address);
    if (code == ERROR_NONE && backup_state_end(&backup->state, error) != ERROR_NONE)
        return error_add(error, "%s", backup->server->address);
    u64 required = backup->series != NULL ? backup->series->incarnation : 0;
    if (code == ERROR_NONE && required != 0 && backup->incarnation != required)
        return error_set(error, ERROR_UNAVAILABLE, "%s belongs to a restored or different cluster",
                         backup->server->address);
    return code;
}

/* --force is meant for an older backup: to rename a file over a device, or over a link such as
 * /dev/stdout, would take that away from the whole machine. */
static enum error_code refuse_existing(const struct backup_job *job, struct error *error)
{
    struct stat there;
    if (lstat(job->file, &there) == 0 && !S_ISREG(there.st_mode))
        return error_set(error, ERROR_EXISTS,
                         "%s already exists and is not a regular file: choose another name",
                         job->file);
    if (job->force)
        return ERROR_NONE;
    return error_set(error, ERROR_EXISTS, "%s already exists; --force replaces it", job->file);
}

enum error_code backup_check_free(const struct backup_job *job, struct error *error)
{
    struct stat there;
    return lstat(job->file, &there) == 0 ? refuse_existing(job, error) : ERROR_NONE;
}

enum error_code backup_rename(const struct backup_job *job, const char *part, struct error *error)
{
    unsigned flags = job->force ? 0 : RENAME_NOREPLACE;
    int failed = renameat2(AT_FDCWD, part, AT_FDCWD, job->file, flags);
    /* There are file systems that cannot do that; that nothing is there was found out before. */
    if (failed != 0 && errno == EINVAL && flags != 0)
        failed = renameat2(AT_FDCWD, part, AT_FDCWD, job->file, 0);
    if (failed != 0 && errno == EEXIST)
        return refuse_existing(job, error);
    if (failed != 0)
        return error_set_errno(error, ERROR_IO, errno, "%s", job->file);
    return ERROR_NONE;
}

/* Gives the file its name, and never another's without being told to. */
static enum error_code publish(struct backup *backup, struct error *error)
{
    enum error_code code = backup_rename(backup->job, backup->part, error);
    return code == ERROR_NONE ? vfs_sync_directory(backup->vfs, ".", error) : code;
}

/* The directory that the file goes to, and a new file in it beside the name. */
static enum error_code open_part(struct backup *backup, struct error *error)
{
    const struct backup_job *job = backup->job;
    char directory[PATH_SIZE];
    size_t size = strlen(job->file);
    if (size == 0 || size >= PATH_SIZE - 32 || job->file[size - 1] == '/')
        return error_set(error, ERROR_USAGE, "\"%.100s\" is not a valid file name", job->file);
    const char *slash = strrchr(job->file, '/');
    size_t before = slash == NULL ? 0 : (size_t)(slash - job->file) + 1;
    (void)snprintf(directory, sizeof(directory), "%.*s", (int)before, job->file);
    (void)snprintf(backup->part, sizeof(backup->part), "%s.%ld.part", job->file, (long)getpid());
    backup->part_name = backup->part + before;
    enum error_code code = vfs_posix_create(before == 0 ? "." : directory, &backup->vfs, error);
    if (code == ERROR_NONE)
        code = backup_check_free(job, error);
    if (code != ERROR_NONE)
        return code;
    return vfs_open(backup->vfs, backup->part_name, VFS_CREATE, &backup->file, error);
}

static enum error_code make_backup(struct backup *backup, struct backup_job *job,
                                   struct error *error)
{
    u64 acknowledged = 0;
    enum error_code code =
        backup_is_streamed(job->file) ? backup_stream_check(error) : open_part(backup, error);
    if (code == ERROR_NONE)
        code = find_acknowledged(job->raftctl, &acknowledged, error);
    if (code == ERROR_NONE)
        code = ask_for_server(job->raftctl, &backup->server, error);
    if (code == ERROR_NONE)
        code = take_late_snapshot(job->raftctl, backup->server, acknowledged, error);
    backup->least = acknowledged;
    if (code == ERROR_NONE)
        code = fetch(backup, error);
    if (code != ERROR_NONE || backup->is_there)
        return code;
    if (backup->file == NULL) {
        char name[WORD_SIZE];
        (void)snprintf(backup->cluster_id, CLUSTER_ID_SIZE, "%.*s", CLUSTER_ID_SIZE - 1,
                       info_value(backup->server, "raft_cluster_id", name));
        return ERROR_NONE;
    }
    code = vfs_sync(backup->file, error);
    if (code == ERROR_NONE)
        code = verify(backup, error);
    if (code == ERROR_NONE && backup->series != NULL)
        backup->series->name(job, backup->cluster_id, &backup->info);
    return code == ERROR_NONE ? publish(backup, error) : code;
}

/* A snapshot of a newer level fails verification just as a corrupt one does. */
static enum error_code explain_failure(const struct backup *backup, struct error *error)
{
    u64 level = backup->server != NULL ? info_number(backup->server, "raft_feature_level") : 0;
    if (level <= FEATURE_NEWEST || (error->code != ERROR_CORRUPT && error->code != ERROR_MISMATCH))
        return error->code;
    return error_set(error, ERROR_MISMATCH,
                     "the cluster uses feature level %" PRIu64
                     ", but this raftctl supports only %d: %supgrade raftctl",
                     level, FEATURE_NEWEST, backup->file == NULL ? "discard the output, and " : "");
}

enum error_code backup_make(struct backup_job *job, const struct backup_series *series,
                            struct backup_metrics *metrics, struct error *error)
{
    u64 began_wall_ns = clock_wall_ns();
    struct backup backup = {.job = job, .series = series};
    enum error_code code = make_backup(&backup, job, error);
    if (code != ERROR_NONE)
        code = explain_failure(&backup, error);
    ASSERT(code != ERROR_NONE || backup.server != NULL);
    if (code == ERROR_NONE && backup.is_there)
        printf("nothing was written since entry %" PRIu64 ", which the newest backup has\n",
               backup.info.last.index);
    else if (code == ERROR_NONE)
        (void)fprintf(backup.file != NULL ? stdout : stderr,
                      "%s: the state of cluster %s through entry %" PRIu64 ", %" PRIu64
                      " bytes, from server %u\n",
                      backup.file != NULL ? job->file : "standard output", backup.cluster_id,
                      backup.info.last.index, backup.info.size, backup.server->answered_id);
    if (code == ERROR_NONE) {
        char name[WORD_SIZE];
        (void)snprintf(metrics->cluster_id, CLUSTER_ID_SIZE, "%.*s", CLUSTER_ID_SIZE - 1,
                       info_value(backup.server, "raft_cluster_id", name));
        metrics->backup_wall_ns = began_wall_ns;
    }
    vfs_close(backup.file);
    if ((code != ERROR_NONE || backup.is_there) && backup.file != NULL) {
        struct error ignored;
        (void)!vfs_remove(backup.vfs, backup.part_name, &ignored);
    }
    backup_state_deinit(&backup.state);
    backup_stream_deinit(&backup.stream);
    caller_end(backup.connection);
    if (backup.vfs != NULL)
        vfs_posix_destroy(backup.vfs);
    return code == ERROR_NONE ? code : error_add(error, "backup");
}

const struct subcommand snapshot_command = {
    .name = "snapshot",
    .summary = "take a snapshot on one server",
    .run = snapshot_run,
    .argp = {
        .parser = parse_server_argument,
        .args_doc = "[SERVER]",
        .doc =
            "Take a snapshot in a server's data directory, allowing log compaction.\v"
            "SERVER is an ID or HOST:PORT (default: the leader). Returns when the snapshot is "
            "durable.\n\n"
            "Exit status: 0 success; 69 no such server, or the snapshot failed; 64 usage error; 78 "
            "invalid configuration.",
        .children = connection_options}};
