/* persist.c - see persist.h. */
#include "server/replica/persist.h"

#include "common/clock.h"
#include "common/memory.h"
#include "server/replica/reporting/events.h"

bool server_disk_failed(struct server *server, const char *what)
{
    (void)error_add(&server->failure, "%s", what);
    REPORT(server->world.report, REPORT_ERROR, "server", "stopping: %s", server->failure.text);
    return false;
}

static void collect_records(struct server *server, u64 first, u32 *span_count, u32 *count)
{
    struct log *log = &server->raft.log;
    *span_count = 0;
    *count = 0;
    u64 index = first;
    while (index <= log->last_index) {
        if (server->save_spans_capacity - *span_count < MESSAGE_SPANS_MAX) {
            server->save_spans_capacity = server->save_spans_capacity * 2 + MESSAGE_SPANS_MAX;
            server->save_spans = memory_resize(
                server->save_spans, server->save_spans_capacity * sizeof(server->save_spans[0]));
        }
        u32 added;
        u32 got = log_slice(log, index, UINT64_MAX, server->save_spans + *span_count,
                            server->save_spans_capacity - *span_count, &added);
        ASSERT(got > 0);
        *span_count += added;
        *count += got;
        index += got;
    }
}

static void release_records(struct server *server, u32 span_count)
{
    for (u32 i = 0; i < span_count; i++)
        span_release(&server->save_spans[i]);
}

/* A leader that is blocked in a sync cannot transfer leadership, so it must fall silent sooner. */
static void limit_pulse(struct server *server, u64 timeouts)
{
    const struct server_options *options = &server->options;
    if (server->state == RAFT_LEADER && options->background_sync_ns != 0 &&
        server->transport->ops->pulse != NULL)
        server->transport->ops->pulse(server->transport, options->heartbeat_ns,
                                      timeouts * options->election_timeout_ns_max);
}

/* Each side of the comparison in rules/safeguards/slow_disk.h errs towards keeping the present
 * leader. */
static void note_sync_time(struct server *server)
{
    const struct batch_times *times = &storage_timing(server->storage)->batches;
    u64 newest_ns = times->each_ns[(times->count - 1) % RECENT_BATCHES];
    if (server->state != RAFT_LEADER)
        server->raft.sync_ns = u64_max(times->mean_ns, newest_ns);
    else
        server->raft.sync_ns = server->options.background_sync_ns != 0 ? times->min_ns : 0;
}

bool server_store_log(struct server *server, u64 first)
{
    struct raft *raft = &server->raft;
    u32 span_count;
    u32 count;
    collect_records(server, first, &span_count, &count);
    events_note_changes(&server->events);
    limit_pulse(server, INLINE_PULSE_TIMEOUTS);
    enum error_code code =
        storage_append(server->storage, server->save_spans, span_count, first, count,
                       log_last(&raft->log), raft->commit_index, &server->failure);
    limit_pulse(server, PULSE_TIMEOUTS);
    note_sync_time(server);
    release_records(server, span_count);
    return code == ERROR_NONE ? true : server_disk_failed(server, "save log entries");
}

bool server_begin_batch(struct server *server, u64 first)
{
    struct raft *raft = &server->raft;
    u64 threshold_ns = server->options.background_sync_ns;
    bool is_fast = storage_timing(server->storage)->batches.mean_ns < threshold_ns &&
                   server->loop_time.began_ns >= server->snapshot.disk_busy_until_ns;
    if (raft->writing_ns != 0 || raft->metadata_unsaved || threshold_ns == 0 || is_fast)
        return false;
    u32 span_count;
    u32 count;
    collect_records(server, first, &span_count, &count);
    bool begun = storage_begin_append(server->storage, server->save_spans, span_count, first,
                                      raft->commit_index, server->slot);
    release_records(server, span_count);
    if (begun)
        raft->writing_ns = u64_max(clock_monotonic_ns(), 1);
    return begun;
}

bool server_is_writing(const struct server *server)
{
    const struct raft *raft = &server->raft;
    /* The round's time, so that the answer does not change between server_must_save and a flush. */
    return raft->writing_ns != 0 && !raft->metadata_unsaved &&
           server->loop_time.began_ns <
               raft->writing_ns + STALLED_TIMEOUTS * raft->election_timeout_ns_max;
}

