/* kv_execute_groups.c - XGROUP, XSETID and XACK, and a group's position in its stream. */
#include "server/kv/commands/kv_execute_streams.h"

enum { NAME_SHOWN_MAX = 1024, SUBCOMMAND_SHOWN_MAX = 128, CREATE_ARGUMENTS_MAX = 7 };

#define SHOWN(argument) \
    (int)u64_min((argument)->size, NAME_SHOWN_MAX), (const char *)(argument)->data

bool kv_group_open(const struct execution *execution, u32 argument, const struct kv_argument *name,
                   const char *context, struct kv_handle *stream, struct kv_group *group)
{
    if (!kv_open(execution, argument, KV_TYPE_STREAM, stream))
        return false;
    if (kv_group_find(&stream->value, name, group))
        return true;
    value_error(execution->answer, "NOGROUP No such key '%.*s' or consumer group '%.*s'%s",
                SHOWN(stream->place.key), SHOWN(name), context);
    return false;
}

void kv_reply_no_group(const struct execution *execution)
{
    value_error(execution->answer, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                SHOWN(&execution->arguments[2]), SHOWN(&execution->arguments[1]));
}

void kv_reply_subcommand_syntax(const struct execution *execution, const char *command)
{
    const struct kv_argument *name = &execution->arguments[0];
    value_error(execution->answer,
                "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
                (int)u64_min(name->size, SUBCOMMAND_SHOWN_MAX), (const char *)name->data, command);
}

void kv_reply_draft(const struct execution *execution)
{
    struct buffer *draft = &execution->kv->gathered;
    if (execution->answer != NULL && !kv_is_aborted(execution->kv))
        buffer_append(execution->answer, draft->data, draft->size);
    if (draft->capacity > KV_SCAN_BYTES_MAX)
        buffer_deinit(draft);
}

const char *kv_delivery_quota_error(const struct kv_handle *stream, const struct kv_group *group,
                                    const struct kv_argument *consumer, bool adds_pending)
{
    const char *error = kv_quota_margin_error(stream->kv, stream->kv->quota.used_bytes, true);
    struct kv_consumer found;
    if (error == NULL || !kv_consumer_find(&stream->value, group->number, consumer, &found))
        return error;
    return adds_pending && kv_pending_count(&stream->value, group->number, found.number) > 0 ? error
                                                                                             : NULL;
}

/* ---- entries read and lag, as in Redis 8; before counts_skipped_entries, as in 7.0 ---- */

struct kv_stream_extent kv_stream_extent_of(const struct kv_collection *stream)
{
    const struct kv_stream_totals totals = kv_stream_totals_get(stream);
    struct kv_stream_extent extent = {.length = kv_collection_count(stream),
                                      .last = kv_stream_last_id(stream),
                                      .deleted_max = totals.deleted_max};
    extent.added = extent.length + totals.removed;
    if (extent.length > 0) {
        const struct kv_entry first = kv_tree_at(&stream->entries, 0);
        extent.first = kv_stream_id_load(&first.key);
    }
    return extent;
}

/* Whether XDEL may have left a gap at or after the ID. */
static bool has_gap_from(const struct kv_stream_extent *extent, struct kv_stream_id id)
{
    return extent->length > 0 && !kv_stream_id_is_less(extent->deleted_max, extent->first) &&
           !kv_stream_id_is_less(extent->deleted_max, id);
}

/* The number of entries ever added up to the ID. It is known only at the ends of the stream. */
static i64 position_of(const struct kv_stream_extent *extent, struct kv_stream_id id)
{
    if (extent->added == 0)
        return 0;
    if (kv_stream_id_is_less(extent->last, id))
        return KV_ENTRIES_READ_UNKNOWN;
    if (extent->length == 0 || !kv_stream_id_is_less(id, extent->last))
        return (i64)extent->added;
    if (has_gap_from(extent, extent->first) || kv_stream_id_is_less(extent->first, id))
        return KV_ENTRIES_READ_UNKNOWN;
    return (i64)(extent->added - extent->length + !kv_stream_id_is_less(id, extent->first));
}

