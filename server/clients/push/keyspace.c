/* keyspace.c - see keyspace.h. */
#include "server/clients/push/keyspace.h"

#include <inttypes.h>

#include "common/clock.h"

enum { PACE_MS = 1 }; /* changes are looked for so often, while there are any */

/* What a round of the port may take for this; then clients get their turn. */
#define SLICE_NS (2 * NS_PER_MS)

/* ---- events ---- */

static void publish(struct keyspace *keyspace, const char *prefix, const struct kv_argument *name,
                    const struct kv_argument *message)
{
    struct buffer *channel = &keyspace->channel;
    buffer_clear(channel);
    buffer_append_format(channel, "__%s@%u__:", prefix, keyspace->database);
    buffer_append(channel, name->data, name->size);
    const struct kv_argument to = {channel->data, (u32)channel->size};
    (void)pubsub_deliver(keyspace->pubsub, &to, message, false);
}

static void tell_named(struct keyspace *keyspace, u32 wanted, u32 class,
                       const struct kv_argument *name, const struct kv_argument *key)
{
    if ((wanted & class) == 0)
        return;
    if ((wanted & CLASS_KEYSPACE) != 0)
        publish(keyspace, "keyspace", key, name);
    if ((wanted & CLASS_KEYEVENT) != 0)
        publish(keyspace, "keyevent", name, key);
}

static void tell_event(struct keyspace *keyspace, u32 wanted, u32 class, const char *event,
                       const struct kv_argument *key)
{
    const struct kv_argument name = {(const u8 *)event, (u32)strlen(event)};
    tell_named(keyspace, wanted, class, &name, key);
}

static bool renames(const struct kv_change *change)
{
    return change->command == KV_RENAME || change->command == KV_RENAMENX ||
           change->command == KV_MOVE;
}

static void tell_set(struct keyspace *keyspace, u32 wanted, const struct kv_change *change)
{
    /* In Redis a key that is copied or renamed to is removed first, so it always is a new one. */
    if (change->is_new || renames(change) || change->command == KV_COPY)
        tell_event(keyspace, wanted, CLASS_NEW, "new", &change->key);
    if (renames(change)) {
        keyspace->renamed_database = change->database;
        buffer_clear(&keyspace->renamed);
        buffer_append(&keyspace->renamed, change->key.data, change->key.size);
    } else if (change->command == KV_COPY) {
        tell_event(keyspace, wanted, CLASS_GENERIC, "copy_to", &change->key);
    } else if (change->kind == KV_CHANGE_MODIFIED) {
        static const u32 classes[KV_TYPES] = {
            [KV_TYPE_STRING] = CLASS_STRING, [KV_TYPE_LIST] = CLASS_LIST,
            [KV_TYPE_HASH] = CLASS_HASH,     [KV_TYPE_SET] = CLASS_SET,
            [KV_TYPE_ZSET] = CLASS_ZSET,     [KV_TYPE_STREAM] = CLASS_STREAM};
        if (change->value.size > 0) /* as in Redis, deliveries and acknowledgements have no event */
            tell_named(keyspace, wanted, classes[change->type], &change->value, &change->key);
    } else {
        const char *event =
            change->command != KV_NONE ? kv_command_info(change->command)->event : NULL;
        tell_event(keyspace, wanted, CLASS_STRING, event != NULL ? event : "set", &change->key);
    }
}

/* The machine notes what a key is renamed to before it removes the old one. */
static void tell_removed(struct keyspace *keyspace, u32 wanted, const struct kv_change *change)
{
    const struct buffer *renamed = &keyspace->renamed;
    if (!renames(change)) {
        tell_event(keyspace, wanted, CLASS_GENERIC, "del", &change->key);
        return;
    }
    const struct kv_argument to = {renamed->data, (u32)renamed->size};
    bool moves = change->command == KV_MOVE;
    tell_event(keyspace, wanted, CLASS_GENERIC, moves ? "move_from" : "rename_from", &change->key);
    keyspace->database = keyspace->renamed_database;
    tell_event(keyspace, wanted, CLASS_GENERIC, moves ? "move_to" : "rename_to", &to);
}

static void tell_change(struct keyspace *keyspace, const struct kv_change *change)
{
    u32 wanted = change->revision > keyspace->from ? change->wanted : 0;
    keyspace->database = change->database;
    switch (change->kind) {
    case KV_CHANGE_SET:
    case KV_CHANGE_MODIFIED:
        tell_set(keyspace, wanted, change);
        return;
    case KV_CHANGE_REMOVED:
        tell_removed(keyspace, wanted, change);
        return;
    case KV_CHANGE_ENDED:
        tell_event(keyspace, wanted, CLASS_EXPIRED, "expired", &change->key);
        return;
    case KV_CHANGE_EVICTED:
        tell_event(keyspace, wanted, CLASS_EVICTED, "evicted", &change->key);
        return;
    case KV_CHANGE_EXPIRES:
        tell_event(keyspace, wanted, CLASS_GENERIC, "expire", &change->key);
        return;
    case KV_CHANGE_PERSISTS:
        tell_event(keyspace, wanted, CLASS_GENERIC, "persist", &change->key);
        return;
    case KV_CHANGE_CLEARED:
        return; /* nor does Redis tell of that */
    }
    UNREACHABLE();
}

