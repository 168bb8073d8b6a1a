/* storage.c - the door: appending, removing. Opening is in open.c, reading in read.c.
 *
 * The server thread alone places batches, even those that the writer thread writes, so where the
 * log ends is its own affair. What readers need, the index and whether the storage has failed, is
 * under the lock. A batch enters the index after its sync, so a reader never sees what is not
 * durable. The lock is never held while the disk is used, so storage_room and storage_read never
 * wait for a sync. */
#include <inttypes.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/storage/inside.h"

/* How often the job that makes segments is told of progress: each so many bytes, or each such part
 * of a segment, where that is less. */
#define TELL_BYTES (256 * KIB)
#define TELL_PARTS 16

/* What storage_room holds back: a new leader's no-op must find a place on a full disk too. With
 * the headers it stays below the 64 KiB by which a segment exceeds a command or a message. */
#define RESERVE_BYTES (56 * KIB)

/* ---- failing for good ---- */

enum error_code storage_failed(struct storage *storage, struct error *error)
{
    if (!atomic_load_explicit(&storage->has_failed, memory_order_acquire))
        return ERROR_NONE;
    mutex_lock(&storage->lock);
    *error = storage->failure;
    mutex_unlock(&storage->lock);
    return error->code;
}

/* From now on every call fails with this error. Whatever its code: what the disk holds is unknown,
 * and trying again could turn a failure into a lie. */
static enum error_code fail_for_good(struct storage *storage, struct error *error)
{
    if (error->code == ERROR_NO_SPACE)
        error->code = ERROR_IO; /* no space where space was reserved is a failing disk */
    error_add(error, "the disk failed, and this server must stop");
    mutex_lock(&storage->lock);
    storage->failure = *error;
    mutex_unlock(&storage->lock);
    atomic_store_explicit(&storage->has_failed, true, memory_order_release);
    return error->code;
}

void storage_release_flight(struct batch_in_flight *flight)
{
    for (u32 i = 0; i < flight->span_count; i++)
        span_release(&flight->spans[i]);
    memory_free(flight->spans);
    *flight = (struct batch_in_flight){0};
}

/* ---- waiting for the disk ---- */

static u64 begin_wait(struct storage *storage)
{
    u64 now_ns = clock_monotonic_ns();
    liveness_begin_wait(storage->liveness, now_ns);
    return now_ns;
}

static u64 end_wait(struct storage *storage)
{
    liveness_end_wait(storage->liveness);
    return clock_monotonic_ns();
}

static void note_duration(struct storage *storage, struct histogram *histogram, const char *what,
                          u64 began_ns, u64 now_ns)
{
    u64 took_ns = now_ns - began_ns;
    histogram_add(histogram, took_ns);
    recent_max_add(&storage->timing.recent, now_ns, took_ns);
    slow_sync_note(&storage->timing.slow, storage->report, what, now_ns, took_ns);
}

/* The wait for the disk that began then is over; `what` it was for. Returns the time. */
static u64 note_wait(struct storage *storage, struct histogram *histogram, const char *what,
                     u64 began_ns)
{
    u64 now_ns = end_wait(storage);
    storage->timing.waited_ns += now_ns - began_ns;
    note_duration(storage, histogram, what, began_ns, now_ns);
    return now_ns;
}

static void note_batch_time(struct batch_times *times, u64 took_ns)
{
    times->each_ns[times->count++ % RECENT_BATCHES] = took_ns;
    u64 sum_ns = 0;
    times->min_ns = UINT64_MAX;
    for (u32 i = 0; i < RECENT_BATCHES; i++) {
        sum_ns += times->each_ns[i];
        times->min_ns = u64_min(times->min_ns, times->each_ns[i]);
    }
    times->mean_ns = sum_ns / RECENT_BATCHES;
}

/* A write of the log is over. It copies, mostly, and is the thread's own work; but a system that
 * has much to bring to the disk makes it wait. */
static void note_write(struct storage *storage, u64 began_ns, u64 now_ns)
{
    histogram_add(&storage->timing.writes, now_ns - began_ns);
    slow_sync_note(&storage->timing.slow, storage->report, "a write of the log", now_ns,
                   now_ns - began_ns);
}

