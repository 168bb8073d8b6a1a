/* remains.c - see remains.h.
 *
 * The batches are replayed in the order of their writing. A lost batch may have replaced
 * uncommitted entries, so a later one is taken only if it follows a committed entry, or if the
 * terms prove that both belong to one log (Log Matching, §5.3). */
#include "server/storage/remains.h"

#include <inttypes.h>

#include "common/memory.h"
#include "server/storage/recovery.h"
#include "server/storage/scan.h"

struct replay {
    struct vfs *vfs;
    struct report *report;
    struct remains *out;
    struct log_index *index;
    struct entry_id snapshot;
    struct entry_id *terms; /* the first entry of each term after the snapshot, ascending */
    size_t term_count;
    u64 newest_term; /* of the last entry known to have been written */
    u64 matched;     /* the index equals the server's log of that moment through here */
    u64 sequence;    /* of the last valid batch; 0: none */
    u64 seen;        /* the sequence number of the newest batch whose header is known */
};

/* 0 if the entry is not held. */
static u64 term_at(const struct replay *replay, u64 index)
{
    if (index < replay->snapshot.index || index > replay->index->last)
        return 0;
    size_t count = replay->term_count;
    while (count > 0 && replay->terms[count - 1].index > index)
        count--;
    return count > 0 ? replay->terms[count - 1].term : replay->snapshot.term;
}

/* Whether the batch adds entries to those held. Advances `matched` over those that it repeats. */
static bool continues(struct replay *replay, const struct scan *scan)
{
    const u8 *record = scan->data + BATCH_HEADER_SIZE;
    for (u32 i = 0; i < scan->batch.count; i++) {
        struct entry entry;
        record += record_peek(record, &entry);
        u64 before = entry.id.index - 1;
        if (term_at(replay, entry.id.index) == entry.id.term)
            replay->matched = entry.id.index;
        else if (entry.id.index == replay->snapshot.index)
            replay->matched = before; /* an installed snapshot has superseded this log */
        else if (entry.id.index > replay->snapshot.index)
            return term_at(replay, before) == entry.id.term ||
                   (before <= replay->matched && term_at(replay, before) < entry.id.term);
    }
    return false;
}

static void add_entries(struct replay *replay, const struct scan *scan)
{
    const struct batch *batch = &scan->batch;
    const u8 *record = scan->data + BATCH_HEADER_SIZE;
    while (replay->term_count > 0 && replay->terms[replay->term_count - 1].index >= batch->first)
        replay->term_count--;
    log_index_add(replay->index, batch->first, batch->count, scan->info.id, scan->offset);
    for (u32 i = 0; i < batch->count; i++) {
        struct entry entry;
        record += record_peek(record, &entry);
        if (entry.id.index <= replay->snapshot.index ||
            term_at(replay, entry.id.index) == entry.id.term)
            continue;
        replay->terms = memory_resize(replay->terms, (replay->term_count + 1) * sizeof(entry.id));
        replay->terms[replay->term_count++] = entry.id;
    }
    replay->matched = replay->index->last;
    replay->out->commit_hint =
        u64_max(replay->out->commit_hint, u64_min(batch->commit_hint, replay->matched));
}

/* Keeps readers from walking on into bytes that are not used. */
static void end_row(struct replay *replay)
{
    log_index_truncate(replay->index, replay->index->last);
}

/* A header or trailer tells how far the log reached, even if the records are corrupt. */
static void note_header(struct replay *replay, const struct batch *batch)
{
    struct remains *out = replay->out;
    struct entry_id last = batch_last(batch);
    replay->seen = batch->sequence;
    if (batch->count > 0)
        replay->newest_term = last.term;
    out->reached_index = batch->count > 0 ? last.index : u64_max(out->reached_index, last.index);
    out->metadata.current_term = u64_max(out->metadata.current_term, last.term);
    out->end_unknown = false;
}

/* A batch without records truncates nothing here: a start writes one when it finds corruption. */
static void take_batch(struct replay *replay, const struct scan *scan)
{
    const struct batch *batch = &scan->batch;
    if (batch->sequence != replay->sequence + 1)
        replay->matched = u64_min(replay->matched, replay->out->commit_hint);
    replay->sequence = batch->sequence;
    note_header(replay, batch);
    if (batch->count == 0) {
        bool held = batch->first - 1 <= replay->index->last &&
                    term_at(replay, batch->first - 1) == batch->last_term;
        replay->matched = u64_max(replay->snapshot.index, held ? batch->first - 1 : 0);
    }
    if (batch->count > 0 && continues(replay, scan))
        add_entries(replay, scan);
    else
        end_row(replay);
}

static void note_corruption(struct replay *replay, const struct scan *scan)
{
    REPORT(replay->report, REPORT_ERROR, "storage",
           "%s: offset %" PRIu64 ": corrupt: %s event=corruption", scan->path, scan->offset,
           scan->why);
    replay->out->end_unknown = true;
    end_row(replay);
}

