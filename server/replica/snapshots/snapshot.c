/* snapshot.c - see snapshot.h. */
#include "server/replica/snapshots/snapshot.h"

#include "common/clock.h"
#include "common/value.h"
#include "server/replica/batch.h"
#include "server/replica/commands/answers.h"
#include "server/replica/snapshots/corruption.h"
#include "server/replica/stored_state.h"
#include "server/rules/membership/lineage.h"

enum {
    RETRY_NS = 1000 * 1000 * 1000, /* after a snapshot that could not be written */
    SLICES_A_PILE = 8              /* handed over at once, when the log grows fast */
};

/* Whoever makes a backup is expected to ask for the next piece within this time. */
#define PINNED_NS (30 * NS_PER_S)
/* Long enough to restart an archiver or its host. */
#define ARCHIVE_HOLD_NS (600 * NS_PER_S)
/* Covers the removal of old files, which other threads do after a snapshot. */
#define DISK_BUSY_NS (2 * NS_PER_S)
/* A batch that takes this long contains a long entry. */
#define LONG_BATCH_NS (3 * WORK_BATCH_NS_MAX)

void server_snapshot_init(struct server *server, struct mail_slot *slot)
{
    struct server_snapshot *self = &server->snapshot;
    buffer_init(&self->slice);
    snapshot_thread_init(&self->thread, server->world.vfs, slot, server->world.report);
}

void server_snapshot_deinit(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    struct command *command;
    snapshot_thread_deinit(&self->thread);
    while ((command = command_list_take(&self->waiting)) != NULL)
        server_fail(server, command, COMMAND_STOPPING);
    if (self->going_on)
        server->machine->ops->snapshot_end(server->machine);
    self->going_on = false;
    buffer_deinit(&self->slice);
}

void server_snapshot_note(struct server *server, u64 bytes)
{
    server->snapshot.log_bytes += bytes;
}

void server_snapshot_note_apply_time(struct server *server, u64 batch_ns)
{
    struct server_snapshot *self = &server->snapshot;
    self->apply_ns += batch_ns;
    if (batch_ns < LONG_BATCH_NS)
        return;
    self->long_ns += batch_ns;
    self->owed_ns += batch_ns;
}

void server_snapshot_note_read(struct server *server, struct leadership *leadership,
                               const struct entries_read *read)
{
    const struct progress *progress = leadership_peer(leadership, read->peer);
    if (progress == NULL || !replicate_awaits(progress, read->order))
        return;
    if (read->count == 0 && !read->put_off && server->raft.snapshot.last.index < read->first)
        server->snapshot.wanted = true;
}

static bool is_requested(const struct server *server)
{
    return server->snapshot.save.index > server->raft.snapshot.last.index;
}

void server_snapshot_note_request(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    if (server->machine->ops->save_request == NULL)
        return;
    self->save = server->machine->ops->save_request(server->machine);
    if (!is_requested(server))
        self->saved_s = self->save.date_s;
    else if (self->saved_s == 0) /* after a restart */
        self->saved_s = self->save.previous_s;
}

/* ---- taking ---- */

bool server_snapshot_is_going_on(const struct server *server)
{
    return server->snapshot.going_on || server->snapshot.ending;
}

static bool can_take(const struct server *server)
{
    return server->machine->ops->snapshot_begin != NULL;
}

/* Whether a snapshot taken now would be worth more than the one that is there. */
static bool has_news(const struct raft *raft)
{
    return raft->last_applied != raft->snapshot.last.index || raft->snapshot_unusable;
}

/* Of entries applied since the last snapshot, so that another is worth its while. */
static u64 enough_log(const struct server *server)
{
    return u64_max(server->options.snapshot_log_bytes,
                   server->raft.snapshot.size / 100 * server->options.snapshot_ratio_percent);
}

/* Whether replaying the entries since the last snapshot would take longer than a new snapshot. A
 * state on disk does not replay them. */
static bool is_replay_slow(const struct server *server)
{
    u64 limit_ns = server->options.snapshot_apply_ns;
    return limit_ns != 0 && server->machine->ops->sync == NULL &&
           server->snapshot.apply_ns >= u64_max(limit_ns, server->snapshot.unhindered_ns);
}

static bool is_due(struct server *server)
{
    const struct server_snapshot *self = &server->snapshot;
    const struct raft *raft = &server->raft;
    if (server_snapshot_is_going_on(server) || !can_take(server) || !has_news(raft))
        return false;
    if (corruption_awaits_reload(server) || !stored_state_is_current(server))
        return false;
    if (raft->divergence.own.wants_snapshot)
        return false;        /* it could replace the leader's file of the same index */
    if (self->retry_ns != 0) /* the last one failed, whatever has made it due */
        return clock_monotonic_ns() >= self->retry_ns;
    if (is_replay_slow(server))
        return true;
    if (is_requested(server))
        return true;
    u64 enough = enough_log(server);
    if (!self->wanted && !raft->snapshot_unusable && self->log_bytes < enough)
        return false;
    /* A disk that spoils one snapshot may spoil the next as soon as it is taken. */
    return self->wanted || self->log_bytes >= enough || self->taken_ns == 0 ||
           clock_monotonic_ns() >= self->taken_ns + RETRY_NS;
}

