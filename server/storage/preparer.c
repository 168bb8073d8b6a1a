/* preparer.c - see preparer.h. */
#include "server/storage/preparer.h"

#include <inttypes.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/storage/data_files.h"
#include "server/storage/remove_file.h"

#define RETRY_NS (1 * NS_PER_S)
/* Short, because a log at its size limit holds writes until the removal succeeds. */
#define REMOVE_RETRY_NS (50 * NS_PER_MS)

void preparer_init(struct preparer *preparer, struct vfs *vfs, struct report *report,
                   u64 directory_id, u64 segment_bytes, u64 oldest_id, u64 next_id, u64 disk_bytes)
{
    *preparer = (struct preparer){.vfs = vfs,
                                  .report = report,
                                  .directory_id = directory_id,
                                  .segment_bytes = segment_bytes,
                                  .wanted = 1,
                                  .next_id = next_id,
                                  .oldest_id = oldest_id,
                                  .disk_bytes = disk_bytes};
    mutex_init(&preparer->lock);
    condition_init(&preparer->changed);
}

void preparer_deinit(struct preparer *preparer)
{
    mutex_lock(&preparer->lock);
    preparer->stopping = true;
    condition_broadcast(&preparer->changed);
    mutex_unlock(&preparer->lock);
    thread_join(&preparer->thread);
    for (size_t i = 0; i < preparer->count; i++)
        vfs_close(preparer->spares[i].file);
    memory_free(preparer->spares);
    condition_deinit(&preparer->changed);
    mutex_deinit(&preparer->lock);
}

/* To be called whenever the spares have changed. */
static void note_largest_locked(struct preparer *preparer)
{
    u64 largest = 0;
    for (size_t i = 0; i < preparer->count; i++)
        largest = u64_max(largest, preparer->spares[i].info.size);
    atomic_store_explicit(&preparer->largest, largest, memory_order_release);
}

static void put_locked(struct preparer *preparer, struct spare spare) REQUIRES(preparer->lock)
{
    mutex_assert_held(&preparer->lock);
    if (preparer->count == preparer->capacity) {
        preparer->capacity = preparer->capacity * 2 + 4;
        preparer->spares =
            memory_resize(preparer->spares, preparer->capacity * sizeof(preparer->spares[0]));
    }
    preparer->spares[preparer->count++] = spare;
    note_largest_locked(preparer);
    preparer->hurrying = false;
}

void preparer_put(struct preparer *preparer, struct spare spare)
{
    mutex_lock(&preparer->lock);
    put_locked(preparer, spare);
    mutex_unlock(&preparer->lock);
}

/* ---- the job ---- */

/* Whether an attempt that failed like this may go well later. Anything but a lack of space or
 * descriptors means that the disk failed. */
static bool may_pass(enum error_code code)
{
    return code == ERROR_NO_SPACE || code == ERROR_SYSTEM;
}

static void attempt_failed_locked(struct preparer *preparer, const struct error *problem)
    REQUIRES(preparer->lock)
{
    mutex_assert_held(&preparer->lock);
    if (preparer->problem.code != problem->code)
        REPORT(preparer->report, may_pass(problem->code) ? REPORT_WARN : REPORT_ERROR, "storage",
               "%s; %s", problem->text,
               may_pass(problem->code) ? "writes are refused once the existing segments are full, "
                                         "and resume when space is available"
                                       : "the error is permanent");
    preparer->problem = *problem;
    preparer->retry_ns = may_pass(problem->code) ? clock_monotonic_ns() + RETRY_NS : UINT64_MAX;
    if (!may_pass(problem->code))
        atomic_store_explicit(&preparer->has_failed, true, memory_order_release);
}

static bool in_haste_locked(const struct preparer *preparer)
{
    return preparer->waiting > 0 || preparer->hurrying;
}

/* How far ahead the job may be of the segment in use. */
static u64 allowed_locked(const struct preparer *preparer)
{
    if (in_haste_locked(preparer))
        return UINT64_MAX;
    return preparer->segment_bytes / 8 + preparer->filled * 2;
}

/* A pause can last as long as the log is idle, so it must not delay a removal or the end of a
 * shortage. */