/* Whether the counter is known, and no entry from the ID on was removed. */
static bool counts_from(const struct kv_group *group, const struct kv_stream_extent *extent,
                        struct kv_stream_id id)
{
    return group->entries_read != KV_ENTRIES_READ_UNKNOWN && !has_gap_from(extent, id);
}

/* Trimming may have overtaken the group. The position of the last entry is always known, which
 * corrects a counter from an earlier level. */
static bool counts_next(const struct kv_level *level, const struct kv_group *group,
                        const struct kv_stream_extent *extent, struct kv_stream_id id)
{
    if (!level->counts_skipped_entries)
        return counts_from(group, extent, id);
    return counts_from(group, extent, group->delivered) &&
           !kv_stream_id_is_less(group->delivered, extent->first) &&
           kv_stream_id_is_less(id, extent->last);
}

void kv_group_advance(const struct kv_level *level, struct kv_group *group,
                      const struct kv_stream_extent *extent, struct kv_stream_id id)
{
    group->entries_read = counts_next(level, group, extent, id)
                              ? (i64)((u64)group->entries_read + 1)
                              : position_of(extent, id);
    group->delivered = id;
}

bool kv_group_lag(const struct kv_level *level, const struct kv_group *group,
                  const struct kv_stream_extent *extent, i64 *lag)
{
    bool precedes_all = kv_stream_id_is_less(group->delivered, extent->first) &&
                        !has_gap_from(extent, extent->first);
    if (level->counts_skipped_entries && (extent->length == 0 || precedes_all)) {
        *lag = (i64)extent->length;
        return true;
    }
    i64 read = extent->added > 0 && counts_from(group, extent, group->delivered)
                   ? group->entries_read
                   : position_of(extent, group->delivered);
    *lag = (i64)(extent->added - (u64)read);
    return read != KV_ENTRIES_READ_UNKNOWN;
}

/* ---- XGROUP ---- */

struct xgroup {
    const struct execution *execution;
    enum kv_stream_subcommand subcommand;
    bool makes_stream;
    i64 entries_read;
    struct kv_handle stream;
    struct kv_group group;
    bool has_group;
};

static bool parse_xgroup_options(struct xgroup *call)
{
    const struct execution *execution = call->execution;
    for (u32 i = 4; i < execution->count; i++) {
        const struct kv_argument *word = &execution->arguments[i];
        if (call->subcommand == KV_XGROUP_CREATE && kv_word_is(word, "mkstream")) {
            call->makes_stream = true;
        } else if (!kv_word_is(word, "entriesread") || i + 1 == execution->count) {
            kv_reply_subcommand_syntax(execution, "XGROUP");
            return false;
        } else if (!kv_parse_integer(execution, ++i, &call->entries_read)) {
            return false;
        } else if (call->entries_read < KV_ENTRIES_READ_UNKNOWN) {
            return kv_passes(execution, "ERR value for ENTRIESREAD must be positive or -1");
        }
    }
    return true;
}

static bool parse_position(const struct xgroup *call, struct kv_stream_id *id)
{
    const struct kv_argument *text = &call->execution->arguments[3];
    if (kv_word_is(text, "$"))
        *id = kv_stream_last_id(&call->stream.value);
    else if (call->subcommand == KV_XGROUP_SETID &&
             (kv_word_is(text, "-") || kv_word_is(text, "+")))
        *id = text->data[0] == '-' ? KV_STREAM_ID_MIN : KV_STREAM_ID_MAX;
    else
        return kv_stream_parse_id(call->execution, 3, id);
    return true;
}

