/* file_check.c - see file_check.h. */
#include "server/storage/file_check.h"

#include "common/memory.h"
#include "common/sync.h"
#include "server/storage/data_files.h"
#include "server/storage/segment.h"
#include "server/storage/snapshot.h"

enum { BATCHES_PER_CHECK = 256 };

struct file_check {
    struct vfs *vfs;
    u64 directory_id;
    struct vfs_file *file; /* the one that the thread is reading */
    struct file_job job;   /* the thread's while `running` */
    struct thread thread;
    struct mutex lock; /* a leaf; never held while the disk is used */
    struct condition changed;
    bool running;  /* Guarded by lock. */
    bool stopping; /* Guarded by lock. */
};

/* Offsets in a slot; see metadata.c and known_peers.c. */
enum { SLOT_AT_VERSION = 16, METADATA_AT_DIRECTORY = 88, PEERS_AT_DIRECTORY = 24 };

/* Bytes beyond the end of the file read as zeros. */
static bool read_bytes(struct vfs_file *file, u64 offset, u8 *to, size_t size)
{
    struct error ignored = {0};
    size_t got;
    memset(to, 0, size);
    return vfs_read_at(file, to, size, offset, &got, &ignored) == ERROR_NONE;
}

static bool size_differs(struct vfs_file *file, u64 expected)
{
    struct error ignored = {0};
    u64 size;
    return vfs_size(file, &size, &ignored) == ERROR_NONE && size != expected;
}

static bool open_file(struct file_check *check, const char *path)
{
    struct error ignored = {0};
    vfs_close(check->file);
    return vfs_open(check->vfs, path, VFS_READ, &check->file, &ignored) == ERROR_NONE;
}

/* The files `metadata` and `peers` have the same layout of slots. One current slot is enough. */
static bool slots_differ(struct file_check *check, const char *path, u64 version, size_t id_offset)
{
    if (version == 0 || !open_file(check, path))
        return false;
    for (u64 slot = 0; slot < METADATA_SLOTS; slot++) {
        u8 bytes[METADATA_SLOT_SIZE];
        if (!read_bytes(check->file, slot * METADATA_SLOT_PLACE, bytes, sizeof(bytes)) ||
            (load_u64(bytes + SLOT_AT_VERSION) >= version &&
             load_u64(bytes + id_offset) == check->directory_id))
            return false;
    }
    return true;
}

static bool open_segment(struct file_check *check, u64 id)
{
    char path[SEGMENT_PATH_SIZE];
    segment_path(id, path);
    return id != 0 && open_file(check, path);
}

static bool header_differs(const struct file_check *check, u64 id)
{
    u8 header[BATCH_HEADER_SIZE];
    struct segment_info info;
    const char *why;
    return read_bytes(check->file, 0, header, sizeof(header)) &&
           (segment_header_decode(header, &info, &why) != ERROR_NONE || info.id != id ||
            info.directory_id != check->directory_id || size_differs(check->file, info.size));
}

/* An older copy lacks the batches since it was taken, although the server keeps writing after them.
 * So this resumes where the last check ended, and then skips to the newest batch. */
static bool lacks_recent_batch(struct file_check *check)
{
    struct file_job *job = &check->job;
    const struct segment_info info = {.id = job->segment, .directory_id = check->directory_id};
    u8 header[BATCH_HEADER_SIZE];
    struct batch batch;
    u64 at = job->offset;
    if (job->end == SEGMENT_HEADER_SIZE)
        return false;
    for (u32 count = 1;; count++) {
        bool is_trailer = at >= job->end || count == BATCHES_PER_CHECK;
        if (!read_bytes(check->file, is_trailer ? job->end - sizeof(header) : at, header,
                        sizeof(header)))
            return false;
        if (!batch_decode(&info, header, &batch))
            return true;
        if (is_trailer)
            break;
        at += batch_total_size(batch.size);
    }
    job->offset = job->end - batch_total_size(batch.size);
    return false;
}

/* Whether the batches of a row end before entry `end`. */
static bool row_is_short(const struct file_check *check, struct log_row row, u64 end)
{
    const struct segment_info info = {.id = row.segment, .directory_id = check->directory_id};
    u8 header[BATCH_HEADER_SIZE];
    while (row.first < end && read_bytes(check->file, row.offset, header, sizeof(header))) {
        struct batch batch;
        if (!batch_decode(&info, header, &batch))
            return true;
        row.first = batch.first + batch.count;
        row.offset += batch_total_size(batch.size);
    }
    return false;
}

static bool snapshot_differs(struct file_check *check)
{
    const struct snapshot_info *info = &check->job.snapshot;
    char path[SNAPSHOT_PATH_SIZE];
    u8 end[sizeof(info->checksum)];
    snapshot_path(info->last, path);
    if (info->size == 0 || !open_file(check, path))
        return false;
    return size_differs(check->file, info->size) ||
           (read_bytes(check->file, info->size - sizeof(end), end, sizeof(end)) &&
            load_u32(end) != info->checksum);
}

static void run_job(struct file_check *check)
{
    struct file_job *job = &check->job;
    job->slots_differ =
        slots_differ(check, DATA_METADATA, job->metadata_version, METADATA_AT_DIRECTORY) ||
        slots_differ(check, DATA_PEERS, job->peers_version, PEERS_AT_DIRECTORY);
    job->spare_differs = open_segment(check, job->spare) && header_differs(check, job->spare);
    job->segment_differs = open_segment(check, job->segment) &&
                           (header_differs(check, job->segment) || lacks_recent_batch(check));
    for (u32 i = 0; i < job->closed_count; i++) {
        struct closed_segment *closed = &job->closed[i];
        u64 id = closed->row.segment;
        closed->differs =
            open_segment(check, id) &&
            (header_differs(check, id) || row_is_short(check, closed->row, closed->end));
    }
    job->snapshot_differs = snapshot_differs(check);
    vfs_close(check->file);
    check->file = NULL;
}

static void check_main(void *argument)
{
    struct file_check *check = argument;
    mutex_lock(&check->lock);
    while (!check->stopping) {
        if (!check->running) {
            condition_wait(&check->changed, &check->lock);
            continue;
        }
        mutex_unlock(&check->lock);
        run_job(check);
        mutex_lock(&check->lock);
        check->running = false;
    }
    mutex_unlock(&check->lock);
}

struct file_check *file_check_create(struct vfs *vfs, u64 directory_id)
{
    struct error ignored = {0};
    struct file_check *check = memory_alloc_zero(1, sizeof(*check));
    check->vfs = vfs;
    check->directory_id = directory_id;
    mutex_init(&check->lock);
    condition_init(&check->changed);
    if (thread_start(&check->thread, "file-check", check_main, check, &ignored) == ERROR_NONE)
        return check;
    file_check_destroy(check);
    return NULL;
}

void file_check_destroy(struct file_check *check)
{
    if (check == NULL)
        return;
    mutex_lock(&check->lock);
    check->stopping = true;
    condition_broadcast(&check->changed);
    mutex_unlock(&check->lock);
    thread_join(&check->thread);
    condition_deinit(&check->changed);
    mutex_deinit(&check->lock);
    memory_free(check);
}

struct file_job *file_check_job(struct file_check *check)
{
    mutex_lock(&check->lock);
    bool running = check->running;
    mutex_unlock(&check->lock);
    return running ? NULL : &check->job;
}

void file_check_run(struct file_check *check)
{
    mutex_lock(&check->lock);
    check->running = true;
    condition_broadcast(&check->changed);
    mutex_unlock(&check->lock);
}