static void begin(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    const struct raft *raft = &server->raft;
    struct snapshot_head head = {
        .last = {log_term_at(&raft->log, raft->last_applied), raft->last_applied},
        .time_ns = log_time_at(&raft->log, raft->last_applied),
        .configuration = *lineage_at(raft, raft->last_applied),
        .sessions = raft->sessions,
    };
    memcpy(head.cluster_id, server->metadata.cluster_id, sizeof(head.cluster_id));
    self->index = head.last.index;
    self->saving_s = self->save.date_s;
    self->awaited = self->wanted || is_requested(server);
    self->wanted = false;
    self->retry_ns = 0;
    if (is_replay_slow(server))
        server->raft.slow_replay_index = raft->snapshot.last.index;
    self->log_bytes = 0;
    self->apply_ns = self->long_ns = self->owed_ns = 0;
    self->order = raft_order(&server->raft);
    if (!snapshot_thread_begin(&self->thread, self->order, &head, server->machine)) {
        server_snapshot_taken(server, self->order, false);
        server_flush_answers(server); /* this pile's have gone out already */
        return;
    }
    server->machine->ops->snapshot_begin(server->machine);
    self->going_on = true;
    self->begun_ns = clock_monotonic_ns();
    snapshot_pace_begin(&self->pace, raft->snapshot.size, enough_log(server));
}

/* Whether the next slice can be handed over. If not, SNAPSHOT_PROGRESS will wake this thread. */
static bool has_room(struct server *server, u64 bytes_max)
{
    return snapshot_thread_take_room(&server->snapshot.thread, bytes_max) >= SNAPSHOT_SLICE_BYTES;
}

static void hand_over_slice(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    const struct machine_ops *ops = server->machine->ops;
    buffer_clear(&self->slice);
    bool more = ops->snapshot_next(server->machine, SNAPSHOT_SLICE_BYTES, &self->slice);
    /* Small keys make small slices. While no writes arrive, two share one round trip to the thread,
     * which offsets the cost of verifying them. */
    if (more && ops->create_verifier != NULL && self->log_bytes == self->pace.log_bytes &&
        self->slice.size <= SNAPSHOT_SLICE_BYTES / 2)
        more = ops->snapshot_next(server->machine, SNAPSHOT_SLICE_BYTES / 2, &self->slice);
    /* Even when this piece is empty: what comes back wakes this thread for the next. */
    bool is_awaited = self->awaited || self->waiting.first != NULL;
    u64 rest_ns = snapshot_pace_hand_over(&self->pace, self->slice.size, is_awaited,
                                          self->log_bytes, clock_monotonic_ns());
    if (more || self->slice.size > 0)
        snapshot_thread_put(&self->thread, self->slice.data, self->slice.size, rest_ns);
    if (more)
        return;
    ops->snapshot_end(server->machine);
    self->going_on = false;
    self->ending = true;
    snapshot_thread_end(&self->thread);
}

/* With one slice for each round, a series of long entries would starve the snapshot that is to
 * spare a restart their replay. */
static void hand_over_what_was_missed(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    u64 slices = u64_min(snapshot_pace_missed(&self->pace, self->owed_ns),
                         SNAPSHOT_BURST_BYTES_MAX / SNAPSHOT_SLICE_BYTES);
    for (; slices > 0 && self->going_on && has_room(server, SNAPSHOT_BURST_BYTES_MAX); slices--)
        hand_over_slice(server);
}

/* One slice, and more only if the log would outgrow the snapshot. */
static void hand_over_what_is_due(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    hand_over_what_was_missed(server);
    if (!snapshot_pace_is_due(&self->pace, self->log_bytes, clock_monotonic_ns()))
        return; /* SNAPSHOT_PROGRESS comes when the rest is over */
    for (u32 slices = 0;
         slices < SLICES_A_PILE && self->going_on && has_room(server, SNAPSHOT_TAKE_BYTES_MAX);
         slices++) {
        if (slices > 0 && !snapshot_pace_lags(&self->pace, self->log_bytes))
            return;
        hand_over_slice(server);
    }
}

void server_snapshot_note_disk_busy(struct server *server)
{
    server->snapshot.disk_busy_until_ns = clock_monotonic_ns() + DISK_BUSY_NS;
}

