/* kv_execute_deliveries.c - XREADGROUP, and RAFT.XREADY, which tells whether it would deliver.
 *
 * A read that finds no new entry changes nothing, not even its consumer, as in Redis 7.0. So the
 * client port can replace it with RAFT.XREADY, which does not go through the log. */
#include "server/kv/commands/kv_execute_streams.h"

enum {
    UPDATES_PER_STREAM = 12,
    UPDATES_PER_ENTRY = 4,
    PENDING_BYTES = 80, /* of memory per entry, about */
    STREAM_REPLY_BYTES = 3 * VALUE_AROUND_SIZE
};

#define NO_GROUP_CONTEXT " in XREADGROUP with GROUP option"
#define MEANINGLESS_ID                                                                           \
    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of " \
    "this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID "    \
    "would just return an empty result set."

/* The part of a read that concerns one stream. */
struct delivery {
    const struct execution *execution;
    const struct kv_group_read *read;
    struct kv_handle stream;
    struct kv_group group;
    bool is_history;           /* it repeats the consumer's pending entries */
    struct kv_stream_id after; /* only in that case */
    u64 first;                 /* otherwise, the rank of the first undelivered entry */

    u64 count; /* of the entries that were selected */
    u64 bytes; /* of their reply, at most */
};

static bool open_delivery(const struct execution *execution, const struct kv_group_read *read,
                          u32 number, struct delivery *delivery)
{
    u32 position = read->first_key + read->keys + number;
    const struct kv_argument *id = &execution->arguments[position];
    *delivery = (struct delivery){.execution = execution, .read = read, .after = KV_STREAM_ID_MAX};
    if (!kv_group_open(execution, read->first_key + number, read->group, NO_GROUP_CONTEXT,
                       &delivery->stream, &delivery->group) ||
        !kv_passes(execution, kv_word_is(id, "$") ? MEANINGLESS_ID : NULL) ||
        (!kv_word_is(id, ">") && !kv_stream_parse_id(execution, position, &delivery->after)))
        return false;
    delivery->is_history = kv_stream_id_is_less(delivery->after, KV_STREAM_ID_MAX);
    if (!delivery->is_history)
        delivery->first = kv_stream_count_below(&delivery->stream, delivery->group.delivered, true);
    return true;
}

static bool is_ready(const struct delivery *delivery)
{
    return delivery->is_history || delivery->first < kv_collection_count(&delivery->stream.value);
}

/* Checks all arguments, and counts the streams that have a reply. Leaves the first open. */
static bool survey(const struct execution *execution, struct kv_group_read *read,
                   struct delivery *first, u32 *ready)
{
    if (!kv_passes(execution, kv_group_read_parse(execution->arguments, execution->count, read)))
        return false;
    u64 name_visits = ((u64)read->group->size + read->consumer->size) / KV_VISIT_WORK;
    if (!kv_afford(execution, 4 * name_visits * read->keys, (u64)UPDATES_PER_STREAM * read->keys))
        return false;
    struct delivery other;
    *ready = 0;
    for (u32 i = 0; i < read->keys; i++) {
        if (!open_delivery(execution, read, i, i == 0 ? first : &other))
            return false;
        *ready += is_ready(i == 0 ? first : &other);
    }
    return true;
}

void kv_execute_xready(struct execution *execution)
{
    struct kv_group_read read;
    struct delivery first;
    u32 ready;
    if (survey(execution, &read, &first, &ready))
        value_integer(execution->answer, ready);
}

/* ---- selecting entries ---- */

static bool exceeds_budget(const struct delivery *delivery, u64 count, u64 bytes)
{
    const struct kv_budget *budget = &delivery->execution->kv->budget;
    u64 reply_bytes = budget->reply_bytes + bytes + count * VALUE_AROUND_SIZE;
    return reply_bytes > kv_reply_limit(delivery->execution) ||
           count * PENDING_BYTES > budget->memory_left ||
           count * UPDATES_PER_ENTRY * KV_UPDATE_WORK > budget->work_max - budget->work;
}