static bool may_pause_locked(const struct preparer *preparer)
{
    return !preparer->stopping && preparer->oldest_id >= preparer->remove_before &&
           preparer->problem.code == ERROR_NONE;
}

static bool keep_step(void *context, u64 written)
{
    struct preparer *preparer = context;
    mutex_lock(&preparer->lock);
    preparer->busy = false;
    preparer->partial_bytes = written;
    while (may_pause_locked(preparer) && written >= allowed_locked(preparer))
        condition_wait(&preparer->changed, &preparer->lock);
    preparer->partial_bytes = 0;
    preparer->busy = true;
    bool proceed = !preparer->stopping;
    mutex_unlock(&preparer->lock);
    return proceed;
}

static void note_filled_locked(struct preparer *preparer, bool filled) REQUIRES(preparer->lock)
{
    if (filled && !preparer->fills)
        REPORT(preparer->report, REPORT_INFO, "storage",
               "this file system cannot reserve space: log segments are zero-filled instead, which "
               "doubles disk writes");
    preparer->fills = filled;
}

static enum error_code remove_segment(struct preparer *preparer, u64 id, u64 *size,
                                      struct error *error)
{
    char path[SEGMENT_PATH_SIZE];
    segment_path(id, path);
    enum error_code code = remove_file(preparer->vfs, DATA_LOG, path, size, error);
    return error_forgive(error, code, ERROR_MISSING);
}

/* Closes the file on failure. A segment that is renamed but not synced is removed again, because
 * disk_bytes does not count it and the next attempt needs its space. */
static enum error_code publish(struct preparer *preparer, struct spare *made, struct error *error)
{
    enum error_code code = segment_publish(preparer->vfs, made->info.id, error);
    if (code == ERROR_NONE)
        return code;
    vfs_close(made->file);
    struct error ignored;
    u64 size = 0;
    if (may_pass(code) && remove_segment(preparer, made->info.id, &size, &ignored) != ERROR_NONE)
        error_clear(&ignored);
    return code;
}

/* Makes one segment. The lock is free meanwhile. */
static void make_one_locked(struct preparer *preparer) REQUIRES(preparer->lock)
{
    struct spare made = {.info = {.id = preparer->next_id,
                                  .size = preparer->segment_bytes,
                                  .directory_id = preparer->directory_id}};
    mutex_unlock(&preparer->lock);
    struct error error;
    struct segment_pace pace = {keep_step, preparer};
    enum error_code code =
        segment_make(preparer->vfs, &made.info, &pace, &made.file, &made.reserved, &error);
    if (code == ERROR_NONE)
        code = publish(preparer, &made, &error);
    mutex_lock(&preparer->lock);
    if (preparer->stopping && code == ERROR_BUSY) {
        condition_broadcast(&preparer->changed);
        return; /* half a segment is none; the next start makes another */
    }
    if (code != ERROR_NONE) {
        attempt_failed_locked(preparer, &error);
    } else {
        if (preparer->problem.code != ERROR_NONE)
            REPORT(preparer->report, REPORT_INFO, "storage",
                   "segment %" PRIu64 " created: disk space is available again", made.info.id);
        error_clear(&preparer->problem);
        note_filled_locked(preparer, !made.reserved);
        put_locked(preparer, made);
        preparer->next_id++;
        preparer->disk_bytes += made.info.size;
    }
    condition_broadcast(&preparer->changed);
}

/* Removes one segment. The lock is free meanwhile. */
static void remove_one_locked(struct preparer *preparer) REQUIRES(preparer->lock)
{
    u64 id = preparer->oldest_id;
    mutex_unlock(&preparer->lock);
    struct error error;
    u64 size = 0;
    enum error_code code = remove_segment(preparer, id, &size, &error);
    mutex_lock(&preparer->lock);
    /* A failed attempt may have removed the file, so that the next one finds no size. */
    preparer->removing_bytes = u64_max(preparer->removing_bytes, size);
    if (code != ERROR_NONE) {
        if (preparer->remove_retry_ns == 0)
            REPORT(preparer->report, REPORT_WARN, "storage",
                   "segment %" PRIu64 " cannot be removed now: %s", id, error.text);
        preparer->remove_retry_ns = clock_monotonic_ns() + REMOVE_RETRY_NS;
        return;
    }
    preparer->remove_retry_ns = 0;
    preparer->oldest_id = id + 1;
    preparer->disk_bytes -= preparer->removing_bytes;
    preparer->removing_bytes = 0;
    if (preparer->problem.code == ERROR_NO_SPACE)
        preparer->retry_ns = 0;
}

