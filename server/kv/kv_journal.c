/* kv_journal.c - undoes an entry whose commands or scripts exceed a limit.
 *
 * While the journal is active, the key space records each key's state before its first change, and
 * the tables of each flushed database. Change events and published messages are held back, so that
 * nobody observes an entry that is then undone.
 *
 * The journal takes over an item that is removed or replaced. It copies only one that is
 * overwritten in place, and of a changed expiry it records only the old time.
 *
 * Thread: the state machine's. */
#include "server/kv/kv_store.h"

enum { CAPACITY_KEPT = 64 * 1024 };

enum undo_kind {
    UNDO_CHANGED,
    UNDO_CREATED,
    UNDO_RETIMED,
    UNDO_UNBOUND,
    UNDO_FLUSHED,
    UNDO_RENEWED
};

struct undo {
    enum undo_kind kind;
    u8 number; /* FLUSHED */
    union {
        struct kv_item *item;         /* CREATED and RETIMED: without a value; UNBOUND: borrowed */
        struct kv_database *database; /* FLUSHED */
        struct kv_session *session;   /* RENEWED */
    };
    union {
        u64 removed;    /* the previous removal index of the key's group */
        u64 renewed_ns; /* the session's previous renewal */
    };
};

/* Followed by the key, and by the value unless it is in `block`. */
struct event {
    struct kv_change change; /* for a message: the channel as key, and kind 0 */
    struct block *block;
};

void kv_journal_begin(struct kv *kv)
{
    kv->journal.active = true;
    kv->journal.flushes = 0;
    kv->journal.shared_bytes = kv->journal.copies_charged = 0;
    kv->journal.changes_before = kv->forest.changes;
    kv->journal.cleared = kv->cleared;
}

static void record(struct kv *kv, const struct undo *undo)
{
    kv->journal.bytes += kv_level(kv)->record_bytes;
    buffer_append(&kv->journal.undo, undo, sizeof(*undo));
}

static void record_key(struct kv *kv, enum undo_kind kind, struct kv_item *item)
{
    const struct undo undo = {.kind = kind, .item = item, .removed = *kv_removal_of(kv, item)};
    buffer_append(&kv->journal.undo, &undo, sizeof(undo));
}

static void record_copy(struct kv *kv, enum undo_kind kind, struct kv_item *copy)
{
    copy->epoch = kv->epoch & KV_EPOCH_MASK; /* no snapshot needs it */
    kv->forest.debt_bytes += kv_item_memory(copy);
    record_key(kv, kind, copy);
}

static struct kv_item *copy_key(const struct kv_item *item, bool lives)
{
    struct kv_item *copy =
        kv_item_create(&(struct kv_argument){item->data, item->key_size}, 0, lives);
    copy->database = item->database;
    return copy;
}

static bool is_recorded(const struct kv *kv, const struct kv_item *item)
{
    return kv_item_written_by(item, kv->now.id.index) || kv_item_retimed(item) == kv->now.id.index;
}

/* A script pays for a copy at a key's first change, whether or not one is made. */
static void charge_change(struct kv *kv, const struct kv_item *item)
{
    kv->journal.kept_bytes += kv_level(kv)->change_bytes;
    if (!is_recorded(kv, item))
        kv->journal.bytes +=
            kv_level(kv)->record_bytes + (u64)item->key_size + u64_min(item->size, KV_APART_MIN);
}

void kv_journal_created(struct kv *kv, const struct kv_item *item)
{
    kv->journal.kept_bytes += kv_level(kv)->change_bytes;
    kv->journal.bytes += kv_level(kv)->record_bytes + (u64)item->key_size;
    record_copy(kv, UNDO_CREATED, copy_key(item, false));
}

void kv_journal_overwritten(struct kv *kv, const struct kv_item *item)
{
    charge_change(kv, item);
    if (!kv_item_written_by(item, kv->now.id.index))
        record_copy(kv, UNDO_CHANGED, kv_item_clone(item));
}