/* Returns whether to continue. `entry` is NULL if it was deleted. An entry that exceeds the budget
 * is left out if a part may be returned; otherwise it makes the command fail. */
static bool select_entry(struct delivery *delivery, const struct kv_entry *entry,
                         struct kv_argument names)
{
    const struct kv *kv = delivery->execution->kv;
    u64 bytes = entry != NULL ? kv_stream_reply_size(entry, names)
                              : KV_STREAM_ID_TEXT_SIZE + 2 * VALUE_AROUND_SIZE;
    bool exceeds = exceeds_budget(delivery, delivery->count + 1, delivery->bytes + bytes);
    bool is_first = delivery->count == 0 && kv->budget.reply_bytes == 0;
    if (exceeds && !is_first && kv_may_return_part(kv))
        return false;
    delivery->count++;
    delivery->bytes += bytes;
    return delivery->count < delivery->read->limit && (!exceeds || is_first);
}

static void select_new(struct delivery *delivery)
{
    const struct kv_argument names = kv_stream_shared_names(&delivery->stream.value);
    struct kv_cursor cursor;
    struct kv_entry entry;
    kv_cursor_open(&cursor, &delivery->stream.value.entries, delivery->first, false);
    while (kv_cursor_next(&cursor, &entry) && select_entry(delivery, &entry, names))
        continue;
}

/* Appends each selected entry to `selected`, as a struct kv_pending. Returns false if the budget
 * left no room for the first. */
static bool select_pending(struct delivery *delivery, struct buffer *selected)
{
    const struct kv_collection *stream = &delivery->stream.value;
    const struct kv_argument names = kv_stream_shared_names(stream);
    struct kv_stream_id first = delivery->after;
    struct kv_consumer consumer;
    struct kv_records records;
    struct kv_pending pending;
    struct kv_entry entry;
    if (!kv_consumer_find(stream, delivery->group.number, delivery->read->consumer, &consumer))
        return true;
    (void)kv_stream_id_increment(&first);
    u64 total = kv_pending_open(&records, stream, delivery->group.number, consumer.number, first,
                                KV_STREAM_ID_MAX);
    for (bool more = true; more && kv_pending_next(&records, &pending);) {
        buffer_append(selected, &pending, sizeof(pending));
        more = select_entry(
            delivery, kv_stream_find(&delivery->stream, pending.id, &entry) ? &entry : NULL, names);
    }
    return total == 0 || delivery->count > 0;
}

/* ---- delivering them ---- */

static void deliver_new(struct delivery *delivery, u64 consumer, struct buffer *to)
{
    struct kv_collection *stream = kv_edit(&delivery->stream);
    const struct kv_stream_extent extent = kv_stream_extent_of(stream);
    const struct kv_span span = {delivery->first, delivery->count, false};
    struct kv_pending pending = {
        .consumer = consumer, .delivered_ms = kv_log_time_ms(delivery->execution), .deliveries = 1};
    struct kv_span_cursor cursor;
    struct kv_entry entry;
    for (kv_span_open(&cursor, &stream->entries, span); kv_span_next(&cursor, &entry);) {
        pending.id = kv_stream_id_load(&entry.key);
        kv_group_advance(kv_level(delivery->stream.kv), &delivery->group, &extent, pending.id);
        if (!delivery->read->no_ack)
            kv_pending_put(stream, delivery->group.number, &pending);
    }
    kv_group_store(stream, &delivery->group);
    kv_stream_write_entries(to, stream, span);
}

static void deliver_again(struct delivery *delivery, const struct buffer *selected,
                          struct buffer *to)
{
    struct kv_collection *stream = kv_edit(&delivery->stream);
    const struct kv_pending *all = (const void *)selected->data;
    ASSERT(all != NULL || delivery->count == 0);
    value_array(to, delivery->count);
    struct kv *kv = delivery->execution->kv;
    for (u64 i = 0; i < delivery->count; i++) {
        if (kv_level(kv)->checks_copies_early && !kv_afford_copies(kv, 0))
            return;
        struct kv_pending pending = all[i];
        struct kv_entry entry;
        if (!kv_stream_find(&delivery->stream, pending.id, &entry)) {
            value_array(to, 2);
            kv_stream_write_id(to, pending.id);
            value_null_array(to);
            continue;
        }
        if (to != NULL)
            kv_stream_write_entry(to, &entry, kv_stream_shared_names(stream));
        pending.delivered_ms = kv_log_time_ms(delivery->execution);
        pending.deliveries++;
        kv_pending_put(stream, delivery->group.number, &pending);
    }
}