static bool at_limit_locked(const struct preparer *preparer)
{
    return preparer->limit_bytes != 0 && preparer->waiting == 0 &&
           preparer->disk_bytes + preparer->segment_bytes > preparer->limit_bytes;
}

static enum error_code shortage_locked(const struct preparer *preparer)
{
    if (preparer->count > 0)
        return ERROR_NONE;
    if (at_limit_locked(preparer) && preparer->limit_is_final)
        return ERROR_NO_SPACE;
    return preparer->problem.code;
}

/* When to try again what failed; 0: nothing did, UINT64_MAX: there is nothing to do. */
static u64 making_due_locked(const struct preparer *preparer)
{
    if (preparer->count >= preparer->wanted || at_limit_locked(preparer))
        return UINT64_MAX;
    return preparer->problem.code != ERROR_NONE ? preparer->retry_ns : 0;
}

static u64 removing_due_locked(const struct preparer *preparer)
{
    return preparer->oldest_id < preparer->remove_before ? preparer->remove_retry_ns : UINT64_MAX;
}

static void preparer_run(void *argument)
{
    struct preparer *preparer = argument;
    bool has_removed = false; /* the last that it did: there is room for another */
    mutex_lock(&preparer->lock);
    while (!preparer->stopping) {
        u64 making_ns = making_due_locked(preparer);
        u64 removing_ns = removing_due_locked(preparer);
        u64 now_ns =
            making_ns == UINT64_MAX && removing_ns == UINT64_MAX ? 0 : clock_monotonic_ns();
        /* Where there is no space, removing makes some. But behind a large snapshot many are
         * removed, and who is short of a segment need not wait for more than one. */
        bool makes = making_ns <= now_ns &&
                     (removing_ns > now_ns || (has_removed && in_haste_locked(preparer)));
        has_removed = !makes && removing_ns <= now_ns;
        preparer->busy = makes || has_removed;
        if (makes)
            make_one_locked(preparer);
        else if (has_removed)
            remove_one_locked(preparer);
        else
            (void)condition_wait_until(&preparer->changed, &preparer->lock,
                                       u64_min(making_ns, removing_ns));
    }
    mutex_unlock(&preparer->lock);
}

enum error_code preparer_start(struct preparer *preparer, struct error *error)
{
    return thread_start(&preparer->thread, "segments", preparer_run, preparer, error);
}

/* ---- the server thread ---- */

static void wait_for_locked(struct preparer *preparer, size_t count) REQUIRES(preparer->lock)
{
    mutex_assert_held(&preparer->lock);
    if (preparer->count >= count || preparer->problem.code != ERROR_NONE)
        return;
    preparer->waiting++;
    condition_broadcast(&preparer->changed);
    while (preparer->count < count && preparer->problem.code == ERROR_NONE)
        condition_wait(&preparer->changed, &preparer->lock);
    preparer->waiting--;
}

void preparer_hurry(struct preparer *preparer)
{
    mutex_lock(&preparer->lock);
    if (preparer->count == 0 && !preparer->hurrying) {
        preparer->hurrying = true;
        condition_broadcast(&preparer->changed);
    }
    mutex_unlock(&preparer->lock);
}

void preparer_retry(struct preparer *preparer)
{
    mutex_lock(&preparer->lock);
    if (may_pass(preparer->problem.code)) {
        error_clear(&preparer->problem);
        condition_broadcast(&preparer->changed);
    }
    mutex_unlock(&preparer->lock);
}

void preparer_keep_step(struct preparer *preparer, u64 filled)
{
    mutex_lock(&preparer->lock);
    preparer->filled = filled;
    if (preparer->count == 0)
        condition_broadcast(&preparer->changed);
    mutex_unlock(&preparer->lock);
}