const struct storage_timing *storage_timing(const struct storage *storage)
{
    return &storage->timing;
}

void storage_reset_timing(struct storage *storage)
{
    storage->timing = (struct storage_timing){.waited_ns = storage->timing.waited_ns,
                                              .batches = storage->timing.batches,
                                              .slow = storage->timing.slow};
}

void storage_set_liveness(struct storage *storage, struct liveness *liveness)
{
    storage->liveness = liveness;
}

void storage_set_slow_sync(struct storage *storage, u64 limit_ns)
{
    storage->timing.slow.limit_ns = limit_ns;
}

/* ---- the batch in flight ---- */

/* A batch is on disk: readers may see it, and compaction must keep its segment. */
static void publish_batch(struct storage *storage, u64 first, u32 count, u64 offset)
{
    storage->newest_segment = storage->segment.id;
    /* Any later save of the metadata carries this, and so cannot lower the marker's mark. */
    storage->metadata.current.end_mark = (struct end_mark){.sequence = storage->sequence};
    struct error error;
    if (end_marker_note_batch(&storage->marker, storage->sequence, &error) != ERROR_NONE)
        REPORT_LIMITED(storage->report, &storage->marker_lines, REPORT_WARN, "storage",
                       "the end of the log is recorded only once per segment: %s", error.text);
    if (count == 0)
        return;
    mutex_lock(&storage->lock);
    log_index_add(&storage->index, first, count, storage->segment.id, offset);
    mutex_unlock(&storage->lock);
}

static void land_flight(struct storage *storage)
{
    struct batch_in_flight *flight = &storage->flight;
    struct log_write *write = &flight->write;
    note_write(storage, write->began_ns, write->written_ns);
    note_duration(storage, &storage->timing.syncs, "a sync of the log", write->written_ns,
                  write->synced_ns);
    note_batch_time(&storage->timing.batches, write->synced_ns - write->began_ns);
    if (write->error.code == ERROR_NONE)
        publish_batch(storage, flight->first, flight->count, write->offset);
    else
        (void)fail_for_good(storage, &write->error);
    storage_release_flight(flight);
}

/* Every function that writes begins here. Also reports an earlier failure. */
static enum error_code await_flight(struct storage *storage, struct error *error)
{
    if (storage->flight.count != 0) {
        u64 began_ns = begin_wait(storage);
        (void)log_writer_finish(&storage->writer, true);
        storage->timing.waited_ns += end_wait(storage) - began_ns;
        land_flight(storage);
    }
    return storage_failed(storage, error);
}

enum error_code storage_finish_append(struct storage *storage, bool wait, bool *synced,
                                      struct error *error)
{
    if (storage->flight.count != 0 && log_writer_finish(&storage->writer, false))
        land_flight(storage);
    enum error_code code = wait ? await_flight(storage, error) : storage_failed(storage, error);
    *synced = code == ERROR_NONE && storage->flight.count == 0;
    return code;
}

/* ---- metadata ---- */

static void note_marker_failure(void *context, struct error *error)
{
    (void)fail_for_good(context, error);
}

void storage_enable_marker(struct storage *storage, u64 delay_ns)
{
    end_marker_enable(&storage->marker, &storage->metadata, delay_ns, note_marker_failure, storage);
}

static enum error_code save_metadata(struct storage *storage, const struct metadata *changed,
                                     struct error *error)
{
    u64 began_ns = begin_wait(storage);
    end_marker_hold(&storage->marker);
    enum error_code code = storage_failed(storage, error); /* the marker may just have failed */
    if (code != ERROR_NONE) {
        end_marker_release(&storage->marker, NULL);
        (void)end_wait(storage);
        return code;
    }
    code = metadata_save(&storage->metadata, changed, error);
    end_marker_release(&storage->marker, code == ERROR_NONE ? &storage->metadata : NULL);
    (void)note_wait(storage, &storage->timing.metadata, "a sync of the metadata", began_ns);
    return code == ERROR_NONE ? code : fail_for_good(storage, error);
}

