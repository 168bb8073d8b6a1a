/* kv_execute_stream_info.c - XINFO and XPENDING, which describe streams and their groups.
 *
 * Their replies nest deeply, so they are drafted first and paid for as they grow. The draft is
 * built even if no client waits: every server must refuse the same commands. */
#include "server/kv/commands/kv_execute_streams.h"
#include "server/kv/kv_clock.h"

enum {
    FULL_COUNT_DEFAULT = 10,
    ENTRIES_PER_NODE = 100, /* of Redis' radix tree, by default */
    UPDATES_PER_ROW = 4
};

struct xinfo {
    const struct execution *execution;
    struct kv_handle stream;
    struct buffer *to; /* the draft */
    size_t paid;       /* bytes of it */
    u64 limit;         /* XINFO STREAM FULL: of the elements in a list of entries */
};

static struct xinfo report_of(const struct execution *execution)
{
    buffer_clear(&execution->kv->gathered);
    return (struct xinfo){.execution = execution, .to = &execution->kv->gathered};
}

/* Pays for the row that was just written. */
static bool pay(struct xinfo *report)
{
    size_t bytes = report->to->size - report->paid;
    report->paid = report->to->size;
    return kv_afford(report->execution, 0, UPDATES_PER_ROW) &&
           kv_afford_reply(report->execution, 1, bytes);
}

static void put_integer(struct xinfo *report, const char *name, i64 number)
{
    value_string(report->to, name);
    value_integer(report->to, number);
}

static void put_id(struct xinfo *report, const char *name, struct kv_stream_id id)
{
    value_string(report->to, name);
    kv_stream_write_id(report->to, id);
}

static void put_name(struct xinfo *report, u32 fields, const struct kv_argument *name)
{
    value_map(report->to, fields);
    value_string(report->to, "name");
    value_bytes(report->to, name->data, name->size);
}

static void put_if_known(struct xinfo *report, const char *name, bool is_known, i64 number)
{
    value_string(report->to, name);
    if (is_known)
        value_integer(report->to, number);
    else
        value_null(report->to);
}

static void put_position(struct xinfo *report, const struct kv_group *group,
                         const struct kv_stream_extent *extent)
{
    i64 lag;
    bool has_lag = kv_group_lag(kv_level(report->execution->kv), group, extent, &lag);
    put_id(report, "last-delivered-id", group->delivered);
    put_if_known(report, "entries-read", group->entries_read != KV_ENTRIES_READ_UNKNOWN,
                 group->entries_read);
    put_if_known(report, "lag", has_lag, lag);
}

static void write_owner(struct xinfo *report, u64 group, const struct kv_pending *pending)
{
    const struct kv_argument name =
        kv_consumer_name(&report->stream.value, group, pending->consumer);
    value_bytes(report->to, name.data, name.size);
}

static bool shows_activity(const struct xinfo *report)
{
    return kv_level(report->execution->kv)->has_active_times;
}

/* ---- XINFO GROUPS and CONSUMERS ---- */

static bool list_groups(struct xinfo *report)
{
    const struct kv_collection *stream = &report->stream.value;
    const struct kv_stream_extent extent = kv_stream_extent_of(stream);
    struct kv_records groups;
    struct kv_records consumers;
    struct kv_group group;
    value_array(report->to, kv_groups_open(&groups, stream));
    while (kv_groups_next(&groups, &group)) {
        put_name(report, 6, &group.name);
        put_integer(report, "consumers", (i64)kv_consumers_open(&consumers, stream, group.number));
        put_integer(report, "pending", (i64)kv_pending_count(stream, group.number, 0));
        put_position(report, &group, &extent);
        if (!pay(report))
            return false;
    }
    return true;
}

