/* kv_execute_streams.c - the commands on the entries of streams.
 *
 * Trimming is always exact, even with "~": removing any number of entries takes O(log n), and the
 * result must not depend on the shape of the tree. */
#include "server/kv/commands/kv_execute_streams.h"

#define ID_TOO_LOW \
    "ERR The ID specified in XADD is equal or smaller than the target stream top item"

static bool parse_integer(const struct kv_argument *text, i64 *number)
{
    return kv_number_parse(text->data, text->size, number);
}

void kv_stream_write_id(struct buffer *to, struct kv_stream_id id)
{
    u8 text[KV_STREAM_ID_TEXT_SIZE];
    value_bytes(to, text, kv_stream_id_format(id, text));
}

static bool find(const struct kv_handle *stream, struct kv_stream_id id, u64 *rank)
{
    u8 stored[KV_STREAM_ID_SIZE_MAX];
    const struct kv_argument key = kv_stream_id_store(id, stored);
    return kv_tree_find(&stream->value.entries, &key, rank, NULL);
}

bool kv_stream_find(const struct kv_handle *stream, struct kv_stream_id id, struct kv_entry *entry)
{
    u8 stored[KV_STREAM_ID_SIZE_MAX];
    const struct kv_argument key = kv_stream_id_store(id, stored);
    return kv_tree_find(&stream->value.entries, &key, NULL, entry);
}

struct kv_stream_id kv_stream_last_id(const struct kv_collection *stream)
{
    const struct kv_argument metadata = kv_collection_metadata(stream);
    return kv_stream_metadata_load(&metadata, NULL);
}

/* Removes a range of ranks. `deleted` is the ID for XDEL, and 0-0 for trimming. */
static void remove_entries(struct kv_handle *stream, u64 first, u64 count,
                           struct kv_stream_id deleted)
{
    kv_tree_remove(&kv_edit(stream)->entries, first, count);
    if (!kv_level(stream->kv)->counts_stream_removals)
        return;
    struct kv_stream_totals totals = kv_stream_totals_get(&stream->value);
    totals.removed += count;
    if (kv_stream_id_is_less(totals.deleted_max, deleted))
        totals.deleted_max = deleted;
    kv_stream_totals_set(kv_edit(stream), &totals);
}

u64 kv_stream_count_below(const struct kv_handle *stream, struct kv_stream_id id, bool including)
{
    u64 rank;
    bool found = find(stream, id, &rank);
    return rank + (found && including);
}

/* ---- XADD and XTRIM ---- */

struct options {
    enum { KEEP_ALL, BY_LENGTH, BY_ID } strategy;
    bool approximate;
    i64 length_max;
    struct kv_stream_id oldest;
    bool has_limit;
    i64 limit; /* of removed entries; 0: none */

    /* Only for XADD: */
    bool must_exist;
    struct kv_stream_id id;
    bool automatic_ms;
    bool automatic_sequence;
    u32 fields; /* position of the first */
};

/* Reads MAXLEN or MINID at `*at`, and moves to its last argument. Returns an error or NULL. */
static const char *parse_strategy(const struct execution *execution, u32 *at,
                                  struct options *options)
{
    const struct kv_argument *word = &execution->arguments[*at];
    if (options->strategy != KEEP_ALL)
        return KV_SYNTAX_ERROR ", MAXLEN and MINID options at the same time are not compatible";
    options->strategy = kv_word_is(word, "maxlen") ? BY_LENGTH : BY_ID;
    if (*at + 2 < execution->count) {
        options->approximate = kv_word_is(&word[1], "~");
        *at += options->approximate || kv_word_is(&word[1], "=");
    }
    const struct kv_argument *threshold = &execution->arguments[++*at];
    if (options->strategy == BY_ID)
        return kv_stream_id_parse(threshold, &options->oldest, NULL) ? NULL : KV_INVALID_ID;
    if (!parse_integer(threshold, &options->length_max))
        return KV_NOT_AN_INTEGER;
    return options->length_max < 0 ? "ERR The MAXLEN argument must be >= 0." : NULL;
}