static enum error_code save_end_mark(struct storage *storage, struct end_mark mark,
                                     struct error *error)
{
    storage->metadata.current.end_mark = mark;
    u64 began_ns = begin_wait(storage);
    end_marker_hold(&storage->marker);
    enum error_code code = metadata_save_end_mark(&storage->metadata, error);
    end_marker_release(&storage->marker, code == ERROR_NONE ? &storage->metadata : NULL);
    (void)note_wait(storage, &storage->timing.syncs, "a sync of the metadata", began_ns);
    return code == ERROR_NONE ? code : fail_for_good(storage, error);
}

enum error_code storage_save_end(struct storage *storage, struct error *error)
{
    struct error earlier = {0};
    if (await_flight(storage, &earlier) != ERROR_NONE)
        return ERROR_NONE;
    const struct end_mark end = {
        .sequence = storage->sequence, .is_final = true, .last = storage->last};
    return save_end_mark(storage, end, error);
}

enum error_code storage_save_metadata(struct storage *storage, u64 current_term,
                                      server_id voted_for, struct error *error)
{
    enum error_code code = await_flight(storage, error);
    if (code != ERROR_NONE)
        return code;
    ASSERT(current_term >= storage->metadata.current.current_term);
    struct metadata changed = storage->metadata.current;
    changed.current_term = current_term;
    changed.voted_for = voted_for;
    return save_metadata(storage, &changed, error);
}

enum error_code storage_save_acked_through(struct storage *storage, struct entry_id promised,
                                           struct error *error)
{
    enum error_code code = await_flight(storage, error);
    if (code != ERROR_NONE)
        return code;
    struct metadata changed = storage->metadata.current;
    changed.acked_through = promised;
    return save_metadata(storage, &changed, error);
}

enum error_code storage_save_own(struct storage *storage, const struct identity *own,
                                 u64 current_term, server_id voted_for, struct error *error)
{
    enum error_code code = await_flight(storage, error);
    if (code != ERROR_NONE)
        return code;
    struct metadata changed = storage->metadata.current;
    changed.non_voter = own->non_voter;
    changed.blank = own->blank;
    changed.incarnation = own->incarnation;
    changed.readmitted = own->readmitted;
    changed.voter_id = own->voter_id;
    changed.removed = own->removed;
    changed.joined_through = own->joined_through;
    changed.origin = own->origin;
    changed.current_term = current_term;
    changed.voted_for = voted_for;
    code = save_metadata(storage, &changed, error);
    if (code == ERROR_NONE && (own->origin.discard || own->origin.superseded)) {
        struct error closed;
        (void)error_set(&closed, ERROR_MISMATCH, "the data directory has left its cluster");
        (void)fail_for_good(storage, &closed);
    }
    return code;
}

enum error_code storage_save_known_peers(struct storage *storage, const struct known_peer *met,
                                         u32 count, struct error *error)
{
    enum error_code code = await_flight(storage, error);
    if (code != ERROR_NONE)
        return code;
    u64 began_ns = begin_wait(storage);
    code = known_peers_save(&storage->known_peers, storage->directory_id, met, count, error);
    (void)note_wait(storage, &storage->timing.metadata, "a sync of the metadata", began_ns);
    return code == ERROR_NONE ? code : fail_for_good(storage, error);
}

/* ---- appending ---- */

/* The records of an append that are not yet part of a batch. */
struct supply {
    const struct span *spans;
    u32 span_count;
    u32 span; /* where the next record is */
    u32 at;   /* offset in it */
};

static bool supply_empty(const struct supply *supply)
{
    return supply->span == supply->span_count;
}

/* The bytes of one batch's records. */
struct portion {
    struct supply from; /* where they begin */
    u64 size;
    u32 count;
    u32 pieces; /* spans that they are in */
    struct entry_id last;
};

