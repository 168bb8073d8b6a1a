/* archiver.c - see archiver.h. */
#include "tools/raftctl/backup/archiver.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/memory.h"
#include "common/notify_socket.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/backup/archive.h"
#include "tools/raftctl/backup/archive_bases.h"
#include "tools/raftctl/backup/archive_feed.h"
#include "tools/raftctl/backup/archive_holds.h"
#include "tools/raftctl/backup/archive_space.h"
#include "tools/raftctl/permanent.h"

#define POLL_NS    (100 * NS_PER_MS)
#define RETRY_NS   (250 * NS_PER_MS)
#define REPEAT_NS  (10 * NS_PER_S) /* before the same error is printed again */
#define MEMBERS_NS (5 * NS_PER_S)
#define METRICS_NS NS_PER_S
#define RECLAIM_NS NS_PER_S
#define READY_NS   (10 * NS_PER_S) /* the longest wait for the first base backup */

static const char lock_name[] = "archive.lock";

struct archiver {
    struct backup_job *job;
    u32 named; /* targets from the command line or the configuration */
    struct vfs *vfs;
    struct archive_writer writer;
    struct archive_feed feed;
    struct archive_holds holds;
    struct archive_bases bases;
    struct buffer records;
    u64 next;            /* the first entry that is not archived; 0: not chosen yet */
    u64 base_needed;     /* a new base must reach this entry, as after a gap; 0: one does */
    u64 current_wall_ns; /* writes acknowledged before this time are archived */
    u64 doubted;         /* the last entry for which preserve_if_in_doubt has decided */
    bool started;        /* a server has accepted the archiver */
    server_id failed;    /* whose feed failed last */
    bool is_log_full;    /* the last append lacked space */
    u64 reclaim_due_ns;
    u64 members_due_ns;
    u64 metrics_due_ns;
    struct error printed; /* the last transient error, */
    u64 printed_ns;       /* and when it was printed */
};

/* ---- the directory ---- */

static enum error_code lock_directory(struct vfs *vfs, struct error *error)
{
    struct vfs_file *file = NULL;
    enum error_code code = vfs_open(vfs, lock_name, VFS_CREATE, &file, error);
    vfs_close(file);
    code = error_forgive(error, code, ERROR_EXISTS);
    if (code == ERROR_NONE)
        code = vfs_lock(vfs, lock_name, error);
    if (code == ERROR_LOCKED)
        return error_set(error, code, "another raftctl is archiving into %s", vfs->root);
    return code;
}

static enum error_code open_directory(struct archiver *archiver, struct error *error)
{
    const char *directory = archiver->job->file;
    struct archive archive = {0};
    enum error_code code = vfs_posix_create(directory, &archiver->vfs, error);
    if (code == ERROR_NONE)
        code = lock_directory(archiver->vfs, error);
    /* Only under the lock: in another container, a running archiver's process ID looks unused. */
    if (code == ERROR_NONE)
        code = series_prepare(archiver->job, error);
    if (code == ERROR_NONE)
        code = archive_list(archiver->vfs, &archive, error);
    if (code == ERROR_NONE)
        code = archive_resume(archiver->vfs, &archive, &archiver->writer, &archiver->next, error);
    archive_deinit(&archive);
    return code;
}

/* A new file begins after each base, so that rotation can remove whole files. */
static enum error_code note_base(struct archiver *archiver, struct error *error)
{
    struct archive archive = {0};
    enum error_code code = archive_list(archiver->vfs, &archive, error);
    if (code == ERROR_NONE && archive.base_count > 0 &&
        archive.bases[archive.base_count - 1].last.index >= archiver->base_needed)
        archiver->base_needed = 0;
    /* No reason to exit: each restart would take a base, and rotate an older one out. */
    if (code == ERROR_NONE && archiver->job->keep != 0 &&
        archive_trim(archiver->vfs, &archive, error) != ERROR_NONE) {
        error_print("raftctl", error);
        error_clear(error);
    }
    archive_deinit(&archive);
    return code == ERROR_NONE ? archive_writer_close(&archiver->writer, error) : code;
}