/* ---- the history ---- */

/* All changes through this revision are told, or nobody listened. */
static void note_done(struct keyspace *keyspace, u64 through)
{
    keyspace->revision = u64_max(keyspace->revision, through);
    if (keyspace->revision >= atomic_load(&keyspace->wanted_through))
        keyspace->on = false;
}

/* Finds the place to go on at; some may be forgotten by now. */
static void find_place(struct keyspace *keyspace)
{
    struct push *push = keyspace->pubsub->push;
    u64 oldest = kv_history_oldest(keyspace->history);
    if (keyspace->revision < oldest) {
        if (keyspace->revision > 0)
            REPORT_LIMITED(push->report, &push->slow_lines, REPORT_WARN, "clients",
                           "keyspace notifications skipped for revisions %" PRIu64 " to %" PRIu64
                           ": the changes were compacted before delivery (watch-history-bytes) or "
                           "arrived in a snapshot",
                           keyspace->revision + 1, oldest);
        pubsub_note_gap(keyspace->pubsub, &(struct kv_argument){(const u8 *)"__key", 5},
                        UINT64_MAX);
        keyspace->revision = oldest;
    }
    keyspace->placed = kv_history_find(keyspace->history, keyspace->revision, &keyspace->mark);
}

/* Tells the next changes for as long as there is time. Returns whether that was all. */
static bool tell_some(struct keyspace *keyspace, struct kv_reader *reader)
{
    u64 end_ns = clock_monotonic_ns() + SLICE_NS;
    struct kv_change change;
    while (kv_reader_next(reader, &change)) {
        tell_change(keyspace, &change);
        keyspace->revision = change.revision;
        if (clock_monotonic_ns() >= end_ns) /* one may take long: there may be many patterns */
            return false;
    }
    return !reader->gone;
}

static void tell(struct keyspace *keyspace)
{
    struct kv_reader reader;
    if (!keyspace->placed)
        find_place(keyspace);
    keyspace->more = !kv_reader_begin(&reader, keyspace->history, keyspace->mark) ||
                     !tell_some(keyspace, &reader);
    keyspace->mark = reader.mark;
    keyspace->placed = keyspace->placed && !reader.gone;
    if (!keyspace->more)
        note_done(keyspace, reader.through);
    kv_reader_end(&reader);
}

/* ---- what is wanted ---- */

void keyspace_select(struct keyspace *keyspace, u32 classes, u64 revision)
{
    bool were_any = atomic_load(&keyspace->wanted_through) == UINT64_MAX;
    kv_history_mark_wanted(keyspace->history, classes);
    if (classes == 0 && were_any) {
        atomic_store(&keyspace->wanted_through, revision);
    } else if (classes != 0 && !were_any) {
        atomic_store(&keyspace->wanted_after, revision);
        atomic_store(&keyspace->wanted_through, UINT64_MAX);
    }
}

void keyspace_deinit(struct keyspace *keyspace)
{
    buffer_deinit(&keyspace->channel);
    buffer_deinit(&keyspace->renamed);
}

/* Whether there may be anything to tell. */
static bool is_on(struct keyspace *keyspace)
{
    if (!keyspace->on && atomic_load(&keyspace->wanted_through) > keyspace->revision) {
        keyspace->on = keyspace->more = true;
        keyspace->placed = false;
        keyspace->from = atomic_load(&keyspace->wanted_after);
        keyspace->revision = u64_max(keyspace->revision, keyspace->from);
    }
    return keyspace->on;
}

static bool anybody_listens(const struct keyspace *keyspace)
{
    return subscribers_topics(&keyspace->pubsub->subscribers, TOPIC_CHANNEL) > 0 ||
           subscribers_topics(&keyspace->pubsub->subscribers, TOPIC_PATTERN) > 0;
}

/* ---- the port's rounds ---- */

void keyspace_work(struct keyspace *keyspace)
{
    keyspace->awaits = false;
    if (!is_on(keyspace))
        return;
    u64 looked_before = keyspace->looked;
    keyspace->looked = kv_history_through(keyspace->history);
    if (!anybody_listens(keyspace)) {
        note_done(keyspace, keyspace->looked);
        keyspace->placed = keyspace->more = false;
    } else if (keyspace->more || keyspace->looked != looked_before) {
        tell(keyspace);
    } else {
        /* Nothing has come for a while: from now on the port need not look. */
        keyspace->awaits = kv_history_await(keyspace->history, keyspace->looked);
    }
}

int keyspace_timeout_ms(const struct keyspace *keyspace)
{
    if (!keyspace->on || !anybody_listens(keyspace))
        return -1;
    if (keyspace->more)
        return 0;
    return keyspace->awaits ? -1 : PACE_MS;
}

u64 keyspace_read_through(const struct keyspace *keyspace)
{
    if (!keyspace->on || !anybody_listens(keyspace))
        return UINT64_MAX;
    /* A slice can end within a revision. */
    return keyspace->revision - (keyspace->more && keyspace->revision > 0 ? 1 : 0);
}
