/* log_writer.c - see log_writer.h. */
#include "server/storage/log_writer.h"

#include "common/clock.h"

void log_writer_init(struct log_writer *writer)
{
    *writer = (struct log_writer){0};
    mutex_init(&writer->lock);
    condition_init(&writer->changed);
}

void log_writer_deinit(struct log_writer *writer)
{
    mutex_lock(&writer->lock);
    writer->stopping = true;
    condition_broadcast(&writer->changed);
    mutex_unlock(&writer->lock);
    thread_join(&writer->thread);
    condition_deinit(&writer->changed);
    mutex_deinit(&writer->lock);
}

static void write_and_sync(struct log_write *write)
{
    write->began_ns = clock_monotonic_ns();
    liveness_note_batch(write->liveness, write->began_ns);
    enum error_code code =
        vfs_write_at(write->file, write->pieces, write->piece_count, write->offset, &write->error);
    write->written_ns = clock_monotonic_ns();
    if (code == ERROR_NONE)
        code = vfs_sync(write->file, &write->error);
    write->synced_ns = clock_monotonic_ns();
    if (code == ERROR_NONE && write->metadata != NULL) {
        liveness_note_batch(write->liveness, write->synced_ns);
        end_marker_hold(write->marker);
        code = metadata_save_end_mark(write->metadata, &write->error);
        end_marker_release(write->marker, code == ERROR_NONE ? write->metadata : NULL);
    }
    write->error.code = code;
    liveness_note_batch(write->liveness, 0);
}

/* Releases the lock while the disk is used. */
static void run_queued_locked(struct log_writer *writer) REQUIRES(writer->lock)
{
    struct log_write *write = writer->queued;
    writer->queued = NULL;
    mutex_unlock(&writer->lock);
    write_and_sync(write);
    mutex_lock(&writer->lock);
    writer->done = true;
    writer->mail_due = true;
    condition_broadcast(&writer->changed);
}

static void writer_main(void *argument)
{
    struct log_writer *writer = argument;
    mutex_lock(&writer->lock);
    while (!writer->stopping) {
        if (writer->queued != NULL && !writer->mail_due)
            run_queued_locked(writer);
        if (!writer->mail_due) {
            condition_wait(&writer->changed, &writer->lock);
            continue;
        }
        writer->mail_due = false;
        mutex_unlock(&writer->lock);
        (void)mail_post(writer->slot, mail_create(MAIL_SYNCED));
        mutex_lock(&writer->lock);
    }
    mutex_unlock(&writer->lock);
}

bool log_writer_start(struct log_writer *writer, struct mail_slot *slot)
{
    struct error ignored = {0};
    if (writer->thread.started)
        return true;
    writer->slot = slot;
    return thread_start(&writer->thread, "log-writer", writer_main, writer, &ignored) == ERROR_NONE;
}

void log_writer_submit(struct log_writer *writer, struct log_write *write)
{
    mutex_lock(&writer->lock);
    ASSERT(writer->queued == NULL);
    writer->queued = write;
    writer->done = false;
    mutex_unlock(&writer->lock);
    condition_broadcast(&writer->changed);
}

bool log_writer_finish(struct log_writer *writer, bool wait)
{
    mutex_lock(&writer->lock);
    /* In the dispatch design the writer may be posting its last mail, and so be waiting for the
     * caller's lock, or be the caller. Waiting for it to take this write would deadlock. */
    if (wait && writer->queued != NULL)
        run_queued_locked(writer);
    while (wait && !writer->done)
        condition_wait(&writer->changed, &writer->lock);
    bool done = writer->done;
    mutex_unlock(&writer->lock);
    return done;
}