static bool list_consumers(struct xinfo *report)
{
    const struct kv_collection *stream = &report->stream.value;
    struct kv_records consumers;
    struct kv_consumer consumer;
    struct kv_group group;
    if (!kv_group_find(stream, &report->execution->arguments[2], &group)) {
        kv_reply_no_group(report->execution);
        return false;
    }
    value_array(report->to, kv_consumers_open(&consumers, stream, group.number));
    while (kv_consumers_next(&consumers, &consumer)) {
        put_name(report, shows_activity(report) ? 4 : 3, &consumer.name);
        put_integer(report, "pending",
                    (i64)kv_pending_count(stream, group.number, consumer.number));
        put_integer(report, "idle", kv_idle_ms(report->execution, consumer.seen_ms));
        if (shows_activity(report))
            put_integer(report, "inactive",
                        consumer.active_ms == KV_NEVER_ACTIVE
                            ? -1
                            : kv_idle_ms(report->execution, consumer.active_ms));
        if (!pay(report))
            return false;
    }
    return true;
}

/* ---- XINFO STREAM ---- */

/* A log time as a date, by the clock of the server that received the command. */
static i64 date_of(const struct xinfo *report, i64 time_ms)
{
    const struct execution *execution = report->execution;
    return (i64)(kv_clock_now_us(execution->kv) / 1000 - (u64)kv_idle_ms(execution, time_ms));
}

/* `consumer` 0: the entries of the whole group, with their owners. */
static bool put_pending(struct xinfo *report, u64 group, u64 consumer)
{
    struct kv_records records;
    struct kv_pending pending;
    u64 count = kv_pending_open(&records, &report->stream.value, group, consumer, KV_STREAM_ID_MIN,
                                KV_STREAM_ID_MAX);
    put_integer(report, "pel-count", (i64)count);
    value_string(report->to, "pending");
    value_array(report->to, u64_min(count, report->limit));
    for (u64 i = 0; i < report->limit && kv_pending_next(&records, &pending); i++) {
        value_array(report->to, consumer == 0 ? 4 : 3);
        kv_stream_write_id(report->to, pending.id);
        if (consumer == 0)
            write_owner(report, group, &pending);
        value_integer(report->to, date_of(report, pending.delivered_ms));
        value_integer(report->to, (i64)pending.deliveries);
        if (!pay(report))
            return false;
    }
    return pay(report);
}

static bool write_full_group(struct xinfo *report, const struct kv_group *group,
                             const struct kv_stream_extent *extent)
{
    struct kv_records consumers;
    struct kv_consumer consumer;
    put_name(report, 7, &group->name);
    put_position(report, group, extent);
    if (!put_pending(report, group->number, 0))
        return false;
    value_string(report->to, "consumers");
    value_array(report->to, kv_consumers_open(&consumers, &report->stream.value, group->number));
    while (kv_consumers_next(&consumers, &consumer)) {
        put_name(report, shows_activity(report) ? 5 : 4, &consumer.name);
        put_integer(report, "seen-time", date_of(report, consumer.seen_ms));
        if (shows_activity(report))
            put_integer(
                report, "active-time",
                consumer.active_ms == KV_NEVER_ACTIVE ? -1 : date_of(report, consumer.active_ms));
        if (!put_pending(report, group->number, consumer.number))
            return false;
    }
    return true;
}

static bool write_entry_at(struct xinfo *report, u64 rank)
{
    const struct kv_collection *stream = &report->stream.value;
    if (rank >= kv_collection_count(stream)) {
        value_null(report->to);
        return true;
    }
    const struct kv_entry entry = kv_tree_at(&stream->entries, rank);
    kv_stream_write_entry(report->to, &entry, kv_stream_shared_names(stream));
    return pay(report);
}

static bool put_contents(struct xinfo *report, const struct kv_stream_extent *extent)
{
    struct kv_records groups;
    struct kv_group group;
    u64 count = u64_min(extent->length, report->limit);
    value_string(report->to, "entries");
    value_array(report->to, count);
    for (u64 rank = 0; rank < count; rank++)
        if (!write_entry_at(report, rank))
            return false;
    value_string(report->to, "groups");
    value_array(report->to, kv_groups_open(&groups, &report->stream.value));
    while (kv_groups_next(&groups, &group))
        if (!write_full_group(report, &group, extent))
            return false;
    return true;
}