/* Takes as many records as a batch with room for `capacity` bytes of them can hold. */
static void supply_take(struct supply *supply, u64 capacity, struct portion *portion)
{
    *portion = (struct portion){.from = *supply};
    while (!supply_empty(supply)) {
        const struct span *span = &supply->spans[supply->span];
        bool taken = false;
        while (supply->at < span->size) {
            struct entry entry;
            u32 size = record_peek(span->data + supply->at, &entry);
            ASSERT(size >= RECORD_HEADER_SIZE && size <= span->size - supply->at);
            if (portion->size + size > capacity)
                break;
            portion->size += size;
            portion->count++;
            portion->last = entry.id;
            supply->at += size;
            taken = true;
        }
        portion->pieces += taken;
        if (supply->at < span->size)
            return;
        supply->span++;
        supply->at = 0;
    }
}

/* How many new segments it takes to hold the supply. Errors: ERROR_NO_SPACE when a record fits in
 * no segment. */
static enum error_code count_segments(struct storage *storage, struct supply supply, size_t *needed,
                                      struct error *error)
{
    struct portion portion;
    *needed = 0;
    supply_take(&supply, batch_capacity(storage->segment.size - storage->offset), &portion);
    while (!supply_empty(&supply)) {
        u64 size = preparer_spare_size(&storage->preparer, *needed);
        supply_take(&supply, batch_capacity(size - SEGMENT_HEADER_SIZE), &portion);
        if (portion.count == 0)
            return error_set(error, ERROR_NO_SPACE,
                             "a record is too large for a segment of %" PRIu64 " bytes", size);
        ++*needed;
    }
    return ERROR_NONE;
}

static void use_next_segment(struct storage *storage)
{
    struct spare spare = preparer_take(&storage->preparer);
    ASSERT(spare.info.id == storage->segment.id + 1);
    vfs_close(storage->file);
    storage->file = spare.file;
    storage->segment = spare.info;
    storage->offset = SEGMENT_HEADER_SIZE;
    storage->written_end = spare.reserved ? SEGMENT_HEADER_SIZE : spare.info.size;
    storage->told_offset = 0;
}

/* Tells the job from time to time how far this segment is filled. */
static void tell_progress(struct storage *storage)
{
    u64 step = u64_min(TELL_BYTES, storage->segment.size / TELL_PARTS);
    if (storage->offset - storage->told_offset < step && storage->told_offset != 0)
        return;
    storage->told_offset = storage->offset;
    preparer_keep_step(&storage->preparer, storage->offset);
}

/* Lists the pieces of a batch, with room for header, padding and trailer left around them, and
 * fills in what the header says of the records. */
static void gather(struct storage *storage, const struct portion *portion, struct batch *batch)
{
    u32 needed = portion->pieces + 4; /* and one for the zeros behind it */
    if (needed > storage->piece_capacity) {
        storage->pieces = memory_resize(storage->pieces, needed * 2 * sizeof(storage->pieces[0]));
        storage->piece_capacity = needed * 2;
    }
    struct blank_count blank;
    blank_count_init(&blank, storage->offset + BATCH_HEADER_SIZE);
    u64 left = portion->size;
    struct supply from = portion->from;
    for (u32 i = 1; i <= portion->pieces; i++) {
        const struct span *span = &from.spans[from.span];
        while (from.at == span->size) { /* an empty span, or one that ended with the last batch */
            span = &from.spans[++from.span];
            from.at = 0;
        }
        u32 size = (u32)u64_min(left, span->size - from.at);
        const u8 *data = span->data + from.at;
        storage->pieces[i] = (struct iovec){.iov_base = (u8 *)(uintptr_t)data, .iov_len = size};
        batch->records_crc = records_crc32c(batch->records_crc, data, size);
        blank_count_add(&blank, data, size);
        left -= size;
        from.span++;
        from.at = 0;
    }
    ASSERT(left == 0);
    static const u8 zeros[8];
    size_t padding = (size_t)(batch_total_size(portion->size) - BATCH_OVERHEAD - portion->size);
    storage->pieces[portion->pieces + 1] =
        (struct iovec){.iov_base = (u8 *)(uintptr_t)zeros, .iov_len = padding};
    blank_count_add(&blank, zeros, padding);
    batch->blank_sectors = blank.blank;
}

