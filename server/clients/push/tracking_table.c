/* tracking_table.c - see tracking_table.h. */
#include "server/clients/push/tracking_table.h"

#include "common/clock.h"
#include "common/sockets.h"
#include "common/value.h"

/* Two separate namespaces of exact names. */
#define KEYS     TOPIC_CHANNEL
#define PREFIXES TOPIC_SHARD

#define REPEAT_NS NS_PER_S
#define ALL_KEYS  UINT32_MAX /* as the size of a key in tracker.reads */

enum {
    READ_HEADER_SIZE = 12,
    SLICE_STEPS = 16 * 1024, /* changes, prefixes and trackers visited in one round */
    BATCH_BYTES_MAX = 64 * 1024
};

/* ---- registrations ---- */

static void forget_key(struct tracking_table *table, struct tracker *tracker,
                       const struct kv_argument *key)
{
    u64 before = tracker->keys.memory;
    table->items -= subscribers_remove(&table->topics, &tracker->keys, KEYS, key);
    table->bytes -= before - tracker->keys.memory;
}

static void forget_keys(struct tracking_table *table, struct tracker *tracker)
{
    table->items -= tracker->keys.count[KEYS];
    table->bytes -= tracker->keys.memory;
    subscribers_remove_all(&table->topics, &tracker->keys);
}

static struct slot_range *reads_of(const struct tracking_table *table,
                                   const struct tracker *tracker, const struct kv_argument *key)
{
    return subscribers_slots(&table->topics, &tracker->keys, KEYS, key);
}

static void send_key(struct tracking_table *table, struct tracker *tracker,
                     const struct kv_argument *key)
{
    buffer_clear(&table->encoded);
    value_bytes(&table->encoded, key->data, key->size);
    table->ops->invalidate(tracker, &table->encoded, 1);
}

/* Reads in flight get their invalidation from tracking_table_settle. */
static void cancel_key(struct tracking_table *table, struct tracker *tracker,
                       const struct kv_argument *key)
{
    if (!tracker->is_broadcast && reads_of(table, tracker, key)->first < tracker->settled)
        send_key(table, tracker, key);
    forget_key(table, tracker, key);
}

static void invalidate_all(struct tracking_table *table)
{
    for (struct tracker *tracker = table->first; tracker != NULL; tracker = tracker->next) {
        forget_keys(table, tracker);
        table->ops->invalidate(tracker, NULL, 0);
    }
}

static bool is_over_limit(const struct tracking_table *table)
{
    return table->bytes > table->bytes_max ||
           (table->keys_max != 0 && tracking_table_keys(table) > table->keys_max);
}

/* Evicts the oldest key of a tracker that has at least the average number. */
static void evict(struct tracking_table *table)
{
    struct tracker *victim = table->victim;
    while (victim == NULL || (u64)victim->keys.count[KEYS] * table->count < table->items)
        victim = victim == NULL ? table->first : victim->next;
    table->victim = victim;
    struct kv_argument key;
    if (subscriber_oldest(&victim->keys, KEYS, &key))
        cancel_key(table, victim, &key);
}

/* ---- trackers ---- */

void tracking_table_init(struct tracking_table *table, struct kv_history *history,
                         const struct tracker_ops *ops)
{
    *table = (struct tracking_table){.history = history, .ops = ops, .bytes_max = UINT64_MAX};
    subscribers_init(&table->topics);
}

void tracking_table_deinit(struct tracking_table *table)
{
    ASSERT(table->count == 0 && table->items == 0 && table->bytes == 0);
    subscribers_deinit(&table->topics);
    buffer_deinit(&table->found);
    buffer_deinit(&table->batched);
    buffer_deinit(&table->encoded);
}

static void skip_to_end(struct tracking_table *table)
{
    table->through = kv_history_through(table->history);
    table->has_mark = kv_history_find(table->history, table->through, &table->mark);
    table->has_more = true;
}

void tracking_table_add(struct tracking_table *table, struct tracker *tracker)
{
    if (table->count++ == 0) {
        kv_history_track_expiry(table->history, true);
        table->is_stale = false;
        skip_to_end(table);
    }
    tracker->next = table->first;
    if (tracker->next != NULL)
        tracker->next->previous = tracker;
    table->first = tracker;
}