/* CREATE and SETID. */
static void set_position(struct xgroup *call)
{
    const struct execution *execution = call->execution;
    bool creates = call->subcommand == KV_XGROUP_CREATE;
    if (execution->count > CREATE_ARGUMENTS_MAX) {
        kv_reply_subcommand_syntax(execution, "XGROUP");
        return;
    }
    if (!parse_position(call, &call->group.delivered))
        return;
    if (creates && call->has_group) {
        value_error(execution->answer, "BUSYGROUP Consumer Group name already exists");
        return;
    }
    call->group.entries_read = call->entries_read;
    if (kv_level(execution->kv)->counts_skipped_entries && call->entries_read > 0)
        call->group.entries_read =
            (i64)u64_min((u64)call->entries_read, kv_stream_extent_of(&call->stream.value).added);
    kv_group_store(kv_edit(&call->stream), &call->group);
    kv_commit(&call->stream, creates ? "xgroup-create" : "xgroup-setid");
    value_ok(execution->answer);
}

static void destroy_group(struct xgroup *call)
{
    if (call->has_group)
        kv_group_remove(kv_edit(&call->stream), &call->group);
    kv_commit(&call->stream, "xgroup-destroy");
    value_integer(call->execution->answer, call->has_group);
}

static void create_consumer(struct xgroup *call)
{
    const struct execution *execution = call->execution;
    const struct kv_argument *name = &execution->arguments[3];
    struct kv_consumer consumer;
    bool exists = kv_consumer_find(&call->stream.value, call->group.number, name, &consumer);
    if (!exists)
        (void)kv_consumer_touch(kv_edit(&call->stream), call->group.number, name,
                                kv_log_time_ms(execution),
                                !kv_level(execution->kv)->has_active_times, &consumer.number);
    kv_commit(&call->stream, kv_delivery_event(true));
    value_integer(execution->answer, !exists);
}

static void delete_consumer(struct xgroup *call)
{
    const struct execution *execution = call->execution;
    u64 group = call->group.number;
    u64 pending = 0;
    struct kv_consumer consumer;
    if (kv_consumer_find(&call->stream.value, group, &execution->arguments[3], &consumer)) {
        pending = kv_pending_count(&call->stream.value, group, consumer.number);
        if (!kv_afford(execution, 0, pending))
            return;
        struct kv_collection *stream = kv_edit(&call->stream);
        if (kv_afford_copies(execution->kv, pending))
            kv_consumer_remove(stream, group, &consumer);
    }
    kv_commit(&call->stream, "xgroup-delconsumer");
    value_integer(execution->answer, (i64)pending);
}

void kv_execute_xgroup(struct execution *execution)
{
    struct xgroup call = {.execution = execution, .entries_read = KV_ENTRIES_READ_UNKNOWN};
    call.subcommand = kv_stream_subcommand_parse(KV_XGROUP, execution->arguments, execution->count,
                                                 execution->answer);
    if (call.subcommand == KV_SUBCOMMAND_HELP)
        kv_stream_subcommand_help(KV_XGROUP, execution->answer);
    if (call.subcommand >= KV_SUBCOMMAND_HELP || !parse_xgroup_options(&call) ||
        !kv_open(execution, 1, KV_TYPE_STREAM, &call.stream))
        return;
    call.has_group = kv_group_find(&call.stream.value, &execution->arguments[2], &call.group);
    if (call.stream.place.item == NULL && !call.makes_stream)
        value_error(execution->answer,
                    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you "
                    "may want to use the MKSTREAM option to create an empty stream automatically.");
    else if (call.subcommand == KV_XGROUP_DESTROY)
        destroy_group(&call);
    else if (call.subcommand != KV_XGROUP_CREATE && !call.has_group)
        kv_reply_no_group(execution);
    else if (call.subcommand == KV_XGROUP_CREATECONSUMER)
        create_consumer(&call);
    else if (call.subcommand == KV_XGROUP_DELCONSUMER)
        delete_consumer(&call);
    else
        set_position(&call);
}

/* ---- XSETID ---- */

struct setid {
    struct kv_stream_id last;
    i64 added;                       /* -1: unchanged */
    struct kv_stream_id deleted_max; /* 0-0: unchanged */
};