bool server_finish_batch(struct server *server, bool wait)
{
    bool synced;
    if (server->raft.writing_ns == 0 || server->failure.code != ERROR_NONE)
        return false;
    events_note_changes(&server->events);
    if (storage_finish_append(server->storage, wait, &synced, &server->failure) != ERROR_NONE)
        return server_disk_failed(server, "save log entries");
    if (synced) {
        server->raft.writing_ns = 0;
        note_sync_time(server);
    }
    return synced;
}

void server_await_writer(struct server *server)
{
    bool synced;
    struct error ignored = {0}; /* nothing of that batch was acknowledged */
    if (server->raft.writing_ns != 0 &&
        storage_finish_append(server->storage, true, &synced, &ignored) == ERROR_NONE)
        server->raft.writing_ns = 0;
}

bool server_store_state(struct server *server, u64 current_term, server_id voted_for)
{
    events_note_changes(&server->events);
    enum error_code code =
        storage_save_metadata(server->storage, current_term, voted_for, &server->failure);
    return code == ERROR_NONE ? true : server_disk_failed(server, "save term and vote");
}

bool server_store_repaired(struct server *server)
{
    struct entry_id nothing = {0, 0};
    REPORT(server->world.report, REPORT_INFO, "server",
           "the log is repaired: all lost entries were recovered");
    events_note_changes(&server->events);
    if (storage_save_acked_through(server->storage, nothing, &server->failure) == ERROR_NONE)
        return true;
    return server_disk_failed(server, "save the log repair status");
}

bool server_check_disk(struct server *server)
{
    if (storage_check(server->storage, &server->failure) == ERROR_NONE)
        return true;
    return server_disk_failed(server, "prepare segments");
}

static bool save_log(struct server *server)
{
    struct log *log = &server->raft.log;
    u64 last = log->last_index;
    if (!server_store_log(server, log->unsaved_index))
        return false;
    log_saved(log, last);
    return true;
}

/* What the disk once lost has come again: the log is as good as it ever was. */
static bool forget_promise(struct server *server)
{
    if (!raft_is_repaired(&server->raft))
        return true;
    server->raft.acked_through = (struct entry_id){0, 0};
    return server_store_repaired(server);
}

bool server_must_save(const struct server *server)
{
    const struct raft *raft = &server->raft;
    return raft->metadata_unsaved || raft->log.unsaved_index <= raft->log.last_index ||
           raft_is_repaired(raft) || (raft->writing_ns != 0 && !server_is_writing(server));
}

bool server_take_synced(struct server *server, bool wait)
{
    struct log *log = &server->raft.log;
    if (server_finish_batch(server, wait)) {
        log_synced(log, log->unsaved_index - 1); /* invariant 3 */
        events_persisted(&server->events, log->durable_index);
    }
    return server->failure.code == ERROR_NONE;
}

bool server_save_in_background(struct server *server)
{
    struct log *log = &server->raft.log;
    if (raft_is_repaired(&server->raft))
        return false;
    if (log->unsaved_index <= log->last_index && server_begin_batch(server, log->unsaved_index))
        log_handed_over(log);
    return server_is_writing(server);
}

static bool save_unsaved(struct server *server)
{
    struct raft *raft = &server->raft;
    if (raft->metadata_unsaved) {
        if (!server_store_state(server, raft->current_term, raft->voted_for))
            return false;
        raft->metadata_unsaved = false;
    }
    if (raft->log.unsaved_index <= raft->log.last_index && !save_log(server))
        return false;
    if (!forget_promise(server))
        return false;
    events_persisted(&server->events, raft->log.durable_index);
    return true;
}

bool server_save(struct server *server)
{
    struct raft *raft = &server->raft;
    if (!server_take_synced(server, true) || !server_check_disk(server))
        return false;
    if (!raft->metadata_unsaved && raft->log.unsaved_index > raft->log.last_index)
        return forget_promise(server);
    return save_unsaved(server);
}

u64 server_room(struct server *server)
{
    u64 unsaved = server->raft.log.unsaved_bytes + server->queued_bytes;
    storage_expect_records(server->storage, server->options.record_bytes_max);
    u64 room = storage_room(server->storage);
    return room > unsaved ? room - unsaved : 0;
}