static const char *parse_limit(const struct kv_argument *text, struct options *options)
{
    options->has_limit = true;
    if (!parse_integer(text, &options->limit))
        return KV_NOT_AN_INTEGER;
    return options->limit < 0 ? "ERR The LIMIT argument must be >= 0." : NULL;
}

static const char *parse_new_id(const struct kv_argument *text, struct options *options)
{
    options->automatic_ms = options->automatic_sequence = kv_word_is(text, "*");
    if (options->automatic_ms ||
        kv_stream_id_parse(text, &options->id, &options->automatic_sequence))
        return NULL;
    return KV_INVALID_ID;
}

static const char *parse_options(const struct execution *execution, bool adds,
                                 struct options *options)
{
    const char *error = NULL;
    *options = (struct options){.fields = execution->count};
    for (u32 i = 1; error == NULL && i < options->fields; i++) {
        const struct kv_argument *word = &execution->arguments[i];
        bool more = i + 1 < execution->count;
        if (more && (kv_word_is(word, "maxlen") || kv_word_is(word, "minid"))) {
            error = parse_strategy(execution, &i, options);
        } else if (more && kv_word_is(word, "limit")) {
            error = parse_limit(&execution->arguments[++i], options);
        } else if (adds && kv_word_is(word, "nomkstream")) {
            options->must_exist = true;
        } else {
            error = adds ? parse_new_id(word, options) : KV_SYNTAX_ERROR;
            options->fields = i + 1;
        }
    }
    if (error != NULL)
        return error;
    if (options->strategy == KEEP_ALL && options->limit != 0)
        return KV_SYNTAX_ERROR ", LIMIT cannot be used without specifying a trimming strategy";
    if (options->strategy == KEEP_ALL && !adds)
        return KV_SYNTAX_ERROR ", XTRIM must be called with a trimming strategy";
    if (options->has_limit && !options->approximate)
        return KV_SYNTAX_ERROR ", LIMIT cannot be used without the special ~ option";
    return NULL;
}

/* Returns the number of removed entries. */
static u64 trim(struct kv_handle *stream, const struct options *options)
{
    u64 length = kv_collection_count(&stream->value);
    u64 count = 0;
    if (options->strategy == BY_LENGTH)
        count = length - u64_min(length, (u64)options->length_max);
    else if (options->strategy == BY_ID)
        count = kv_stream_count_below(stream, options->oldest, false);
    if (options->limit != 0)
        count = u64_min(count, (u64)options->limit);
    if (count > 0)
        remove_entries(stream, 0, count, KV_STREAM_ID_MIN);
    return count;
}

static const char *entry_error(const struct execution *execution, const struct options *options)
{
    u32 strings = execution->count - options->fields;
    if (strings == 0 || strings % 2 != 0)
        return "ERR wrong number of arguments for 'xadd' command";
    if (!options->automatic_sequence && !kv_stream_id_is_less(KV_STREAM_ID_MIN, options->id))
        return "ERR The ID specified in XADD must be greater than 0-0";
    return NULL;
}

/* Completes options->id. IDs keep rising even if the origin server's clock is behind. */
static const char *choose_id(const struct kv_handle *stream, struct options *options)
{
    struct kv_stream_id next = kv_stream_last_id(&stream->value);
    struct kv_stream_id *id = &options->id;
    if (!kv_stream_id_increment(&next))
        return "ERR The stream has exhausted the last possible ID, unable to add more items";
    if (options->automatic_ms)
        id->ms = u64_max(stream->kv->origin.wall_us / 1000, next.ms);
    if (options->automatic_sequence && id->ms == next.ms)
        id->sequence = next.sequence;
    return kv_stream_id_is_less(*id, next) ? ID_TOO_LOW : NULL;
}