static bool adds_pending(const struct delivery *delivery)
{
    return !delivery->is_history && !delivery->read->no_ack;
}

/* Returns false if the stream is left out of the reply, or the command is refused. */
static bool pay(const struct delivery *delivery, bool follows_delivery)
{
    const struct execution *execution = delivery->execution;
    const char *error = kv_delivery_quota_error(&delivery->stream, &delivery->group,
                                                delivery->read->consumer, adds_pending(delivery));
    if (follows_delivery && kv_may_return_part(execution->kv) &&
        (error != NULL || exceeds_budget(delivery, delivery->count, delivery->bytes)))
        return false;
    if (error != NULL) {
        kv_refuse(execution->kv, execution->answer, "%s", error);
        return false;
    }
    return kv_afford(execution, 0, delivery->count * UPDATES_PER_ENTRY) &&
           kv_afford_memory(execution, delivery->count * PENDING_BYTES) &&
           kv_afford_reply(execution, delivery->count, delivery->bytes);
}

/* Appends the key and its entries to `to`. Returns as `pay` does. */
static bool deliver(struct delivery *delivery, bool follows_delivery, struct buffer *to)
{
    const struct kv_argument *key = delivery->stream.place.key;
    struct buffer selected = {0};
    delivery->bytes = (u64)key->size + STREAM_REPLY_BYTES;
    if (!delivery->is_history)
        select_new(delivery);
    bool fits = delivery->is_history ? select_pending(delivery, &selected) : delivery->count > 0;
    bool delivers = fits && pay(delivery, follows_delivery);
    if (delivers) {
        u64 consumer;
        bool is_active =
            adds_pending(delivery) || !kv_level(delivery->execution->kv)->has_active_times;
        bool is_new = kv_consumer_touch(kv_edit(&delivery->stream), delivery->group.number,
                                        delivery->read->consumer,
                                        kv_log_time_ms(delivery->execution), is_active, &consumer);
        value_bytes(to, key->data, key->size);
        if (delivery->is_history)
            deliver_again(delivery, &selected, to);
        else
            deliver_new(delivery, consumer, to);
        kv_commit(&delivery->stream, kv_delivery_event(is_new));
    }
    buffer_deinit(&selected);
    return delivers;
}

/* A key may be given twice, so each stream is measured only after those before it have changed.
 * Where that can end in a refusal, the journal undoes them. */
void kv_execute_xreadgroup(struct execution *execution)
{
    struct kv *kv = execution->kv;
    struct kv_group_read read;
    struct delivery delivery;
    u32 ready;
    if (!survey(execution, &read, &delivery, &ready))
        return;
    bool has_journal = ready > 1 && !kv_may_return_part(kv) && !kv->journal.active;
    if (has_journal)
        kv_journal_begin(kv);
    buffer_clear(&kv->gathered);
    u32 served = 0;
    for (u32 i = 0; ready > 0 && i < read.keys; i++) {
        if ((i > 0 && !open_delivery(execution, &read, i, &delivery)) || !is_ready(&delivery))
            continue;
        if (!deliver(&delivery, served > 0, execution->answer != NULL ? &kv->gathered : NULL))
            break;
        served++;
    }
    if (has_journal)
        kv_journal_end(kv, !kv_is_aborted(kv));
    if (!kv_is_aborted(kv) && served == 0)
        value_null_array(execution->answer);
    else if (!kv_is_aborted(kv))
        value_keyed(execution->answer, served);
    kv_reply_draft(execution);
}