void server_snapshot_work(struct server *server)
{
    stored_state_sync(server); /* an install or a repair may have come since the last batch */
    if (server->stored.has_failed)
        return;
    if (is_due(server))
        begin(server);
    if (server_snapshot_is_going_on(server))
        server_snapshot_note_disk_busy(server);
    /* Entries may be applied before they are durable here. A snapshot must not overtake the log. */
    if (server->snapshot.going_on && server->snapshot.index <= server->raft.log.durable_index)
        hand_over_what_is_due(server);
    server->snapshot.owed_ns = 0;
    const struct machine_ops *ops = server->machine->ops;
    server->snapshot.tidy_left = ops->tidy != NULL && ops->tidy(server->machine);
}

void server_snapshot_answer_waiting(struct server *server)
{
    struct command *command;
    while ((command = server->snapshot.waiting.first) != NULL &&
           command->wait_index <= server->raft.snapshot.last.index) {
        (void)command_list_take(&server->snapshot.waiting);
        buffer_clear(&server->answer);
        value_integer(&server->answer, (i64)server->raft.snapshot.last.index);
        server_answer(server, command, server->answer.data, server->answer.size);
    }
}

void server_snapshot_abandon(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    if (!self->going_on)
        return;
    server->machine->ops->snapshot_end(server->machine);
    snapshot_thread_give_up(&self->thread);
    self->going_on = false;
    self->order = 0;
}

void server_snapshot_drop_partial(struct server *server)
{
    struct raft *raft = &server->raft;
    const struct incoming_snapshot *incoming = &raft->incoming;
    if (incoming->received == incoming->name.size ||
        (!incoming->superseded && raft->leader != raft->self))
        return;
    install_failed(raft, incoming->order);
    snapshot_thread_drop_received(&server->snapshot.thread);
}

void server_snapshot_taken(struct server *server, u64 order, bool success)
{
    struct server_snapshot *self = &server->snapshot;
    if (order != self->order)
        return;
    self->order = 0;
    self->ending = false;
    server->disk_space.measure_ns = 0;
    if (success) {
        self->taken++;
        self->saved_s = u64_max(self->saved_s, self->saving_s);
        self->took_ns = clock_monotonic_ns() - self->begun_ns;
        self->unhindered_ns = self->took_ns - u64_min(self->took_ns, self->long_ns);
        self->taken_ns = self->begun_ns + self->took_ns;
        self->remove_due = true;
        corruption_clear(server);
        server_snapshot_answer_waiting(server);
        return;
    }
    if (self->going_on) {
        server->machine->ops->snapshot_end(server->machine);
        snapshot_thread_give_up(&self->thread);
    }
    self->going_on = false;
    self->failed++;
    self->failed_ns = clock_monotonic_ns();
    self->log_bytes = u64_max(self->log_bytes, enough_log(server)); /* still in no snapshot */
    self->retry_ns = clock_monotonic_ns() + RETRY_NS;
    if (atomic_load(&self->thread.mismatched) == order)
        corruption_note_mismatch(server);
    if (corruption_awaits_reload(server))
        return; /* clients get the snapshot that follows the reload */
    struct command *command;
    while ((command = command_list_take(&self->waiting)) != NULL)
        server_fail(server, command, COMMAND_NO_SNAPSHOT);
}

void server_snapshot_ask(struct server *server, struct command *command)
{
    struct server_snapshot *self = &server->snapshot;
    if (!can_take(server)) {
        server_fail(server, command, COMMAND_NO_SNAPSHOT);
        return;
    }
    command->wait_index = self->save.index; /* a snapshot in progress may predate a SAVE */
    command_list_put(&self->waiting, command);
    if (server_snapshot_is_going_on(server))
        return;
    if (!has_news(&server->raft)) {
        server_snapshot_answer_waiting(server);
        return;
    }
    /* Who asks does so now: perhaps what was in the way has been removed. */
    self->wanted = true;
    self->retry_ns = 0;
}

void server_snapshot_pin(struct server *server, struct command *command)
{
    struct server_snapshot *self = &server->snapshot;
    struct backup_order order = command_backup_order(command);
    struct entry_id last = order.last;
    bool is_complete = order.offset + u64_min(order.bytes_max, MIB) >= order.size;
    if (last.index != 0 && server->raft.divergence.own.verdict == DIGEST_DIVERGED) {
        server_fail(server, command, COMMAND_DIVERGED);
        return;
    }
    if (last.index != 0) {
        self->pinned = last;
        self->pinned_until_ns = clock_monotonic_ns() + (is_complete ? NS_PER_S : PINNED_NS);
    }
    if (order.archives) {
        self->archive_index = order.offset;
        self->archive_until_ns = clock_monotonic_ns() + ARCHIVE_HOLD_NS;
    }
    fetcher_order_backup(&server->fetcher, command);
}

/* ---- figures ---- */

const struct snapshot_syncs *server_snapshot_syncs(struct server *server)
{
    struct server_snapshot *self = &server->snapshot;
    snapshot_thread_fetch_syncs(&self->thread, &self->syncs);
    return &self->syncs;
}

void server_snapshot_reset_syncs(struct server *server)
{
    (void)server_snapshot_syncs(server);
    server->snapshot.syncs = (struct snapshot_syncs){0};
}