void kv_journal_retimed(struct kv *kv, const struct kv_item *item)
{
    charge_change(kv, item);
    if (is_recorded(kv, item))
        return;
    struct kv_item *saved = copy_key(item, true);
    *kv_item_life(saved) =
        (struct kv_life){.due_ms = kv_item_due(item), .retimed = kv_item_retimed(item)};
    record_copy(kv, UNDO_RETIMED, saved);
}

bool kv_journal_take(struct kv *kv, struct kv_item *item)
{
    charge_change(kv, item);
    if (kv_item_written_by(item, kv->now.id.index))
        return false; /* an earlier record restores the key */
    record_key(kv, UNDO_CHANGED, item);
    return true;
}

void kv_journal_unbound(struct kv *kv, struct kv_item *item)
{
    record(kv, &(struct undo){.kind = UNDO_UNBOUND, .item = item});
}

void kv_journal_flushed(struct kv *kv, u8 number)
{
    kv->journal.bytes += KV_TABLES * 32;
    kv->journal.flushes++;
    struct kv_database *saved = memory_alloc(sizeof(*saved));
    *saved = kv->databases[number];
    record(kv, &(struct undo){.kind = UNDO_FLUSHED, .number = number, .database = saved});
}

void kv_journal_renewed(struct kv *kv, struct kv_session *session)
{
    record(kv, &(struct undo){.kind = UNDO_RENEWED,
                              .session = session,
                              .renewed_ns = session->due_ns - session->ttl_ns});
}

/* Which leaves are copied depends on the shape of a tree, so each change counts as one. Half of
 * this bound is charged: changes often share a leaf, and clients/requests/budgets.c allows for the
 * rest. */
u64 kv_journal_copies_after(const struct kv *kv, u64 changes)
{
    const struct kv_journal *journal = &kv->journal;
    if (!journal->active || !kv_level(kv)->charges_undo_copies)
        return 0;
    changes += kv->forest.changes - journal->changes_before;
    return u64_min(journal->shared_bytes, changes * kv_level(kv)->leaf_bytes) / 2 -
           journal->copies_charged;
}

u64 kv_journal_copies(struct kv *kv)
{
    u64 bytes = kv_journal_copies_after(kv, 0);
    kv->journal.copies_charged += bytes;
    return bytes;
}

void kv_journal_scripts(struct kv *kv)
{
    if (kv->journal.has_scripts || !kv_level(kv)->undoes_refusals)
        return;
    kv->journal.has_scripts = true;
    kv->journal.scripts = kv_scripts_copy(&kv->scripts);
}

void kv_show_messages(const struct kv *kv)
{
    struct kv_view *view = kv->view;
    if (view == NULL || view->messages_replaced == NULL ||
        view->message_count == kv->messages.count)
        return;
    view->message_count = kv->messages.count;
    view->messages_replaced(view->context, &kv->messages);
}

static void publish(struct kv *kv, const struct kv_change *change)
{
    struct kv_message message = {.channel = change->key,
                                 .text = change->value,
                                 .sharded = change->command == KV_RAFT_SPUBLISH,
                                 .index = change->revision};
    kv_show_messages(kv);
    if (kv_level(kv)->counts_messages) {
        message.number = ++kv->messages.count;
        kv_channels_note(&kv->messages.channels, &message.channel, message.sharded, message.number);
    }
    if (kv->view == NULL || kv->view->publish == NULL)
        return;
    kv->view->message_count = kv->messages.count;
    kv->view->publish(kv->view->context, &message);
}

static void deliver(struct kv *kv, const struct kv_change *change, struct block *block)
{
    if (change->kind != 0)
        kv_history_note(kv->history, change, block);
    else
        publish(kv, change);
}

void kv_emit(struct kv *kv, const struct kv_change *change, struct block *block)
{
    if (!kv->journal.active) {
        deliver(kv, change, block);
        return;
    }
    const struct event event = {*change, block != NULL ? block_hold(block) : NULL};
    buffer_append(&kv->journal.events, &event, sizeof(event));
    buffer_append(&kv->journal.events, change->key.data, change->key.size);
    if (block == NULL)
        buffer_append(&kv->journal.events, change->value.data, change->value.size);
}