void tracking_table_remove(struct tracking_table *table, struct tracker *tracker)
{
    forget_keys(table, tracker);
    subscribers_remove_all(&table->topics, &tracker->prefixes);
    buffer_deinit(&tracker->reads);
    if (tracker->previous != NULL)
        tracker->previous->next = tracker->next;
    else
        table->first = tracker->next;
    if (tracker->next != NULL)
        tracker->next->previous = tracker->previous;
    table->victim = NULL;
    if (--table->count == 0 && table->history != NULL)
        kv_history_track_expiry(table->history, false);
}

void tracking_table_add_prefix(struct tracking_table *table, struct tracker *tracker,
                               const struct kv_argument *prefix)
{
    (void)subscribers_add(&table->topics, &tracker->prefixes, PREFIXES, prefix);
}

/* ---- reads ---- */

struct prefix_search {
    const struct kv_argument *key;
    bool found;
};

static void compare_prefix(void *context, const struct kv_argument *prefix)
{
    struct prefix_search *search = context;
    search->found |= key_has_prefix(search->key, prefix);
}

static void queue_read(struct tracker *tracker, u64 slot, u32 size)
{
    u8 header[READ_HEADER_SIZE];
    store_u64(header, slot);
    store_u32(header + 8, size);
    buffer_append(&tracker->reads, header, sizeof(header));
}

static size_t queued_size(const u8 *header)
{
    return READ_HEADER_SIZE + (load_u32(header + 8) == ALL_KEYS ? 0 : (size_t)load_u32(header + 8));
}

void tracking_table_read_unknown(struct tracker *tracker, u64 slot)
{
    queue_read(tracker, slot, ALL_KEYS);
}

void tracking_table_read(struct tracking_table *table, struct tracker *tracker,
                         const struct kv_argument *key, u64 slot)
{
    struct prefix_search search = {.key = key, .found = !tracker->is_broadcast};
    tracker_each_prefix(tracker, compare_prefix, &search);
    if (!search.found)
        return;
    queue_read(tracker, slot, key->size);
    buffer_append(&tracker->reads, key->data, key->size);
    if (table->is_stale)
        return;
    u64 before = tracker->keys.memory;
    bool is_new = subscribers_add(&table->topics, &tracker->keys, KEYS, key);
    table->items += is_new;
    table->bytes += tracker->keys.memory - before;
    struct slot_range *reads = reads_of(table, tracker, key);
    *reads = is_new ? (struct slot_range){slot, slot}
                    : (struct slot_range){u64_min(reads->first, slot), u64_max(reads->last, slot)};
    for (u32 i = 0; i < SLICE_STEPS && is_over_limit(table); i++)
        evict(table);
}

void tracking_table_settle(struct tracking_table *table, struct tracker *tracker, u64 first)
{
    struct buffer *queue = &tracker->reads;
    tracker->settled = first;
    while (tracker->reads_start < queue->size) {
        const u8 *header = queue->data + tracker->reads_start;
        u64 slot = load_u64(header);
        if (slot >= first)
            break;
        const struct kv_argument key = {header + READ_HEADER_SIZE, load_u32(header + 8)};
        tracker->reads_start += queued_size(header);
        if (key.size == ALL_KEYS) {
            table->ops->invalidate(tracker, NULL, 0);
            continue;
        }
        const struct slot_range *reads = reads_of(table, tracker, &key);
        if (reads == NULL || reads->first > slot)
            send_key(table, tracker, &key);
        else if (tracker->is_broadcast && reads->last == slot)
            forget_key(table, tracker, &key);
    }
    if (tracker->reads_start == queue->size) {
        buffer_deinit(queue);
        tracker->reads_start = 0;
    } else if (tracker->reads_start > queue->size / 2) {
        buffer_drop_front(queue, tracker->reads_start);
        tracker->reads_start = 0;
    }
}

/* ---- changes ---- */

struct notification {
    struct tracking_table *table;
    const struct kv_change *change;
};

/* An entry first expires keys, which is not the doing of its client. */
static bool is_own(const struct tracking_table *table, struct tracker *tracker,
                   const struct kv_change *change, u64 *slot)
{
    bool expired = change->kind == KV_CHANGE_ENDED ||
                   (change->kind == KV_CHANGE_MODIFIED && change->command == KV_NONE);
    return !expired && table->ops->wrote(tracker, change->revision, slot);
}