/* Records the new entry's ID, and for the stream's first entry its field names. */
static void update_metadata(const struct execution *execution, struct kv_collection *stream,
                            const struct options *options, const struct kv_argument *id)
{
    const struct kv_argument old = kv_collection_metadata(stream);
    struct kv_argument names;
    struct buffer *to = &execution->kv->gathered;
    (void)kv_stream_metadata_load(&old, &names);
    buffer_clear(to);
    buffer_append(to, id->data, id->size);
    if (names.size > 0)
        buffer_append(to, names.data, names.size);
    for (u32 i = options->fields; old.size == 0 && i < execution->count; i += 2) {
        if (to->size - id->size + 1 + execution->arguments[i].size > KV_STREAM_NAMES_SIZE_MAX)
            break;
        kv_stream_append_string(to, &execution->arguments[i]);
    }
    kv_collection_set_metadata(stream, &(const struct kv_argument){to->data, (u32)to->size});
}

struct kv_argument kv_stream_shared_names(const struct kv_collection *stream)
{
    const struct kv_argument metadata = kv_collection_metadata(stream);
    struct kv_argument names;
    (void)kv_stream_metadata_load(&metadata, &names);
    return names;
}

static void append(const struct execution *execution, struct kv_collection *stream,
                   const struct options *options)
{
    u8 stored[KV_STREAM_ID_SIZE_MAX];
    const struct kv_argument id = kv_stream_id_store(options->id, stored);
    update_metadata(execution, stream, options, &id);
    struct kv_argument names = kv_stream_shared_names(stream);
    struct buffer *fields = &execution->kv->gathered;
    buffer_clear(fields);
    for (u32 i = options->fields; i < execution->count; i += 2) {
        const struct kv_argument name = kv_stream_swap_name(&names, &execution->arguments[i]);
        kv_stream_append_string(fields, &name);
        kv_stream_append_string(fields, &execution->arguments[i + 1]);
    }
    const struct kv_entry entry = {id, {fields->data, (u32)fields->size}};
    (void)kv_collection_put(stream, &entry);
}

void kv_execute_xadd(struct execution *execution)
{
    struct options options;
    struct kv_handle stream;
    if (!kv_passes(execution, parse_options(execution, true, &options)) ||
        !kv_passes(execution, entry_error(execution, &options)) ||
        !kv_open(execution, 0, KV_TYPE_STREAM, &stream))
        return;
    if (options.must_exist && stream.place.item == NULL) {
        value_null(execution->answer);
        return;
    }
    if (!kv_passes(execution, choose_id(&stream, &options)))
        return;
    append(execution, kv_edit(&stream), &options);
    bool trimmed = trim(&stream, &options) > 0;
    kv_commit(&stream, "xadd");
    if (trimmed)
        kv_notify(&stream, "xtrim");
    kv_stream_write_id(execution->answer, options.id);
}

void kv_execute_xtrim(struct execution *execution)
{
    struct options options;
    struct kv_handle stream;
    if (!kv_passes(execution, parse_options(execution, false, &options)) ||
        !kv_open(execution, 0, KV_TYPE_STREAM, &stream))
        return;
    value_integer(execution->answer, (i64)trim(&stream, &options));
    kv_commit(&stream, "xtrim");
}

/* ---- XDEL and XLEN ---- */

bool kv_stream_parse_id(const struct execution *execution, u32 argument, struct kv_stream_id *id)
{
    *id = KV_STREAM_ID_MIN;
    return kv_stream_id_parse(&execution->arguments[argument], id, NULL) ||
           kv_passes(execution, KV_INVALID_ID);
}