static bool put_ends(struct xinfo *report, const struct kv_stream_extent *extent)
{
    struct kv_records groups;
    put_integer(report, "groups", (i64)kv_groups_open(&groups, &report->stream.value));
    value_string(report->to, "first-entry");
    if (!write_entry_at(report, 0))
        return false;
    value_string(report->to, "last-entry");
    return write_entry_at(report, extent->length - 1);
}

static bool parse_full(struct xinfo *report)
{
    const struct execution *execution = report->execution;
    const struct kv_argument *arguments = execution->arguments;
    bool has_count = execution->count == 5 && kv_word_is(&arguments[3], "count");
    i64 count = -1;
    if ((execution->count != 3 && !has_count) || !kv_word_is(&arguments[2], "full")) {
        kv_reply_subcommand_syntax(execution, "XINFO");
        return false;
    }
    if (has_count && !kv_parse_integer(execution, 4, &count))
        return false;
    report->limit = count < 0 ? FULL_COUNT_DEFAULT : count == 0 ? UINT64_MAX : (u64)count;
    return true;
}

/* Clients expect the two radix tree fields. They are derived from the length, because the shape of
 * our tree differs between servers. */
static bool describe_stream(struct xinfo *report)
{
    bool is_full = report->execution->count > 2;
    if (is_full && !parse_full(report))
        return false;
    const struct kv_stream_extent extent = kv_stream_extent_of(&report->stream.value);
    i64 nodes = (i64)((extent.length + ENTRIES_PER_NODE - 1) / ENTRIES_PER_NODE);
    value_map(report->to, is_full ? 9 : 10);
    put_integer(report, "length", (i64)extent.length);
    put_integer(report, "radix-tree-keys", nodes);
    put_integer(report, "radix-tree-nodes", nodes + 1);
    put_id(report, "last-generated-id", extent.last);
    put_id(report, "max-deleted-entry-id", extent.deleted_max);
    put_integer(report, "entries-added", (i64)extent.added);
    put_id(report, "recorded-first-entry-id", extent.first);
    return is_full ? put_contents(report, &extent) : put_ends(report, &extent);
}

void kv_execute_xinfo(struct execution *execution)
{
    struct xinfo report = report_of(execution);
    enum kv_stream_subcommand subcommand = kv_stream_subcommand_parse(
        KV_XINFO, execution->arguments, execution->count, execution->answer);
    if (subcommand == KV_SUBCOMMAND_HELP)
        kv_stream_subcommand_help(KV_XINFO, execution->answer);
    if (subcommand >= KV_SUBCOMMAND_HELP ||
        !kv_open(execution, 1, KV_TYPE_STREAM, &report.stream) ||
        !kv_passes(execution, report.stream.place.item == NULL ? "ERR no such key" : NULL))
        return;
    bool is_complete = subcommand == KV_XINFO_STREAM   ? describe_stream(&report)
                       : subcommand == KV_XINFO_GROUPS ? list_groups(&report)
                                                       : list_consumers(&report);
    if (!is_complete)
        buffer_clear(report.to);
    kv_reply_draft(execution);
}

/* ---- XPENDING ---- */

static bool write_owners(struct xinfo *report, u64 group, u64 *count)
{
    const struct kv_collection *stream = &report->stream.value;
    struct kv_records consumers;
    struct kv_consumer consumer;
    (void)kv_consumers_open(&consumers, stream, group);
    while (kv_consumers_next(&consumers, &consumer)) {
        u8 digits[VALUE_NUMBER_SIZE];
        u64 owned = kv_pending_count(stream, group, consumer.number);
        if (owned > 0) {
            value_array(report->to, 2);
            value_bytes(report->to, consumer.name.data, consumer.name.size);
            value_bytes(report->to, digits, value_format_number((i64)owned, digits));
            ++*count;
        }
        if (!(owned > 0 ? pay(report) : kv_afford(report->execution, 0, UPDATES_PER_ROW)))
            return false;
    }
    return true;
}