/* A rollback restarts the servers. */
static bool may_be_rolled_back(struct archiver *archiver, const struct archive *archive)
{
    char path[PATH_MAX];
    struct backup_date date;
    (void)snprintf(path, sizeof(path), "%s/%s", archiver->vfs->root,
                   archive->bases[archive->base_count - 1].path);
    return !backup_date_read(path, &date) || !date.is_stored ||
           !archive_feed_has_run_since(&archiver->feed, date.date_ms);
}

/* Once the archive's last entry is compacted, a rollback can look like a gap. The archive then has
 * the only copy of the undone writes, so rotation must not delete it. */
static enum error_code preserve_if_in_doubt(struct archiver *archiver, struct error *error)
{
    u64 last = archiver->writer.end.last.index;
    if (!archiver->feed.unverified || archiver->job->keep == 0 || archiver->doubted == last)
        return ERROR_NONE;
    struct archive archive = {0};
    char name[ARCHIVE_NAME_SIZE];
    (void)snprintf(name, sizeof(name), "through-%" PRIu64, last);
    enum error_code code = archive_list(archiver->vfs, &archive, error);
    if (code == ERROR_NONE && archive.base_count > 0 && may_be_rolled_back(archiver, &archive)) {
        code = archive_writer_close(&archiver->writer, error);
        if (code == ERROR_NONE)
            code = archive_preserve(archiver->vfs, &archive, name, error);
        if (code == ERROR_NONE)
            (void)fprintf(stderr,
                          "raftctl: warning: %s has restarted and compacted entry %" PRIu64
                          ", so a rollback cannot be ruled out; the earlier history is kept in "
                          "%s/%s: delete that directory if the cluster was not rolled back\n",
                          archiver->feed.server.address, last, archiver->vfs->root, name);
        else
            (void)error_add(error, "cannot keep the history from before a possible rollback; "
                                   "follow the cluster in a new directory");
    }
    archive_deinit(&archive);
    if (code == ERROR_NONE)
        archiver->doubted = last;
    return code;
}

/* ---- choosing a server ---- */

/* A server other than `except` that had the next entry at the last ask_all, or NULL. */
static const struct target *find_holder(const struct archiver *archiver, server_id except)
{
    const struct raftctl *raftctl = archiver->job->raftctl;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!target_is_valid(target) || target->answered_id == except ||
            server_incarnation(target) != archiver->writer.incarnation)
            continue;
        struct log_range entries = server_final_entries(target);
        if (entries.first <= archiver->next && archiver->next <= entries.last)
            return target;
    }
    return NULL;
}

/* Prefers the leader. Another server helps out if there is none, or if the leader just failed. */
static enum error_code open_feed(struct archiver *archiver, struct error *error)
{
    const struct target *server = ask_for_leader(archiver->job->raftctl);
    if (server == NULL || server->answered_id == archiver->failed) {
        const struct target *holder = find_holder(archiver, archiver->failed);
        server = holder != NULL ? holder : server;
    }
    archiver->failed = SERVER_NONE;
    if (server == NULL)
        return no_leader_error(archiver->job->raftctl, error);
    return archive_feed_open(&archiver->feed, archiver->job->raftctl, server, error);
}

/* ---- copying ---- */

/* The feed's server has compacted the next entry. */
static enum error_code bridge_or_skip(struct archiver *archiver, struct error *error)
{
    struct archive_feed *feed = &archiver->feed;
    struct archive_writer *writer = &archiver->writer;
    ask_all(archiver->job->raftctl);
    const struct target *holder = find_holder(archiver, feed->server.answered_id);
    if (holder != NULL)
        return archive_feed_open(feed, archiver->job->raftctl, holder, error);
    if (archive_feed_refresh(feed, writer->incarnation, &writer->end, error) != ERROR_NONE ||
        archive_writer_close(writer, error) != ERROR_NONE)
        return error->code;
    u64 first = u64_max(server_final_entries(&feed->server).first, archiver->next + 1);
    if (writer->end.last.index != 0)
        (void)fprintf(stderr,
                      "raftctl: gap in %s: entries %" PRIu64 "..%" PRIu64 " were compacted before "
                      "they were archived; recovery is possible again from the next base backup\n",
                      archiver->vfs->root, archiver->next, first - 1);
    archiver->next = first;
    archiver->base_needed = first - 1;
    return ERROR_NONE;
}