void kv_execute_xdel(struct execution *execution)
{
    struct kv_handle stream;
    struct kv_stream_id id;
    if (!kv_open(execution, 0, KV_TYPE_STREAM, &stream))
        return;
    u32 end = stream.place.item != NULL ? execution->count : 0; /* as in Redis */
    for (u32 i = 1; i < end; i++)
        if (!kv_stream_parse_id(execution, i, &id))
            return;
    i64 removed = 0;
    for (u32 i = 1; i < end && kv_afford_copies(execution->kv, 0); i++) {
        u64 rank;
        if (kv_stream_parse_id(execution, i, &id) && find(&stream, id, &rank)) {
            remove_entries(&stream, rank, 1, id);
            removed++;
        }
    }
    kv_commit(&stream, "xdel");
    value_integer(execution->answer, removed);
}

void kv_execute_xlen(struct execution *execution)
{
    kv_reply_count(execution, KV_TYPE_STREAM);
}

/* ---- XRANGE and XREVRANGE ---- */

void kv_stream_write_entry(struct buffer *to, const struct kv_entry *entry,
                           struct kv_argument names)
{
    struct kv_argument rest = entry->value;
    struct kv_argument name;
    struct kv_argument value;
    value_array(to, 2);
    kv_stream_write_id(to, kv_stream_id_load(&entry->key));
    value_array(to, kv_stream_string_count(&rest));
    while (kv_stream_next_string(&rest, &name) && kv_stream_next_string(&rest, &value)) {
        name = kv_stream_swap_name(&names, &name);
        value_bytes(to, name.data, name.size);
        value_bytes(to, value.data, value.size);
    }
}

void kv_stream_write_entries(struct buffer *to, const struct kv_collection *stream,
                             struct kv_span span)
{
    struct kv_span_cursor cursor;
    struct kv_entry entry;
    if (to == NULL)
        return;
    const struct kv_argument names = kv_stream_shared_names(stream);
    value_array(to, span.count);
    for (kv_span_open(&cursor, &stream->entries, span); kv_span_next(&cursor, &entry);)
        kv_stream_write_entry(to, &entry, names);
}

u64 kv_stream_reply_size(const struct kv_entry *entry, struct kv_argument names)
{
    return KV_STREAM_ID_TEXT_SIZE + (u64)entry->value.size + names.size +
           (kv_stream_string_count(&entry->value) + 1) * VALUE_AROUND_SIZE;
}

/* One entry counts as one string, so that it can be read whatever its size. Counting the fields
 * takes time even if the reply is then refused, so that is paid for first. */
static bool afford_entries(const struct execution *execution, const struct kv_handle *stream,
                           struct kv_span span)
{
    const struct kv_tree *entries = &stream->value.entries;
    struct kv_cursor cursor;
    struct kv_entry entry;
    u64 bytes = kv_tree_range_bytes(entries, span.first, span.count) + stream->place.key->size +
                span.count * (KV_STREAM_ID_TEXT_SIZE + kv_stream_shared_names(&stream->value).size);
    u64 strings_max = u64_min(bytes, span.count * KV_ARGUMENTS_MAX);
    if (bytes <= execution->limit && !kv_afford(execution, strings_max / KV_VISIT_WORK, 0))
        return false;
    kv_cursor_open(&cursor, entries, span.first, false);
    for (u64 i = 0; i < span.count && bytes <= execution->limit && kv_cursor_next(&cursor, &entry);
         i++) {
        u64 strings = kv_stream_string_count(&entry.value);
        kv_forest_note_work(&execution->kv->forest, strings);
        bytes += strings * VALUE_AROUND_SIZE;
    }
    return kv_afford_reply(execution, span.count, bytes);
}

const char *kv_stream_parse_bound(const struct kv_argument *text, bool is_end,
                                  struct kv_stream_id *id)
{
    if (kv_word_is(text, "-") || kv_word_is(text, "+")) {
        *id = text->data[0] == '-' ? KV_STREAM_ID_MIN : KV_STREAM_ID_MAX;
        return NULL;
    }
    bool exclusive = text->size > 1 && text->data[0] == '(';
    const struct kv_argument rest = {text->data + exclusive, text->size - exclusive};
    *id = is_end ? KV_STREAM_ID_MAX : KV_STREAM_ID_MIN;
    if (!kv_stream_id_parse(&rest, id, NULL))
        return KV_INVALID_ID;
    if (!exclusive || (is_end ? kv_stream_id_decrement(id) : kv_stream_id_increment(id)))
        return NULL;
    return is_end ? "ERR invalid end ID for the interval" : "ERR invalid start ID for the interval";
}

