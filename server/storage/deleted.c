/* deleted.c - see deleted.h. */
#include "server/storage/deleted.h"

#include "common/memory.h"
#include "server/storage/data_files.h"
#include "server/storage/file_check.h"
#include "server/storage/inside.h"
#include "server/storage/snapshot.h"

/* Makes `stamps` cover `count` segments from `first` on. */
static void move_stamps(struct verified_files *verified, u64 first, size_t count)
{
    if (first == verified->first_stamped && count == verified->stamp_count)
        return;
    u64 *stamps = memory_alloc_zero(count, sizeof(*stamps));
    for (size_t i = 0; i < count; i++) {
        if (first + i - verified->first_stamped < verified->stamp_count)
            stamps[i] = verified->stamps[first + i - verified->first_stamped];
    }
    memory_free(verified->stamps);
    verified->stamps = stamps;
    verified->first_stamped = first;
    verified->stamp_count = count;
}

/* Only this thread takes or closes a spare. */
static struct spare next_spare(struct preparer *preparer)
{
    mutex_lock(&preparer->lock);
    struct spare spare = preparer->count > 0 ? preparer->spares[0] : (struct spare){0};
    mutex_unlock(&preparer->lock);
    return spare;
}

static bool segment_is_replaced(struct vfs_file *file, u64 id)
{
    char path[SEGMENT_PATH_SIZE];
    segment_path(id, path);
    return file != NULL && file->vfs->ops->is_replaced(file, path);
}

/* Ignores segments that have been compacted since the job began. */
static void take_results(struct verified_files *verified, const struct file_job *job)
{
    u64 first = verified->first_stamped;
    if (job->segment_differs || verified->broken_segment == job->segment)
        verified->broken_segment = job->segment_differs ? job->segment : 0;
    verified->overwritten = job->slots_differ || (job->spare_differs && job->spare >= first) ||
                            verified->broken_segment >= first;
    for (u32 i = 0; i < job->closed_count; i++) {
        const struct closed_segment *closed = &job->closed[i];
        if (closed->row.segment < first)
            continue;
        verified->overwritten |= closed->differs;
        verified->stamps[closed->row.segment - first] = closed->differs ? 0 : closed->stamp;
    }
    verified->bad_snapshot = job->snapshot_differs ? job->snapshot : (struct snapshot_info){0};
}

/* Adds those whose stamps have changed to the job. Returns false if one is missing. */
static bool list_closed_segments(const struct storage *storage, struct file_job *job)
{
    const struct log_index *index = &storage->index;
    const struct verified_files *verified = &storage->verified;
    for (size_t i = 0; i < index->count; i++) {
        const struct log_row *row = &index->rows[i];
        bool is_last = i + 1 == index->count;
        if ((!is_last && row[1].segment == row->segment) || row->segment == job->segment)
            continue;
        char path[SEGMENT_PATH_SIZE];
        segment_path(row->segment, path);
        u64 stamp = storage->vfs->ops->stamp(storage->vfs, path);
        if (stamp == 0)
            return false;
        if (stamp != verified->stamps[row->segment - verified->first_stamped] &&
            job->closed_count < CLOSED_PER_CHECK)
            job->closed[job->closed_count++] = (struct closed_segment){
                .row = *row, .end = is_last ? index->last + 1 : row[1].first, .stamp = stamp};
    }
    return true;
}

/* Only this thread changes the index, so it needs no lock. */
bool storage_log_is_deleted(struct storage *storage)
{
    const struct vfs_ops *ops = storage->vfs->ops;
    struct verified_files *verified = &storage->verified;
    if (ops->stamp == NULL)
        return false;
    u64 first = storage->index.count > 0 ? storage->index.rows[0].segment : storage->segment.id;
    move_stamps(verified, first, (size_t)(storage->segment.id - first + 1));
    if (verified->check == NULL)
        verified->check = file_check_create(storage->vfs, storage->directory_id);
    struct file_job *job = verified->check != NULL ? file_check_job(verified->check) : NULL;
    if (job != NULL)
        take_results(verified, job);
    struct spare spare = next_spare(&storage->preparer);
    struct file_job next = {.metadata_version = storage->metadata.version,
                            .peers_version = storage->known_peers.version,
                            .spare = spare.info.id,
                            .segment = storage->file != NULL ? storage->segment.id : 0,
                            .end = storage->flight.count != 0 ? storage->flight.write.offset
                                                              : storage->offset,
                            .snapshot = verified->snapshot};
    bool complete = list_closed_segments(storage, &next);
    if (job != NULL) {
        next.offset = job->segment == next.segment ? job->offset : next.end;
        *job = next;
        file_check_run(verified->check);
    }
    return !complete || verified->overwritten || ops->is_root_replaced(storage->vfs) ||
           ops->is_replaced(storage->metadata.file, DATA_METADATA) ||
           ops->is_replaced(storage->known_peers.file, DATA_PEERS) ||
           segment_is_replaced(storage->file, storage->segment.id) ||
           segment_is_replaced(spare.file, spare.info.id);
}

bool storage_snapshot_is_deleted(struct storage *storage, struct entry_id last, u64 size,
                                 u32 checksum)
{
    const struct snapshot_info *bad = &storage->verified.bad_snapshot;
    char path[SNAPSHOT_PATH_SIZE];
    if (storage->vfs->ops->stamp == NULL)
        return false;
    snapshot_path(last, path);
    storage->verified.snapshot = (struct snapshot_info){last, size, checksum};
    return storage->vfs->ops->stamp(storage->vfs, path) == 0 ||
           (bad->last.index == last.index && bad->checksum == checksum);
}