static enum error_code append_records(struct archiver *archiver, struct error *error)
{
    const struct backup_job *job = archiver->job;
    const struct buffer *records = &archiver->records;
    u64 state_bytes = info_number(&archiver->feed.server, "raft_state_bytes");
    enum error_code code = archive_space_check(job, state_bytes, records->size, error);
    if (code == ERROR_NONE)
        code = archive_writer_append(&archiver->writer, records->data, records->size, error);
    archiver->is_log_full = code == ERROR_NO_SPACE && archive_space_is_managed(job);
    if (!archiver->is_log_full)
        return code;
    /* Bases continue, since only they make old files dispensable. */
    archiver->started = true;
    (void)!archive_bases_start(&archiver->bases, job, archiver->writer.incarnation, error);
    return error->code;
}

/* Copies one chunk. Sets `*idle` if the server had no more. */
static enum error_code copy_entries(struct archiver *archiver, bool *idle, struct error *error)
{
    struct archive_feed *feed = &archiver->feed;
    struct archive_writer *writer = &archiver->writer;
    struct buffer *records = &archiver->records;
    u64 wall_ns = clock_wall_ns();
    if ((feed->connection == NULL && open_feed(archiver, error) != ERROR_NONE) ||
        archive_feed_refresh(feed, writer->incarnation, &writer->end, error) != ERROR_NONE ||
        preserve_if_in_doubt(archiver, error) != ERROR_NONE)
        return error->code;
    struct log_range entries = server_final_entries(&feed->server);
    writer->incarnation = server_incarnation(&feed->server);
    /* Entries before the first base cannot be recovered, but they carry its term's date. */
    if (archiver->next == 0)
        archiver->next = entries.first;
    if (archiver->next <= entries.last) {
        if (archive_feed_read(feed, archiver->next, &writer->end, records, error) != ERROR_NONE)
            return error->code;
        if (records->size == 0)
            return bridge_or_skip(archiver, error);
        /* If these entries continue another history, replay must not start before them. */
        if (feed->unverified && archiver->next == writer->end.last.index + 1)
            archiver->base_needed = archiver->next;
        feed->unverified = false;
        if (append_records(archiver, error) != ERROR_NONE)
            return error->code;
        archiver->next = writer->end.last.index + 1;
    }
    archiver->started = true;
    *idle = archiver->next > entries.last;
    bool leads = strcmp(feed->server.state, "leader") == 0;
    if (*idle && leads && archiver->base_needed == 0)
        archiver->current_wall_ns = wall_ns;
    enum error_code code =
        archive_bases_start(&archiver->bases, archiver->job, writer->incarnation, error);
    if (*idle && !leads)
        archive_feed_close(feed);
    return code;
}

/* ---- the loop ---- */

/* Returns a permanent error, and prints a transient one unless it just did. */
static enum error_code tolerate(struct archiver *archiver, struct error *error)
{
    u64 now_ns = clock_monotonic_ns();
    if (!archiver->started || error->code == ERROR_MISMATCH)
        return error->code;
    if (strcmp(error->text, archiver->printed.text) == 0 &&
        now_ns < archiver->printed_ns + REPEAT_NS) {
        error_clear(error);
        return ERROR_NONE;
    }
    archiver->printed = *error;
    archiver->printed_ns = now_ns;
    return tolerate_if_transient(archiver->job->raftctl, error);
}

static void write_metrics(struct archiver *archiver)
{
    struct backup_metrics metrics = archiver->bases.metrics;
    struct error error = {0};
    u64 now_ns = clock_monotonic_ns();
    if (metrics.backup_wall_ns == 0 || now_ns < archiver->metrics_due_ns)
        return;
    archiver->metrics_due_ns = now_ns + METRICS_NS;
    metrics.archive_wall_ns = u64_max(archiver->current_wall_ns, metrics.backup_wall_ns);
    if (backup_metrics_write(archiver->job, &metrics, &error) != ERROR_NONE) {
        error_print("raftctl", &error);
        archiver->metrics_due_ns = now_ns + REPEAT_NS;
    }
}