static const char *parse_range_count(const struct execution *execution, i64 *count)
{
    *count = INT64_MAX;
    for (u32 i = 3; i < execution->count; i += 2) {
        if (i + 1 == execution->count || !kv_word_is(&execution->arguments[i], "count"))
            return KV_SYNTAX_ERROR;
        if (!parse_integer(&execution->arguments[i + 1], count))
            return KV_NOT_AN_INTEGER;
    }
    return NULL;
}

static void reply_range(const struct execution *execution, bool reversed)
{
    struct kv_stream_id start;
    struct kv_stream_id last;
    struct kv_handle stream;
    i64 limit;
    if (!kv_passes(execution,
                   kv_stream_parse_bound(&execution->arguments[1 + reversed], false, &start)) ||
        !kv_passes(execution,
                   kv_stream_parse_bound(&execution->arguments[2 - reversed], true, &last)) ||
        !kv_passes(execution, parse_range_count(execution, &limit)) ||
        !kv_open(execution, 0, KV_TYPE_STREAM, &stream))
        return;
    if (limit <= 0 && stream.place.item != NULL) {
        value_null_array(execution->answer);
        return;
    }
    u64 first = kv_stream_count_below(&stream, start, false);
    u64 end = u64_max(first, kv_stream_count_below(&stream, last, true));
    u64 count = u64_min(end - first, (u64)limit);
    const struct kv_span span = {reversed ? end - count : first, count, reversed};
    if (afford_entries(execution, &stream, span))
        kv_stream_write_entries(execution->answer, &stream.value, span);
}

void kv_execute_xrange(struct execution *execution)
{
    reply_range(execution, false);
}

void kv_execute_xrevrange(struct execution *execution)
{
    reply_range(execution, true);
}

/* ---- XREAD ---- */

struct reading {
    u32 first_key; /* position among the arguments */
    u32 keys;
    i64 limit;      /* per stream; none unless positive */
    u32 cut_stream; /* the reply is full at this stream; UINT32_MAX: everything fits */
    u64 cut_count;  /* of its entries that fit */
};

static const char *parse_read_option(const struct kv_argument *word, u32 left,
                                     struct reading *reading)
{
    i64 timeout_ms;
    if (left >= 1 && kv_word_is(word, "count"))
        return parse_integer(&word[1], &reading->limit) ? NULL : KV_NOT_AN_INTEGER;
    if (left >= 1 && kv_word_is(word, "block")) {
        if (!parse_integer(&word[1], &timeout_ms))
            return "ERR timeout is not an integer or out of range";
        return timeout_ms < 0 ? "ERR timeout is negative" : NULL;
    }
    if (left >= 2 && kv_word_is(word, "group"))
        return "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.";
    if (kv_word_is(word, "noack"))
        return "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.";
    return KV_SYNTAX_ERROR;
}

static const char *parse_reading(const struct execution *execution, struct reading *reading)
{
    u32 count = execution->count;
    u32 streams = kv_streams_position(execution->arguments, count); /* as the ACL check sees it */
    *reading = (struct reading){.first_key = streams + 1, .cut_stream = UINT32_MAX};
    for (u32 i = 0; i < streams; i += 2) {
        const char *error = parse_read_option(&execution->arguments[i], count - i - 1, reading);
        if (error != NULL)
            return error;
    }
    if (reading->first_key >= count)
        return KV_SYNTAX_ERROR;
    if ((count - reading->first_key) % 2 != 0)
        return "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be "
               "specified.";
    reading->keys = (count - reading->first_key) / 2;
    return NULL;
}