static void send_batch(const struct tracking_table *table, struct tracker *tracker)
{
    if (tracker->batch_count > 0)
        table->ops->invalidate(tracker, &tracker->batch, tracker->batch_count);
    buffer_deinit(&tracker->batch);
    tracker->batch_count = 0;
    tracker->batch_last = 0;
}

static void send_batches(struct tracking_table *table)
{
    struct tracker **trackers = (void *)table->batched.data;
    for (size_t i = 0; i < table->batched.size / sizeof(struct tracker *); i++) {
        send_batch(table, trackers[i]);
        trackers[i]->is_batched = false;
    }
    buffer_clear(&table->batched);
}

static void add_to_batch(void *context, struct subscriber *subscriber,
                         const struct kv_argument *pattern)
{
    (void)pattern;
    const struct notification *notification = context;
    struct tracking_table *table = notification->table;
    const struct kv_argument *key = &notification->change->key;
    struct tracker *tracker = CONTAINER_OF(subscriber, struct tracker, prefixes);
    u64 slot = 0;
    if (!table->ops->may_read(tracker, key) ||
        (tracker->skips_own && is_own(table, tracker, notification->change, &slot)))
        return;
    struct buffer *batch = &tracker->batch;
    size_t start = batch->size;
    value_bytes(batch, key->data, key->size);
    size_t size = batch->size - start;
    if (size == start - tracker->batch_last &&
        memcmp(batch->data + tracker->batch_last, batch->data + start, size) == 0) {
        batch->size = start; /* SET with EX, for example, is two changes */
        return;
    }
    tracker->batch_last = start;
    tracker->batch_count++;
    if (!tracker->is_batched)
        buffer_append(&table->batched, &tracker, sizeof(struct tracker *));
    tracker->is_batched = true;
    if (batch->size >= BATCH_BYTES_MAX)
        send_batch(table, tracker);
}

struct broadcast {
    struct notification notification;
    u64 steps;
};

static void broadcast_under(void *context, const struct kv_argument *prefix)
{
    struct broadcast *broadcast = context;
    struct notification *notification = &broadcast->notification;
    broadcast->steps++;
    if (key_has_prefix(&notification->change->key, prefix))
        broadcast->steps += subscribers_visit(&notification->table->topics, PREFIXES, prefix,
                                              add_to_batch, notification);
}

static void collect(void *context, struct subscriber *subscriber, const struct kv_argument *pattern)
{
    (void)pattern;
    const struct tracker *tracker = CONTAINER_OF(subscriber, struct tracker, keys);
    buffer_append(context, &tracker, sizeof(struct tracker *));
}

/* A registration outlives the client's own write if NOLOOP asks for that, or if all its reads were
 * sent after the write. */
static bool is_unaffected(const struct tracking_table *table, struct tracker *tracker,
                          const struct kv_change *change)
{
    u64 first = reads_of(table, tracker, &change->key)->first;
    u64 slot = 0;
    return (tracker->skips_own || first >= tracker->settled) &&
           is_own(table, tracker, change, &slot) && (tracker->skips_own || first > slot);
}

/* Returns the steps that it took. */
static u64 process(struct tracking_table *table, const struct kv_change *change)
{
    if (change->kind == KV_CHANGE_CLEARED) {
        if (table->flushed != change->revision) { /* FLUSHALL is one change for each database */
            send_batches(table);
            invalidate_all(table);
        }
        table->flushed = change->revision;
        return table->count;
    }
    buffer_clear(&table->found);
    u32 count = subscribers_visit(&table->topics, KEYS, &change->key, collect, &table->found);
    struct tracker **trackers = (void *)table->found.data;
    for (u32 i = 0; i < count; i++)
        if (!is_unaffected(table, trackers[i], change))
            cancel_key(table, trackers[i], &change->key);
    struct broadcast broadcast = {{table, change}, 1 + (u64)count};
    subscribers_each_channel(&table->topics, PREFIXES, broadcast_under, &broadcast);
    return broadcast.steps;
}

/* Returns false if changes were compacted, or the state was replaced. */
static bool process_slice(struct tracking_table *table)
{
    struct kv_reader reader;
    struct kv_change change = {0};
    u64 steps = 0;
    bool has_place = kv_reader_begin(&reader, table->history, table->mark);
    while (has_place && steps < SLICE_STEPS && kv_reader_next(&reader, &change))
        steps += process(table, &change);
    kv_reader_end(&reader);
    send_batches(table);
    table->mark = reader.mark;
    table->has_more = steps >= SLICE_STEPS;
    table->through = table->has_more ? change.revision - 1 : reader.through;
    return !reader.gone;
}

