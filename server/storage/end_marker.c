/* end_marker.c - see end_marker.h. */
#include "server/storage/end_marker.h"

#include "common/clock.h"

void end_marker_init(struct end_marker *marker)
{
    *marker = (struct end_marker){0};
    mutex_init(&marker->lock);
    condition_init(&marker->changed);
}

void end_marker_deinit(struct end_marker *marker)
{
    mutex_lock(&marker->lock);
    marker->stopping = true;
    condition_broadcast(&marker->changed);
    mutex_unlock(&marker->lock);
    thread_join(&marker->thread);
    condition_deinit(&marker->changed);
    mutex_deinit(&marker->lock);
}

/* Releases the lock while the disk is used. */
static void mark_locked(struct end_marker *marker) REQUIRES(marker->lock)
{
    marker->due_ns = 0;
    if (marker->durable <= marker->saved.current.end_mark.sequence)
        return;
    marker->saved.current.end_mark = (struct end_mark){.sequence = marker->durable};
    marker->is_held = true;
    const struct metadata_file metadata = marker->saved;
    mutex_unlock(&marker->lock);
    struct error error = {0};
    bool has_failed = metadata_advance_end_mark(&metadata, &error) != ERROR_NONE;
    if (has_failed)
        marker->fail(marker->context, &error);
    mutex_lock(&marker->lock);
    marker->stopping |= has_failed;
    marker->is_held = false;
    condition_broadcast(&marker->changed);
}

static void marker_main(void *argument)
{
    struct end_marker *marker = argument;
    mutex_lock(&marker->lock);
    while (!marker->stopping) {
        if (marker->due_ns == 0 || marker->is_held)
            condition_wait(&marker->changed, &marker->lock);
        else if (clock_monotonic_ns() < marker->due_ns)
            (void)condition_wait_until(&marker->changed, &marker->lock, marker->due_ns);
        else
            mark_locked(marker);
    }
    mutex_unlock(&marker->lock);
}

void end_marker_enable(struct end_marker *marker, const struct metadata_file *saved, u64 delay_ns,
                       void (*fail)(void *context, struct error *error), void *context)
{
    marker->saved = *saved;
    marker->delay_ns = delay_ns;
    marker->fail = fail;
    marker->context = context;
}

enum error_code end_marker_note_batch(struct end_marker *marker, u64 sequence, struct error *error)
{
    mutex_lock(&marker->lock);
    marker->durable = sequence;
    if (marker->due_ns == 0) {
        marker->due_ns = clock_monotonic_ns() + marker->delay_ns;
        condition_broadcast(&marker->changed);
    }
    mutex_unlock(&marker->lock);
    if (marker->thread.started || marker->delay_ns == 0)
        return ERROR_NONE;
    return thread_start(&marker->thread, "end-marker", marker_main, marker, error);
}

void end_marker_hold(struct end_marker *marker)
{
    mutex_lock(&marker->lock);
    while (marker->is_held)
        condition_wait(&marker->changed, &marker->lock);
    marker->is_held = true;
    mutex_unlock(&marker->lock);
}

void end_marker_release(struct end_marker *marker, const struct metadata_file *saved)
{
    mutex_lock(&marker->lock);
    if (saved != NULL)
        marker->saved = *saved;
    marker->stopping |= saved == NULL;
    marker->is_held = false;
    condition_broadcast(&marker->changed);
    mutex_unlock(&marker->lock);
}