enum error_code preparer_ensure(struct preparer *preparer, size_t count, bool *waited,
                                struct error *error)
{
    *waited = false;
    if (count > SPARES_WANTED_MAX)
        return error_set(error, ERROR_NO_SPACE,
                         "an append that needs %zu new segments is too large", count);
    enum error_code code = ERROR_NONE;
    mutex_lock(&preparer->lock);
    if (count > preparer->wanted) {
        preparer->wanted = count;
        condition_broadcast(&preparer->changed);
    }
    *waited = preparer->count < count;
    wait_for_locked(preparer, count);
    if (preparer->count < count) {
        *error = preparer->problem;
        code = error->code;
    }
    preparer->wanted = 1;
    mutex_unlock(&preparer->lock);
    return code;
}

enum error_code preparer_check(struct preparer *preparer, struct error *error)
{
    if (!atomic_load_explicit(&preparer->has_failed, memory_order_acquire))
        return ERROR_NONE;
    mutex_lock(&preparer->lock);
    *error = preparer->problem;
    mutex_unlock(&preparer->lock);
    return error->code;
}

struct spare preparer_take(struct preparer *preparer)
{
    mutex_lock(&preparer->lock);
    ASSERT(preparer->count > 0);
    struct spare first = preparer->spares[0];
    preparer->count--;
    memmove(preparer->spares, preparer->spares + 1, preparer->count * sizeof(first));
    note_largest_locked(preparer);
    condition_broadcast(&preparer->changed);
    mutex_unlock(&preparer->lock);
    return first;
}

u64 preparer_spare_size(struct preparer *preparer, size_t position)
{
    mutex_lock(&preparer->lock);
    u64 size =
        position < preparer->count ? preparer->spares[position].info.size : preparer->segment_bytes;
    mutex_unlock(&preparer->lock);
    return size;
}

u64 preparer_largest(struct preparer *preparer)
{
    return atomic_load_explicit(&preparer->largest, memory_order_acquire);
}

u64 preparer_coming(struct preparer *preparer)
{
    u64 size = preparer_largest(preparer);
    if (size != 0)
        return size;
    mutex_lock(&preparer->lock);
    size = preparer_largest(preparer);
    if (size == 0 && shortage_locked(preparer) == ERROR_NONE &&
        allowed_locked(preparer) >= preparer->segment_bytes)
        size = preparer->segment_bytes;
    mutex_unlock(&preparer->lock);
    return size;
}

void preparer_remove_before(struct preparer *preparer, u64 id)
{
    mutex_lock(&preparer->lock);
    if (id > preparer->remove_before) {
        preparer->remove_before = id;
        condition_broadcast(&preparer->changed);
    }
    mutex_unlock(&preparer->lock);
}

void preparer_figures(struct preparer *preparer, u64 *segments, u64 *disk_bytes, bool *fills)
{
    mutex_lock(&preparer->lock);
    *segments = preparer->next_id - preparer->oldest_id;
    *disk_bytes = preparer->disk_bytes;
    *fills = preparer->fills;
    mutex_unlock(&preparer->lock);
}

void preparer_limit(struct preparer *preparer, u64 bytes, bool is_final)
{
    mutex_lock(&preparer->lock);
    bool was_at_limit = at_limit_locked(preparer);
    preparer->limit_bytes = bytes;
    preparer->limit_is_final = is_final;
    if (was_at_limit && !at_limit_locked(preparer))
        condition_broadcast(&preparer->changed);
    mutex_unlock(&preparer->lock);
}

enum error_code preparer_shortage(struct preparer *preparer)
{
    if (preparer_largest(preparer) != 0)
        return ERROR_NONE;
    mutex_lock(&preparer->lock);
    enum error_code code = shortage_locked(preparer);
    mutex_unlock(&preparer->lock);
    return code;
}

bool preparer_is_failing(struct preparer *preparer)
{
    mutex_lock(&preparer->lock);
    bool failing = !at_limit_locked(preparer) && shortage_locked(preparer) != ERROR_NONE;
    mutex_unlock(&preparer->lock);
    return failing;
}

u64 preparer_stable_bytes(struct preparer *preparer)
{
    mutex_lock(&preparer->lock);
    bool changes = preparer->busy || removing_due_locked(preparer) == 0;
    u64 bytes = changes ? 0 : preparer->disk_bytes + preparer->partial_bytes;
    mutex_unlock(&preparer->lock);
    return bytes;
}