/* Cancels the registrations from this slot that the changes after `revision` affect. Returns false
 * if those changes are gone, too many, or include a flush. */
static bool catch_up(struct tracking_table *table, struct tracker *tracker, u64 revision, u64 slot)
{
    struct kv_mark mark;
    if (revision > table->through)
        return true;
    if (!kv_history_find(table->history, revision, &mark))
        return false;
    struct kv_reader reader;
    struct kv_change change;
    bool is_known = kv_reader_begin(&reader, table->history, mark);
    u64 last = table->through + table->has_more;
    for (u32 steps = 0; is_known && kv_reader_next(&reader, &change) && change.revision <= last;) {
        is_known = change.kind != KV_CHANGE_CLEARED && ++steps < SLICE_STEPS;
        const struct slot_range *reads = is_known ? reads_of(table, tracker, &change.key) : NULL;
        if (reads != NULL && reads->first == slot && !is_unaffected(table, tracker, &change))
            forget_key(table, tracker, &change.key);
    }
    kv_reader_end(&reader);
    return is_known && !reader.gone;
}

void tracking_table_read_reported(struct tracking_table *table, struct tracker *tracker,
                                  const struct kv_read_report *report, u64 slot)
{
    struct buffer *queue = &tracker->reads;
    size_t at = tracker->reads_start;
    while (at < queue->size && load_u64(queue->data + at) <= slot)
        at += queued_size(queue->data + at);
    struct buffer later = {0}; /* the queue stays ordered by slot */
    if (at < queue->size)
        buffer_append(&later, queue->data + at, queue->size - at);
    queue->size = at;
    struct kv_argument key;
    for (struct kv_argument keys = report->keys; kv_reads_next(&keys, &key);) {
        const struct slot_range *reads = reads_of(table, tracker, &key);
        if (reads == NULL || reads->first != slot) /* otherwise it is a repetition */
            tracking_table_read(table, tracker, &key, slot);
    }
    if (report->keys.size == 0)
        tracking_table_read_unknown(tracker, slot);
    else if (!catch_up(table, tracker, report->revision, slot))
        for (struct kv_argument keys = report->keys; kv_reads_next(&keys, &key);)
            if (reads_of(table, tracker, &key) != NULL)
                cancel_key(table, tracker, &key);
    buffer_append(queue, later.data, later.size);
    buffer_deinit(&later);
}

/* Broadcast clients may cache what they read on other connections, so their invalidation repeats.
 */
static void check_staleness(struct tracking_table *table, u64 now_ns, u64 stale_from_ns)
{
    bool was_stale = table->is_stale;
    table->is_stale = now_ns >= stale_from_ns;
    if (!table->is_stale || (was_stale && now_ns < table->repeat_ns))
        return;
    table->repeat_ns = now_ns + REPEAT_NS;
    if (!was_stale) {
        invalidate_all(table);
        return;
    }
    for (struct tracker *tracker = table->first; tracker != NULL; tracker = tracker->next)
        if (tracker->is_broadcast)
            table->ops->invalidate(tracker, NULL, 0);
}

void tracking_table_work(struct tracking_table *table, u64 now_ns, u64 stale_from_ns)
{
    if (table->count == 0)
        return;
    check_staleness(table, now_ns, stale_from_ns);
    /* Before the slice: a repair can replace the state without a new revision. */
    (void)kv_history_await(table->history, table->through);
    if (!table->has_mark || !process_slice(table)) {
        skip_to_end(table);
        invalidate_all(table);
    }
    for (u32 i = 0; i < SLICE_STEPS && is_over_limit(table); i++)
        evict(table);
}

int tracking_table_timeout_ms(const struct tracking_table *table, u64 now_ns, u64 stale_from_ns)
{
    if (table->count == 0)
        return -1;
    if (table->has_more || is_over_limit(table))
        return 0;
    /* Bounded, because the deadline can move forward without an event. */
    u64 due_ns = table->is_stale ? table->repeat_ns : u64_min(stale_from_ns, now_ns + REPEAT_NS);
    return poller_timeout_ms(due_ns, now_ns);
}