/* Lists the bytes of the next batch in storage->pieces. Returns how many pieces they are. */
static int lay_out_batch(struct storage *storage, const struct portion *portion,
                         enum batch_mark mark, u64 first, u64 commit_hint)
{
    struct batch batch = {.sequence = storage->sequence + 1,
                          .first = first,
                          .last_term = portion->last.term,
                          .commit_hint = commit_hint,
                          .size = (u32)portion->size,
                          .count = portion->count};
    gather(storage, portion, &batch);
    if (portion->count == 0)
        batch.records_crc = mark;
    batch_encode(&storage->segment, &batch, storage->header);
    int pieces = (int)portion->pieces + 3;
    storage->pieces[0] = (struct iovec){.iov_base = storage->header, .iov_len = BATCH_HEADER_SIZE};
    storage->pieces[pieces - 1] = storage->pieces[0];
    u64 offset = storage->offset;
    u64 total = batch_total_size(portion->size);
    ASSERT(total <= storage->segment.size - offset);
    static u8 zeros[STRETCH_BYTES];
    size_t behind =
        segment_stretch(&storage->segment, total, offset + total, &storage->written_end);
    storage->pieces[pieces++] = (struct iovec){.iov_base = zeros, .iov_len = behind};
    return pieces;
}

static void advance_past(struct storage *storage, const struct portion *portion)
{
    storage->offset += batch_total_size(portion->size);
    storage->sequence++;
    storage->last = portion->last;
    tell_progress(storage);
}

static enum error_code sync_timed(struct storage *storage, u64 write_began_ns, struct error *error)
{
    u64 began_ns = begin_wait(storage);
    enum error_code code = vfs_sync(storage->file, error);
    u64 now_ns = note_wait(storage, &storage->timing.syncs, "a sync of the log", began_ns);
    note_batch_time(&storage->timing.batches, now_ns - write_began_ns);
    return code;
}

/* Writes and syncs one batch into space that is there. Any failure is final. */
static enum error_code write_batch(struct storage *storage, const struct portion *portion,
                                   enum batch_mark mark, u64 first, u64 commit_hint,
                                   struct error *error)
{
    int pieces = lay_out_batch(storage, portion, mark, first, commit_hint);
    u64 offset = storage->offset;
    u64 began_ns = begin_wait(storage);
    enum error_code code = vfs_write_at(storage->file, storage->pieces, pieces, offset, error);
    note_write(storage, began_ns, end_wait(storage));
    if (code == ERROR_NONE)
        code = sync_timed(storage, began_ns, error);
    if (code != ERROR_NONE)
        return fail_for_good(storage, error);
    advance_past(storage, portion);
    publish_batch(storage, first, portion->count, offset);
    if (offset != SEGMENT_HEADER_SIZE)
        return ERROR_NONE;
    return save_end_mark(storage, (struct end_mark){.sequence = storage->sequence}, error);
}

static enum error_code ensure_segments(struct storage *storage, size_t needed, struct error *error)
{
    if (needed == 0)
        return ERROR_NONE;
    u64 began_ns = begin_wait(storage);
    bool waited;
    enum error_code code = preparer_ensure(&storage->preparer, needed, &waited, error);
    if (waited)
        (void)note_wait(storage, &storage->timing.segments, "creating a log segment", began_ns);
    else
        (void)end_wait(storage);
    if (code == ERROR_SYSTEM)
        code = error->code = ERROR_NO_SPACE; /* no segment now, perhaps later: the same to all */
    if (code != ERROR_NONE && code != ERROR_NO_SPACE)
        return fail_for_good(storage, error);
    return code;
}

enum error_code storage_append(struct storage *storage, const struct span *spans, u32 span_count,
                               u64 first, u32 count, struct entry_id last, u64 commit_hint,
                               struct error *error)
{
    enum error_code code = await_flight(storage, error);
    if (code != ERROR_NONE || count == 0)
        return code;
    ASSERT(first > 0 && first <= storage->index.last + 1); /* only this thread changes it */
    struct supply supply = {.spans = spans, .span_count = span_count};
    size_t needed;
    code = count_segments(storage, supply, &needed, error);
    if (code == ERROR_NONE)
        code = ensure_segments(storage, needed, error);
    if (code == ERROR_NO_SPACE)
        return error_add(error, "append entry %" PRIu64, first);
    if (code != ERROR_NONE)
        return code;
    u64 next = first;
    while (!supply_empty(&supply)) {
        struct portion portion;
        supply_take(&supply, batch_capacity(storage->segment.size - storage->offset), &portion);
        if (portion.count == 0) {
            use_next_segment(storage);
            continue;
        }
        code = write_batch(storage, &portion, BATCH_END, next, commit_hint, error);
        if (code != ERROR_NONE)
            return code;
        next += portion.count;
    }
    ASSERT(next == first + count && last.index + 1 == next);
    return ERROR_NONE;
}