static bool parse_setid_option(const struct execution *execution, u32 at, struct setid *call)
{
    bool has_value = at + 1 < execution->count;
    if (has_value && kv_word_is(&execution->arguments[at], "entriesadded"))
        return kv_parse_integer(execution, at + 1, &call->added) &&
               kv_passes(execution, call->added < 0 ? "ERR entries_added must be positive" : NULL);
    if (!has_value || !kv_word_is(&execution->arguments[at], "maxdeletedid"))
        return kv_passes(execution, KV_SYNTAX_ERROR);
    if (!kv_stream_parse_id(execution, at + 1, &call->deleted_max))
        return false;
    return !kv_stream_id_is_less(call->last, call->deleted_max) ||
           kv_passes(execution, "ERR The ID specified in XSETID is smaller than the provided "
                                "max_deleted_entry_id");
}

static const char *setid_error(const struct kv_handle *stream, const struct setid *call)
{
    u64 length = kv_collection_count(&stream->value);
    if (stream->place.item == NULL)
        return "ERR no such key";
    if (kv_stream_count_below(stream, call->last, true) < length)
        return "ERR The ID specified in XSETID is smaller than the target stream top item";
    if (call->added >= 0 && (u64)call->added < length)
        return "ERR The entries_added specified in XSETID is smaller than the target stream length";
    return NULL;
}

/* A stream that is reset to 0-0 takes its shared names from the next entry, like a new one. */
static void set_last_id(struct kv_collection *stream, struct kv_stream_id id)
{
    u8 metadata[KV_STREAM_ID_SIZE_MAX + KV_STREAM_NAMES_SIZE_MAX];
    const struct kv_argument names = kv_stream_shared_names(stream);
    u32 size = kv_stream_id_store(id, metadata).size;
    u32 names_size = (u32)u64_min(names.size, KV_STREAM_NAMES_SIZE_MAX);
    if (names_size > 0)
        memcpy(metadata + size, names.data, names_size);
    size = kv_stream_id_is_less(KV_STREAM_ID_MIN, id) ? size + names_size : 0;
    kv_collection_set_metadata(stream, &(const struct kv_argument){metadata, size});
}

void kv_execute_xsetid(struct execution *execution)
{
    struct setid call = {.added = -1};
    struct kv_handle stream;
    if (!kv_stream_parse_id(execution, 1, &call.last))
        return;
    for (u32 i = 2; i < execution->count; i += 2)
        if (!parse_setid_option(execution, i, &call))
            return;
    if (!kv_open(execution, 0, KV_TYPE_STREAM, &stream) ||
        !kv_passes(execution, setid_error(&stream, &call)))
        return;
    struct kv_stream_totals totals = kv_stream_totals_get(&stream.value);
    if (call.added >= 0)
        totals.removed = (u64)call.added - kv_collection_count(&stream.value);
    if (kv_stream_id_is_less(KV_STREAM_ID_MIN, call.deleted_max))
        totals.deleted_max = call.deleted_max;
    set_last_id(kv_edit(&stream), call.last);
    kv_stream_totals_set(kv_edit(&stream), &totals);
    kv_commit(&stream, "xsetid");
    value_ok(execution->answer);
}

/* ---- XACK ---- */

void kv_execute_xack(struct execution *execution)
{
    struct kv_handle stream;
    struct kv_group group;
    struct kv_pending pending;
    struct kv_stream_id id;
    if (!kv_open(execution, 0, KV_TYPE_STREAM, &stream))
        return;
    u32 end = kv_group_find(&stream.value, &execution->arguments[1], &group) ? execution->count : 0;
    for (u32 i = 2; i < end; i++)
        if (!kv_stream_parse_id(execution, i, &id))
            return;
    i64 acknowledged = 0;
    for (u32 i = 2;
         i < end && kv_afford_copies(execution->kv, 0) && kv_stream_parse_id(execution, i, &id);
         i++)
        if (stream.editing || kv_pending_find(&stream.value, group.number, id, &pending))
            acknowledged += kv_pending_remove(kv_edit(&stream), group.number, id);
    kv_commit(&stream, "");
    value_integer(execution->answer, acknowledged);
}