/* Opens one of the streams, and finds the entries to return. */
static bool open_unread(const struct execution *execution, const struct reading *reading,
                        u32 number, struct kv_handle *stream, struct kv_span *span)
{
    u32 argument = reading->first_key + reading->keys + number;
    struct kv_stream_id seen = KV_STREAM_ID_MAX;
    if (!kv_open(execution, reading->first_key + number, KV_TYPE_STREAM, stream))
        return false;
    if (kv_word_is(&execution->arguments[argument], ">"))
        return kv_passes(execution, "ERR The > ID can be specified only when calling XREADGROUP "
                                    "using the GROUP <group> <consumer> option.");
    bool wants_last =
        kv_level(execution->kv)->has_xread_last && kv_word_is(&execution->arguments[argument], "+");
    if (!wants_last && !kv_word_is(&execution->arguments[argument], "$") &&
        !kv_stream_parse_id(execution, argument, &seen))
        return false;
    u64 first = kv_stream_count_below(stream, seen, true);
    if (wants_last && first > 0)
        first--;
    *span = (struct kv_span){first, kv_collection_count(&stream->value) - first, false};
    if (reading->limit > 0)
        span->count = u64_min(span->count, (u64)reading->limit);
    if (number >= reading->cut_stream)
        span->count = number == reading->cut_stream ? reading->cut_count : 0;
    return true;
}

/* How many entries of the span afford_entries accepts. A reply's first entry always counts. */
static u64 count_affordable(const struct execution *execution, const struct kv_handle *stream,
                            struct kv_span span)
{
    const struct kv_budget *budget = &execution->kv->budget;
    u64 names_size = kv_stream_shared_names(&stream->value).size;
    u64 bytes = stream->place.key->size;
    u64 strings = 0;
    u64 count = 0;
    struct kv_span_cursor cursor;
    struct kv_entry entry;
    for (kv_span_open(&cursor, &stream->value.entries, span); kv_span_next(&cursor, &entry);
         count++) {
        bytes += KV_STREAM_ID_TEXT_SIZE + names_size + entry.key.size + entry.value.size;
        strings += 1 + kv_stream_string_count(&entry.value);
        if (budget->reply_bytes + bytes + strings * VALUE_AROUND_SIZE > kv_reply_limit(execution) ||
            bytes > budget->work_max - budget->work)
            break;
    }
    return u64_max(count, budget->reply_bytes == 0);
}

/* Pays for the reply, and counts the streams in it. */
static bool plan_reading(const struct execution *execution, struct reading *reading, u32 *ready)
{
    bool may_cut =
        kv_level(execution->kv)->cuts_stream_replies && kv_may_return_part(execution->kv);
    struct kv_handle stream;
    struct kv_span span = {0};
    for (u32 i = 0; i < reading->keys; i++) {
        if (!open_unread(execution, reading, i, &stream, &span))
            return false;
        u64 count =
            may_cut && span.count > 0 ? count_affordable(execution, &stream, span) : span.count;
        if (count < span.count) {
            reading->cut_stream = i;
            reading->cut_count = span.count = count;
        }
        if (span.count > 0 && !afford_entries(execution, &stream, span))
            return false;
        *ready += span.count > 0;
    }
    return true;
}

void kv_execute_xread(struct execution *execution)
{
    struct reading reading;
    struct kv_handle stream;
    struct kv_span span = {0};
    u32 ready = 0;
    if (!kv_passes(execution, parse_reading(execution, &reading)) ||
        !plan_reading(execution, &reading, &ready))
        return;
    if (ready == 0) {
        value_null_array(execution->answer);
        return;
    }
    value_keyed(execution->answer, ready);
    for (u32 i = 0; i < reading.keys; i++) {
        if (open_unread(execution, &reading, i, &stream, &span) && span.count > 0) {
            value_bytes(execution->answer, stream.place.key->data, stream.place.key->size);
            kv_stream_write_entries(execution->answer, &stream.value, span);
        }
    }
}