/* `intact`: the file has a valid header and its full size. */
static enum error_code read_batches(struct replay *replay, struct scan *scan, bool intact,
                                    struct error *error)
{
    enum scan_found found;
    do {
        if (scan_next(scan, &found, error) != ERROR_NONE)
            return error->code;
        if (found == SCAN_BATCH)
            take_batch(replay, scan);
        if (found != SCAN_DAMAGED)
            continue;
        note_corruption(replay, scan);
        if ((scan->header_valid || scan->trailer_valid) && scan->batch.count == 0)
            take_batch(replay, scan);
        else if (scan->header_valid || scan->trailer_valid)
            note_header(replay, &scan->batch);
    } while (found == SCAN_BATCH || (found == SCAN_DAMAGED && scan_skip(scan)));
    if (found == SCAN_TORN)
        REPORT(replay->report, REPORT_WARN, "storage",
               "%s: offset %" PRIu64 ": an incomplete last batch is left out (%s)", scan->path,
               scan->offset, scan->why);
    /* Only unused space after the last batch shows that none was cut off. */
    if (!intact && (found != SCAN_END || scan->info.size - scan->offset < BATCH_HEADER_SIZE))
        replay->out->end_unknown = true;
    return ERROR_NONE;
}

static enum error_code read_segment(struct replay *replay, u64 id, struct error *error)
{
    struct scan scan;
    u64 directory_id = replay->out->metadata.directory_id;
    enum error_code code = scan_open(&scan, replay->vfs, id, 0, error);
    bool intact = code == ERROR_NONE;
    if (code == ERROR_CORRUPT) {
        note_corruption(replay, &scan);
        /* Each batch has its segment's ID, and a checksum that covers the directory's. */
        scan.info = (struct segment_info){
            .id = id, .size = scan.window.file_size & ~7ULL, .directory_id = directory_id};
    }
    code = error_forgive(error, code, ERROR_CORRUPT);
    if (code == ERROR_NONE && scan.info.directory_id != directory_id)
        code = error_set(error, ERROR_MISMATCH,
                         "%s belongs to directory %016" PRIx64 ", the metadata to %016" PRIx64
                         ": move the foreign file away",
                         scan.path, scan.info.directory_id, directory_id);
    if (code == ERROR_NONE && scan.info.size > SEGMENT_HEADER_SIZE)
        code = read_batches(replay, &scan, intact, error);
    scan_close(&scan);
    return code;
}

/* 0 if no segment has a valid header. */
static u64 find_directory_id(struct vfs *vfs, const u64 *ids, size_t count)
{
    struct scan scan = {0};
    for (size_t i = 0; i < count && scan.info.directory_id == 0; i++) {
        struct error ignored = {0};
        (void)!scan_open(&scan, vfs, ids[i], 0, &ignored);
        scan_close(&scan);
    }
    return scan.info.directory_id;
}

static void check_end(struct replay *replay)
{
    struct remains *out = replay->out;
    const struct end_mark *mark = &out->metadata.end_mark;
    if (replay->seen >= mark->sequence)
        return;
    REPORT(replay->report, REPORT_ERROR, "storage",
           "the end of the log is missing event=corruption");
    out->end_unknown = !mark->is_final;
    out->reached_index = u64_max(out->reached_index, mark->last.index);
    replay->newest_term = u64_max(replay->newest_term, mark->last.term);
}

/* An earlier start may have recorded how far the log reached. */
static void conclude(const struct replay *replay)
{
    struct remains *out = replay->out;
    u64 acked = out->metadata.acked_through.index;
    out->last_index = replay->index->last;
    out->metadata.current_term = u64_max(out->metadata.current_term, replay->snapshot.term);
    out->end_unknown |= acked == LOST_INDEX || replay->sequence == 0;
    /* A later leader's lost entries may have replaced a longer tail. */
    out->end_unknown |= out->reached_index <= out->last_index &&
                        out->reached_index > replay->snapshot.index &&
                        replay->newest_term > term_at(replay, out->last_index);
    if (acked != LOST_INDEX)
        out->reached_index = u64_max(out->reached_index, acked);
}

enum error_code remains_read_log(struct vfs *vfs, struct report *report, struct entry_id snapshot,
                                 struct log_index *index, struct remains *remains,
                                 struct error *error)
{
    struct replay replay = {.vfs = vfs,
                            .report = report,
                            .out = remains,
                            .index = index,
                            .snapshot = snapshot,
                            .matched = snapshot.index};
    u64 *ids = NULL;
    size_t count = 0;
    log_index_reset(index, snapshot.index);
    remains->commit_hint = snapshot.index;
    enum error_code code =
        error_forgive(error, recovery_list(vfs, &ids, &count, error), ERROR_CORRUPT);
    code = error_forgive(error, code, ERROR_MISSING);
    if (remains->metadata_lost)
        remains->metadata.directory_id = find_directory_id(vfs, ids, count);
    for (size_t i = 0; i < count && code == ERROR_NONE; i++) {
        if (i > 0 && ids[i] != ids[i - 1] + 1) {
            char path[SEGMENT_PATH_SIZE];
            segment_path(ids[i - 1] + 1, path);
            REPORT(report, REPORT_ERROR, "storage", "%s: the segment is missing", path);
            remains->end_unknown = true;
        }
        code = read_segment(&replay, ids[i], error);
    }
    check_end(&replay);
    conclude(&replay);
    memory_free(replay.terms);
    memory_free(ids);
    return code;
}