/* Whether all the records fit into one batch, in this many bytes of a segment. */
static bool take_whole(struct supply supply, u64 free_bytes, struct portion *portion)
{
    supply_take(&supply, batch_capacity(free_bytes), portion);
    return supply_empty(&supply);
}

/* The records are not split between segments, since that would take two syncs. What storage_room
 * has admitted fits into one. */
bool storage_begin_append(struct storage *storage, const struct span *spans, u32 span_count,
                          u64 first, u64 commit_hint, struct mail_slot *slot)
{
    struct batch_in_flight *flight = &storage->flight;
    ASSERT(flight->count == 0 && first > 0 && first <= storage->index.last + 1);
    if (atomic_load_explicit(&storage->has_failed, memory_order_acquire) ||
        !log_writer_start(&storage->writer, slot))
        return false;
    struct supply supply = {.spans = spans, .span_count = span_count};
    struct portion portion;
    if (!take_whole(supply, storage->segment.size - storage->offset, &portion)) {
        if (preparer_largest(&storage->preparer) == 0 ||
            !take_whole(supply, preparer_spare_size(&storage->preparer, 0) - SEGMENT_HEADER_SIZE,
                        &portion))
            return false;
        use_next_segment(storage);
    }
    ASSERT(portion.count > 0);
    int pieces = lay_out_batch(storage, &portion, BATCH_END, first, commit_hint);
    *flight = (struct batch_in_flight){.count = portion.count,
                                       .first = first,
                                       .spans = memory_alloc(span_count * sizeof(spans[0])),
                                       .span_count = span_count,
                                       .write = {.file = storage->file,
                                                 .pieces = storage->pieces,
                                                 .piece_count = pieces,
                                                 .offset = storage->offset,
                                                 .liveness = storage->liveness}};
    for (u32 i = 0; i < span_count; i++)
        flight->spans[i] = span_of(spans[i].block, spans[i].data, spans[i].size);
    advance_past(storage, &portion);
    if (flight->write.offset == SEGMENT_HEADER_SIZE) {
        storage->metadata.current.end_mark = (struct end_mark){.sequence = storage->sequence};
        flight->write.metadata = &storage->metadata;
        flight->write.marker = &storage->marker;
    }
    log_writer_submit(&storage->writer, &flight->write);
    return true;
}

/* Writes and syncs a batch without records: the entry before the next one is `last`. */
static enum error_code write_mark(struct storage *storage, enum batch_mark mark,
                                  struct entry_id last, u64 commit_hint, struct error *error)
{
    struct portion nothing = {.last = last};
    enum error_code code = await_flight(storage, error);
    bool fits = storage->segment.size - storage->offset >= batch_total_size(0);
    if (code == ERROR_NONE && !fits) {
        preparer_retry(&storage->preparer); /* a failure here stops the server */
        code = ensure_segments(storage, 1, error);
    }
    if (code != ERROR_NONE)
        return code == ERROR_NO_SPACE ? fail_for_good(storage, error) : code;
    if (!fits)
        use_next_segment(storage);
    return write_batch(storage, &nothing, mark, last.index + 1, commit_hint, error);
}

static void remove_segments_before(struct storage *storage, u64 id)
{
    storage->unused_before = u64_max(storage->unused_before, id);
    if (!storage->holds_segments)
        preparer_remove_before(&storage->preparer, id);
}

enum error_code storage_reset(struct storage *storage, struct entry_id base, struct error *error)
{
    enum error_code code = write_mark(storage, BATCH_BEGINNING, base, base.index, error);
    if (code != ERROR_NONE)
        return error_add(error, "reset the log after entry %" PRIu64, base.index);
    mutex_lock(&storage->lock);
    log_index_reset(&storage->index, base.index);
    mutex_unlock(&storage->lock);
    remove_segments_before(storage, storage->segment.id);
    return ERROR_NONE;
}