static void summarise_pending(struct xinfo *report, u64 group)
{
    struct buffer *answer = report->execution->answer;
    struct kv_records records;
    struct kv_pending first = {0};
    u64 owners = 0;
    u64 count = kv_pending_open(&records, &report->stream.value, group, 0, KV_STREAM_ID_MIN,
                                KV_STREAM_ID_MAX);
    if (count > 0 && !write_owners(report, group, &owners))
        return;
    value_array(answer, 4);
    value_integer(answer, (i64)count);
    if (!kv_pending_next(&records, &first)) {
        value_null(answer);
        value_null(answer);
        value_null_array(answer);
        return;
    }
    struct kv_pending last = first;
    kv_records_skip(&records, count - u64_min(count, 2));
    (void)kv_pending_next(&records, &last);
    kv_stream_write_id(answer, first.id);
    kv_stream_write_id(answer, last.id);
    value_array(answer, owners);
}

struct pending_range {
    i64 idle_min_ms;
    struct kv_stream_id first;
    struct kv_stream_id last;
    i64 count;
    const struct kv_argument *consumer; /* NULL: all */
};

static bool parse_range(const struct execution *execution, struct pending_range *range)
{
    const struct kv_argument *arguments = execution->arguments;
    if (execution->count < 5 || execution->count > 8)
        return kv_passes(execution, KV_SYNTAX_ERROR);
    u32 at = kv_word_is(&arguments[2], "idle") ? 4 : 2;
    if (at == 4 && !kv_parse_integer(execution, 3, &range->idle_min_ms))
        return false;
    range->consumer = at + 3 < execution->count ? &arguments[at + 3] : NULL;
    return kv_passes(execution, at + 2 < execution->count ? NULL : KV_SYNTAX_ERROR) &&
           kv_parse_integer(execution, at + 2, &range->count) &&
           kv_passes(execution, kv_stream_parse_bound(&arguments[at], false, &range->first)) &&
           kv_passes(execution, kv_stream_parse_bound(&arguments[at + 1], true, &range->last));
}

static void list_pending(struct xinfo *report, u64 group, const struct pending_range *range)
{
    const struct execution *execution = report->execution;
    const struct kv_collection *stream = &report->stream.value;
    struct kv_consumer consumer = {0};
    struct kv_records records;
    struct kv_pending pending;
    i64 count = 0;
    bool exists =
        range->consumer == NULL || kv_consumer_find(stream, group, range->consumer, &consumer);
    (void)kv_pending_open(&records, stream, group, consumer.number, range->first, range->last);
    while (exists && count < range->count && kv_pending_next(&records, &pending)) {
        i64 idle_ms = kv_idle_ms(execution, pending.delivered_ms);
        if (!kv_afford(execution, 1, consumer.number != 0))
            return;
        if (idle_ms < range->idle_min_ms)
            continue;
        value_array(report->to, 4);
        kv_stream_write_id(report->to, pending.id);
        write_owner(report, group, &pending);
        value_integer(report->to, idle_ms);
        value_integer(report->to, (i64)pending.deliveries);
        if (!pay(report))
            return;
        count++;
    }
    value_array(execution->answer, (size_t)count);
}

void kv_execute_xpending(struct execution *execution)
{
    struct xinfo report = report_of(execution);
    struct pending_range range = {0};
    struct kv_group group;
    if ((execution->count > 2 && !parse_range(execution, &range)) ||
        !kv_group_open(execution, 0, &execution->arguments[1], "", &report.stream, &group))
        return;
    if (execution->count > 2)
        list_pending(&report, group.number, &range);
    else
        summarise_pending(&report, group.number);
    kv_reply_draft(execution);
}