static void end_events(struct kv *kv, bool commits)
{
    const struct buffer *events = &kv->journal.events;
    for (size_t at = 0; at < events->size;) {
        size_t before = at;
        struct event event;
        memcpy(&event, events->data + at, sizeof(event));
        event.change.key.data = events->data + at + sizeof(event);
        at += sizeof(event) + event.change.key.size;
        if (event.block == NULL) {
            event.change.value.data = events->data + at;
            at += event.change.value.size;
        }
        if (commits)
            deliver(kv, &event.change, event.block);
        block_release(event.block);
        bool may_have_waited = commits && event.change.kind == 0; /* in view->publish */
        kv_forest_note_progress(&kv->forest, before, at + (may_have_waited ? KV_PROGRESS_WORK : 0));
    }
}

static void commit(struct kv *kv, const struct undo *undo)
{
    if (undo->kind == UNDO_FLUSHED) {
        kv_log_flush(kv, undo->number, undo->database->count);
        kv_retire_tables(kv, undo->number, undo->database->tables);
        memory_free(undo->database);
    } else if (undo->kind != UNDO_UNBOUND && undo->kind != UNDO_RENEWED) {
        kv_retire_item(kv, undo->item);
    }
}

static void roll_back(struct kv *kv, const struct undo *undo)
{
    switch (undo->kind) {
    case UNDO_CHANGED:
    case UNDO_CREATED:
        *kv_removal_of(kv, undo->item) = undo->removed;
        kv_revert_key(kv, undo->item, undo->kind == UNDO_CHANGED);
        break;
    case UNDO_RETIMED:
        kv_revert_life(kv, undo->item);
        break;
    case UNDO_UNBOUND:
        kv_revert_binding(kv, undo->item);
        break;
    case UNDO_RENEWED:
        kv_sessions_renew(&kv->sessions, undo->session, undo->renewed_ns);
        break;
    case UNDO_FLUSHED:
        kv_revert_database(kv, undo->number, undo->database);
        memory_free(undo->database);
        break;
    }
}

static void commit_removals(struct kv *kv)
{
    const struct kv_removal *removals = (const void *)kv->journal.removed.data;
    for (size_t i = 0; i < kv->journal.removed.size / sizeof(*removals); i++)
        kv_removals_add(&kv->removals, removals[i]);
}

static void end_scripts(struct kv *kv, bool commits)
{
    if (!kv->journal.has_scripts)
        return;
    kv->journal.has_scripts = false;
    kv_scripts_clear(commits ? &kv->journal.scripts : &kv->scripts);
    if (!commits)
        kv->scripts = kv->journal.scripts;
}

static void reset(struct buffer *buffer)
{
    buffer_clear(buffer);
    if (buffer->capacity > CAPACITY_KEPT)
        buffer_deinit(buffer);
}

void kv_journal_end(struct kv *kv, bool commits)
{
    struct kv_journal *journal = &kv->journal;
    const struct undo *records = (const void *)journal->undo.data;
    size_t count = journal->undo.size / sizeof(*records);
    journal->active = false;
    for (size_t i = 0; i < count; i++) {
        if (commits)
            commit(kv, &records[i]);
        else
            roll_back(kv, &records[count - 1 - i]);
        kv_forest_note_progress(&kv->forest, i * kv_level(kv)->record_bytes,
                                (i + 1) * kv_level(kv)->record_bytes);
    }
    if (commits)
        commit_removals(kv);
    else
        kv->cleared = journal->cleared;
    end_scripts(kv, commits);
    end_events(kv, commits);
    (void)kv_garbage_free(kv, (u32)u64_min(2 * count, UINT32_MAX));
    reset(&journal->undo);
    reset(&journal->events);
    reset(&journal->removed);
}