enum error_code storage_cut(struct storage *storage, struct entry_id last, u64 commit_hint,
                            struct error *error)
{
    enum error_code code = write_mark(storage, BATCH_END, last, commit_hint, error);
    if (code != ERROR_NONE)
        return error_add(error, "truncate the log after entry %" PRIu64, last.index);
    mutex_lock(&storage->lock);
    log_index_truncate(&storage->index, last.index);
    mutex_unlock(&storage->lock);
    return ERROR_NONE;
}

void storage_compact(struct storage *storage, u64 first_needed)
{
    struct log_row row = {0};
    u64 end;
    mutex_lock(&storage->lock);
    /* A log whose every entry may go keeps its last batch: that tells where it goes on. */
    if (first_needed > storage->index.last)
        row.segment = storage->newest_segment;
    else if (!log_index_find(&storage->index, first_needed, &row, &end))
        row.segment = 0;
    log_index_forget(&storage->index, row.segment);
    mutex_unlock(&storage->lock);
    remove_segments_before(storage, row.segment);
}

struct vfs *storage_vfs(struct storage *storage)
{
    return storage->vfs;
}

enum error_code storage_check(struct storage *storage, struct error *error)
{
    enum error_code code = storage_failed(storage, error);
    if (code != ERROR_NONE)
        return code;
    code = preparer_check(&storage->preparer, error);
    return code == ERROR_NONE ? code : fail_for_good(storage, error);
}

/* What an append can take with a spare of this size; 0: without one. Records are not divided, so
 * how much of both segments it can fill depends on its records; but what fits in either one fits.
 */
static u64 room_with(const struct storage *storage, u64 spare)
{
    u64 room = batch_capacity(storage->segment.size - storage->offset);
    if (spare != 0)
        room = u64_max(room, batch_capacity(spare - SEGMENT_HEADER_SIZE));
    /* After segment-bytes was lowered, the old segment's reserve can exceed a whole spare. */
    u64 size = spare != 0 ? u64_min(spare, storage->segment.size) : storage->segment.size;
    u64 reserve = u64_min(RESERVE_BYTES, size / 8);
    return room > reserve ? room - reserve : 0;
}

u64 storage_room(struct storage *storage)
{
    if (atomic_load_explicit(&storage->has_failed, memory_order_acquire))
        return 0;
    u64 spare = preparer_largest(&storage->preparer);
    u64 left = storage->segment.size - storage->offset;
    if (spare == 0 && left < u64_max(storage->segment.size / 2, storage->record_bytes_max))
        preparer_hurry(&storage->preparer);
    return room_with(storage, spare);
}

void storage_expect_records(struct storage *storage, u64 bytes_max)
{
    storage->record_bytes_max = bytes_max;
}

u64 storage_room_soon(struct storage *storage)
{
    if (atomic_load_explicit(&storage->has_failed, memory_order_acquire))
        return 0;
    return room_with(storage, preparer_coming(&storage->preparer));
}

u64 storage_room_to_lead(struct storage *storage)
{
    u64 left = batch_capacity(storage->segment.size - storage->offset);
    bool spent = left < u64_min(RESERVE_BYTES, storage->segment.size / 8) / 2;
    return spent && preparer_largest(&storage->preparer) == 0 ? 0 : storage_room_soon(storage);
}

/* ---- reading ---- */

void storage_status(struct storage *storage, struct storage_status *status)
{
    mutex_lock(&storage->lock);
    const struct log_index *index = &storage->index;
    u64 first_segment = index->count > 0 ? index->rows[0].segment : storage->segment.id;
    status->first_index = index->count > 0 ? index->rows[0].first : index->last + 1;
    mutex_unlock(&storage->lock);
    status->log_bytes =
        (storage->segment.id - first_segment) * storage->segment.size + storage->offset;
    preparer_figures(&storage->preparer, &status->segments, &status->disk_bytes, &status->fills);
}