static void reclaim_space(struct archiver *archiver)
{
    struct archive_bases *bases = &archiver->bases;
    struct error error = {0};
    bool freed = false;
    if (bases->running || !archive_space_is_managed(archiver->job) ||
        clock_monotonic_ns() < archiver->reclaim_due_ns)
        return;
    bool base_lacked_space = bases->error.code == ERROR_NO_SPACE;
    if (!base_lacked_space && !archiver->is_log_full)
        return;
    bool failed = archive_space_reclaim(archiver->job, &archiver->writer, &archiver->next, &freed,
                                        &error) != ERROR_NONE;
    if (failed)
        error_print("raftctl", &error);
    if (freed && base_lacked_space) {
        bases->due_ns = 0;
        error_clear(&bases->error);
    }
    archiver->is_log_full = false;
    archiver->reclaim_due_ns = clock_monotonic_ns() + (failed ? REPEAT_NS : RECLAIM_NS);
}

static enum error_code maintain(struct archiver *archiver, struct error *error)
{
    bool saved;
    if (archive_bases_collect(&archiver->bases, &saved, error) != ERROR_NONE ||
        (saved && note_base(archiver, error) != ERROR_NONE &&
         tolerate(archiver, error) != ERROR_NONE))
        return error->code;
    reclaim_space(archiver);
    if (archiver->base_needed != 0 && !archiver->bases.running)
        archive_bases_hurry(&archiver->bases);
    if (clock_monotonic_ns() >= archiver->members_due_ns) {
        ask_follow_members(archiver->job->raftctl, archiver->named);
        archiver->members_due_ns = clock_monotonic_ns() + MEMBERS_NS;
    }
    if (archiver->started)
        archive_holds_renew(&archiver->holds, archiver->job->raftctl, archiver->next);
    write_metrics(archiver);
    return ERROR_NONE;
}

static void pause_for(u64 ns)
{
    const struct timespec pause = {.tv_nsec = (long)ns};
    (void)nanosleep(&pause, NULL);
}

static enum error_code follow(struct archiver *archiver, struct error *error)
{
    u64 ready_due_ns = clock_monotonic_ns() + READY_NS;
    bool is_ready = false;
    while (maintain(archiver, error) == ERROR_NONE) {
        /* A refused base backup fails the service's start, but a large one must not block it. */
        if (!is_ready && archiver->started &&
            (archiver->bases.metrics.backup_wall_ns != 0 || clock_monotonic_ns() >= ready_due_ns)) {
            notify_ready();
            is_ready = true;
        }
        bool idle = false;
        if (copy_entries(archiver, &idle, error) != ERROR_NONE) {
            archiver->failed = archiver->feed.server.answered_id;
            archive_feed_close(&archiver->feed);
            if (tolerate(archiver, error) != ERROR_NONE)
                break;
            pause_for(RETRY_NS);
        } else if (idle) {
            pause_for(POLL_NS);
        }
    }
    return error->code;
}

enum error_code archiver_run(struct backup_job *job, struct error *error)
{
    struct archiver *archiver = memory_alloc_zero(1, sizeof(*archiver));
    archiver->job = job;
    archiver->named = job->raftctl->target_count;
    buffer_init(&archiver->records);
    if (open_directory(archiver, error) == ERROR_NONE)
        (void)follow(archiver, error);
    archive_bases_deinit(&archiver->bases);
    archive_holds_deinit(&archiver->holds);
    archive_feed_close(&archiver->feed);
    vfs_close(archiver->writer.handle);
    buffer_deinit(&archiver->records);
    if (archiver->vfs != NULL)
        vfs_posix_destroy(archiver->vfs);
    memory_free(archiver);
    return error_add(error, "backup --follow");
}
