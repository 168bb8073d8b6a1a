/* kv_execute_collections.c - see kv_execute_collections.h. */
#include "server/kv/commands/kv_execute_collections.h"

#include "server/kv/kv_due_fields.h"
#include "server/kv/kv_glob.h"
#include "server/kv/types/kv_fields.h"
#include "server/kv/types/kv_score.h"

bool kv_passes(const struct execution *execution, const char *error)
{
    if (error != NULL)
        value_error(execution->answer, "%s", error);
    return error == NULL;
}

/* ---- keys ---- */

bool kv_open(const struct execution *execution, u32 argument, enum kv_type type,
             struct kv_handle *handle)
{
    struct kv *kv = execution->kv;
    *handle = (struct kv_handle){
        .kv = kv, .place = kv_place_of(execution, argument), .value = kv_scratch(execution, type)};
    if (!kv_has_type(execution, handle->place.item, type))
        return false;
    if (handle->place.item != NULL)
        handle->value = kv_item_collection(handle->place.item, &kv->forest);
    return true;
}

struct kv_collection *kv_edit(struct kv_handle *handle)
{
    if (handle->editing)
        return &handle->value;
    handle->editing = true;
    handle->size_before = kv_collection_size(&handle->value);
    handle->dues_before = kv_field_dues_of(handle->place.item);
    if (handle->place.item != NULL &&
        !kv_item_written_by(handle->place.item, handle->kv->now.id.index))
        handle->kv->journal.shared_bytes += handle->size_before;
    handle->in_place =
        handle->place.item != NULL && kv_may_edit_in_place(handle->kv, handle->place.item);
    if (!handle->in_place)
        kv_collection_hold(&handle->value);
    return &handle->value;
}

void kv_commit(struct kv_handle *handle, const char *event)
{
    struct kv *kv = handle->kv;
    const struct kv_place *place = &handle->place;
    if (!handle->editing)
        return;
    handle->editing = false;
    bool stays = kv_collection_count(&handle->value) > 0 || handle->value.type == KV_TYPE_STREAM;
    if (handle->in_place)
        kv_update_collection(kv, place->item, &handle->value, handle->size_before, event);
    else if (stays)
        kv_put_collection(kv, place->key, place->hash, place->item, &handle->value,
                          place->item != NULL ? kv_item_due(place->item) : 0, event);
    else if (place->item != NULL)
        kv_notify(handle, event);
    if (handle->in_place && handle->value.type == KV_TYPE_HASH)
        kv_reschedule_fields(kv, place->item, handle->dues_before, kv_field_dues_of(place->item));
    if (!stays && place->item != NULL)
        kv_remove(kv, place->item, place->hash);
}

void kv_notify(const struct kv_handle *handle, const char *event)
{
    handle->kv->journal.bytes += (u64)handle->place.key->size + KV_KEY_OVERHEAD;
    kv_note_event(handle->kv, handle->place.key, handle->value.type, false, event);
}

void kv_overwrite(const struct execution *execution, u32 argument, struct kv_collection *value,
                  const char *event)
{
    const struct kv_place place = kv_place_of(execution, argument);
    if (kv_collection_count(value) > 0)
        kv_put_collection(execution->kv, place.key, place.hash, place.item, value, 0, event);
    else if (place.item != NULL)
        kv_remove(execution->kv, place.item, place.hash);
    *value = kv_scratch(execution, value->type);
}

void kv_reply_count(const struct execution *execution, enum kv_type type)
{
    struct kv_handle handle;
    if (kv_open(execution, 0, type, &handle))
        value_integer(execution->answer, (i64)kv_collection_count(&handle.value));
}

void kv_delete_entries(const struct execution *execution, enum kv_type type, const char *event)
{
    struct kv_handle handle;
    i64 deleted = 0;
    if (!kv_open(execution, 0, type, &handle))
        return;
    for (u32 i = 1; i < execution->count && kv_afford_copies(execution->kv, 0); i++) {
        const struct kv_argument *key = &execution->arguments[i];
        if (handle.editing || kv_tree_find(&handle.value.entries, key, NULL, NULL))
            deleted += type == KV_TYPE_HASH ? kv_fields_delete(kv_edit(&handle), key)
                                            : kv_collection_delete(kv_edit(&handle), key);
    }
    kv_commit(&handle, event);
    value_integer(execution->answer, deleted);
}

/* ---- replies ---- */

void kv_write_key(struct buffer *to, const struct kv_entry *entry)
{
    value_bytes(to, entry->key.data, entry->key.size);
}

void kv_write_value(struct buffer *to, const struct kv_entry *entry)
{
    value_bytes(to, entry->value.data, entry->value.size);
}

void kv_write_both(struct buffer *to, const struct kv_entry *entry)
{
    kv_write_key(to, entry);
    kv_write_value(to, entry);
}

struct kv_span kv_span_of(const struct kv_range *range, u64 count)
{
    i64 first = range->first < 0 ? range->first + (i64)count : range->first;
    i64 last = range->last < 0 ? range->last + (i64)count : range->last;
    first = first < 0 ? 0 : first;
    last = last >= (i64)count ? (i64)count - 1 : last;
    if (first > last)
        return (struct kv_span){0};
    return (struct kv_span){.first = (u64)first, .count = (u64)(last - first + 1)};
}

void kv_span_open(struct kv_span_cursor *cursor, const struct kv_tree *tree, struct kv_span span)
{
    kv_cursor_open(&cursor->entries, tree, span.backward ? span.first + span.count - 1 : span.first,
                   span.backward);
    cursor->left = span.count;
}

bool kv_span_next(struct kv_span_cursor *cursor, struct kv_entry *entry)
{
    if (cursor->left == 0)
        return false;
    cursor->left--;
    return kv_cursor_next(&cursor->entries, entry);
}

/* An entry counts as one string, so that a single one is never refused. */
static bool afford_formatted(const struct execution *execution, u64 entries, u64 bytes,
                             const struct kv_format *format)
{
    u64 further_strings = format->strings > 1 ? entries * (format->strings - 1) : 0;
    return kv_afford_reply(execution, entries, bytes + further_strings * VALUE_AROUND_SIZE);
}

bool kv_afford_span(const struct execution *execution, const struct kv_tree *tree,
                    struct kv_span span, const struct kv_format *format)
{
    return afford_formatted(execution, span.count,
                            kv_tree_range_bytes(tree, span.first, span.count), format);
}

void kv_write_span(struct buffer *to, const struct kv_tree *tree, struct kv_span span,
                   const struct kv_format *format)
{
    struct kv_span_cursor cursor;
    struct kv_entry entry;
    if (to == NULL)
        return;
    if (format->head != NULL)
        format->head(to, span.count);
    for (kv_span_open(&cursor, tree, span); kv_span_next(&cursor, &entry);) {
        size_t before = to->size;
        format->write(to, &entry);
        kv_forest_note_progress(tree->forest, before, to->size);
    }
}

bool kv_reply_span(const struct execution *execution, const struct kv_tree *tree,
                   struct kv_span span, const struct kv_format *format)
{
    if (!kv_afford_span(execution, tree, span, format))
        return false;
    kv_write_span(execution->answer, tree, span, format);
    return true;
}

static void write_field(const struct execution *execution, const struct kv_entry *field,
                        const struct kv_format *format)
{
    size_t before = execution->answer->size;
    format->write(execution->answer, field);
    kv_forest_note_progress(&execution->kv->forest, before, execution->answer->size);
}

void kv_write_all(const struct execution *execution, const struct kv_collection *collection,
                  const struct kv_format *format)
{
    const struct kv *kv = execution->kv;
    struct buffer *to = execution->answer;
    u64 due = kv_due_field_count(kv, collection);
    if (to == NULL || (due == 0 && !kv_fields_are_ordered(collection))) {
        const struct kv_span all = {.count = kv_collection_count(collection)};
        kv_write_span(to, &collection->entries, all, format);
        return;
    }
    if (format->head != NULL)
        format->head(to, kv_collection_count(collection) - due);
    if (kv_fields_are_ordered(collection)) {
        struct kv_entry fields[KV_ORDERED_FIELDS_MAX];
        struct kv_digits *digits = kv_tree_alloc_digits(&collection->entries);
        u32 count = kv_fields_list(collection, fields, digits);
        for (u32 i = 0; i < count; i++)
            if (due == 0 || !kv_field_is_due(kv, collection, &fields[i].key))
                write_field(execution, &fields[i], format);
        memory_free(digits);
        return;
    }
    struct kv_cursor cursor;
    struct kv_entry field;
    for (kv_cursor_open(&cursor, &collection->entries, 0, false); kv_cursor_next(&cursor, &field);)
        if (!kv_field_is_due(kv, collection, &field.key))
            write_field(execution, &field, format);
}

void kv_reply_all(const struct execution *execution, const struct kv_collection *collection,
                  const struct kv_format *format)
{
    const struct kv_span all = {.count = kv_collection_count(collection)};
    if (kv_afford_span(execution, &collection->entries, all, format))
        kv_write_all(execution, collection, format);
}

/* ---- scans ---- */

enum { ORDERED_MEMBERS_MAX = 128 }; /* Redis' default zset-max-listpack-entries */
static_assert((int)ORDERED_MEMBERS_MAX <= (int)KV_ORDERED_FIELDS_MAX, "they share an array");

struct entry_scan {
    const struct kv_collection *collection;
    struct kv_scan_options options;
    u64 steps_max; /* of matching */
    u64 steps_left;
    u64 seen;
    u64 matches;
};

static u64 page_bytes_max(const struct execution *execution)
{
    return u64_min(KV_SCAN_BYTES_MAX, execution->limit / 2);
}

static void gather_entry(struct kv *kv, const struct kv_entry *entry,
                         const struct kv_format *format, struct entry_scan *scan)
{
    const struct kv_argument *pattern = scan->options.match;
    kv_forest_note_work(&kv->forest, entry->key.size);
    if (kv_field_is_due(kv, scan->collection, &entry->key))
        return;
    if (pattern == NULL ||
        kv_glob_match_reporting(pattern, &entry->key, &scan->steps_left, kv->forest.progress)) {
        format->write(&kv->gathered, entry);
        scan->matches++;
    }
}

static bool is_scanned_in_order(const struct kv *kv, const struct kv_collection *collection)
{
    if (collection->type != KV_TYPE_ZSET)
        return kv_fields_are_ordered(collection);
    return kv_level(kv)->orders_zscan && kv_collection_count(collection) <= ORDERED_MEMBERS_MAX;
}

/* Lists the entries of a small sorted set by score, and returns their number. */
static u32 list_by_score(const struct kv_collection *zset, struct kv_entry *entries)
{
    struct kv_cursor cursor;
    struct kv_entry ranked;
    u32 count = 0;
    kv_cursor_open(&cursor, &zset->index, 0, false);
    while (count < ORDERED_MEMBERS_MAX && kv_cursor_next(&cursor, &ranked))
        entries[count++] =
            (struct kv_entry){{ranked.key.data + KV_SCORE_SIZE, ranked.key.size - KV_SCORE_SIZE},
                              {ranked.key.data, KV_SCORE_SIZE}};
    return count;
}

/* Gathers all of an ordered hash or a small sorted set. Returns false, with nothing gathered,
 * unless that is one page. */
static bool gather_in_order(const struct execution *execution, const struct kv_collection *small,
                            const struct kv_format *format, struct entry_scan *scan)
{
    u64 framing = kv_collection_count(small) * format->strings * VALUE_AROUND_SIZE;
    if (!is_scanned_in_order(execution->kv, small) || scan->options.cursor != 0 ||
        kv_tree_bytes(&small->entries) + framing > page_bytes_max(execution))
        return false;
    struct kv_entry fields[KV_ORDERED_FIELDS_MAX];
    struct kv_digits *digits = kv_tree_alloc_digits(&small->entries);
    u32 count = small->type == KV_TYPE_ZSET ? list_by_score(small, fields)
                                            : kv_fields_list(small, fields, digits);
    bool fits = true;
    for (u32 i = 0; i < count && scan->steps_left > 0; i++) {
        if (scan->steps_max - scan->steps_left > KV_SCAN_STEPS_MAX / 2) {
            buffer_clear(&execution->kv->gathered);
            scan->matches = 0;
            fits = false;
            break;
        }
        gather_entry(execution->kv, &fields[i], format, scan);
    }
    memory_free(digits);
    return fits;
}

/* A cursor is the hash of the next entry, so it is valid on every server and after any change.
 * Entries with the same hash are returned together. Returns the next cursor. */
static u64 gather(const struct execution *execution, const struct kv_tree *tree,
                  const struct kv_format *format, struct entry_scan *scan)
{
    u64 bytes_max = page_bytes_max(execution);
    u64 wanted = u64_min(scan->options.count, KV_SCAN_KEYS_MAX);
    if (kv_tree_count(tree) <= KV_LEAF_ENTRIES_MAX) /* as Redis does for small values */
        wanted = KV_LEAF_ENTRIES_MAX;
    struct kv_cursor cursor;
    struct kv_entry entry;
    u64 previous = 0;
    u64 bytes = 0;
    kv_cursor_open(&cursor, tree, kv_tree_rank_of_hash(tree, scan->options.cursor), false);
    for (; scan->steps_left > 0 && kv_cursor_next(&cursor, &entry); scan->seen++) {
        u64 hash = kv_tree_hash(&entry.key);
        bytes += (u64)entry.key.size + entry.value.size + format->strings * VALUE_AROUND_SIZE;
        if (scan->seen > 0 && hash != previous &&
            (scan->seen >= wanted || bytes > bytes_max ||
             scan->steps_max - scan->steps_left > KV_SCAN_STEPS_MAX / 2))
            return hash;
        previous = hash;
        gather_entry(execution->kv, &entry, format, scan);
    }
    return 0;
}

static const char *scan_error(const struct execution *execution, enum kv_type type,
                              struct kv_scan_options *options)
{
    const struct kv_argument *arguments = execution->arguments + 1;
    const char *error = type == KV_TYPE_HASH && kv_level(execution->kv)->has_hscan_novalues
                            ? kv_hash_scan_options_parse(arguments, execution->count - 1, options)
                            : kv_scan_options_parse(arguments, execution->count - 1, options);
    return error == NULL && options->has_type ? KV_SYNTAX_ERROR : error;
}

void kv_reply_scan(const struct execution *execution, enum kv_type type,
                   const struct kv_format *format)
{
    static const struct kv_format keys_only = {1, NULL, kv_write_key};
    struct kv *kv = execution->kv;
    struct kv_handle handle;
    struct entry_scan scan = {.collection = &handle.value};
    const struct kv_argument *arguments = execution->arguments + 1;
    if (!kv_passes(execution, kv_scan_options_parse(arguments, 1, &scan.options)) ||
        !kv_open(execution, 0, type, &handle))
        return;
    if (handle.place.item != NULL &&
        (!kv_passes(execution, scan_error(execution, type, &scan.options)) ||
         !kv_afford(execution, 0, 1)))
        return;
    if (scan.options.no_values)
        format = &keys_only;
    buffer_clear(&kv->gathered);
    scan.steps_left = scan.steps_max = kv_glob_steps_left(kv);
    u64 work_before = kv->forest.work;
    u64 next = gather_in_order(execution, &handle.value, format, &scan)
                   ? 0
                   : gather(execution, &handle.value.entries, format, &scan);
    kv_forest_note_work(&kv->forest, (scan.steps_max - scan.steps_left) * KV_GLOB_WORK);
    /* One call is bounded by itself, so it is charged afterwards. */
    kv_charge(kv, kv->forest.work - work_before + kv->gathered.size);
    if (scan.steps_left == 0) {
        kv_refuse_pattern(execution);
        return;
    }
    if (!kv_afford_reply(execution, 1, kv->gathered.size) || execution->answer == NULL)
        return;
    u8 digits[VALUE_NUMBER_SIZE];
    value_array(execution->answer, 2);
    value_bytes(execution->answer, digits, value_format_number((i64)next, digits));
    value_array(execution->answer, scan.matches * format->strings);
    buffer_append(execution->answer, kv->gathered.data, kv->gathered.size);
}

/* ---- random picks ---- */

/* A cell of the sparse array that kv_pick_distinct shuffles. */
struct moved {
    u64 position; /* plus 1; 0: the cell is unused */
    u64 rank;
};

static struct moved *moved_at(struct moved *cells, u64 size, u64 position)
{
    u64 at = kv_hash_pair(position, 0) % size;
    while (cells[at].position != 0 && cells[at].position != position + 1)
        at = (at + 1) % size;
    if (cells[at].position == 0)
        cells[at] = (struct moved){position + 1, position};
    return &cells[at];
}

bool kv_afford_picks(const struct execution *execution, u64 count)
{
    return kv_afford_memory(execution, count * (sizeof(u64) + 3 * sizeof(struct moved)));
}

/* The first steps of a Fisher-Yates shuffle of all ranks. */
void kv_pick_distinct(u64 seed, u64 total, u64 count, u64 *ranks)
{
    ASSERT(count <= total);
    u64 size = 3 * count + 1;
    struct moved *cells = memory_alloc_zero(size, sizeof(*cells));
    for (u64 i = 0; i < count; i++) {
        struct moved *picked = moved_at(cells, size, i + kv_hash_pair(seed, i) % (total - i));
        ranks[i] = picked->rank;
        picked->rank = moved_at(cells, size, i)->rank;
    }
    memory_free(cells);
}

bool kv_reply_ranks(const struct execution *execution, const struct kv_tree *tree, const u64 *ranks,
                    u64 count, const struct kv_format *format)
{
    struct kv_entry *entries = memory_alloc((count + 1) * sizeof(*entries));
    struct kv_digits *digits = kv_tree_alloc_digits(tree);
    u64 bytes = 0;
    for (u64 i = 0; i < count; i++) {
        entries[i] = kv_tree_read(tree, ranks[i], digits);
        bytes += (u64)entries[i].key.size + entries[i].value.size;
    }
    bool fits = afford_formatted(execution, count, bytes, format);
    if (fits && format->head != NULL)
        format->head(execution->answer, count);
    for (u64 i = 0; fits && i < count; i++)
        format->write(execution->answer, &entries[i]);
    memory_free(digits);
    memory_free(entries);
    return fits;
}

/* A negative count allows repetitions. */
static void reply_picks(const struct execution *execution, const struct kv_collection *collection,
                        i64 wanted, const struct kv_format *format)
{
    const struct kv_tree *tree = &collection->entries;
    u64 due = kv_due_field_count(execution->kv, collection);
    u64 total = kv_tree_count(tree) - due;
    u64 count = wanted < 0 ? (u64)-wanted : (u64)wanted;
    if (total == 0 || (wanted >= 0 && count >= total)) {
        kv_reply_all(execution, collection, format);
        return;
    }
    if (!kv_afford(execution, 0, count + due) || !kv_afford_picks(execution, count) ||
        (due > 0 && !kv_afford_memory(execution, due * sizeof(u64))))
        return;
    u64 seed = kv_random(execution->kv);
    u64 *ranks = memory_alloc((count + 1) * sizeof(*ranks));
    if (wanted >= 0)
        kv_pick_distinct(seed, total, count, ranks);
    for (u64 i = 0; wanted < 0 && i < count; i++)
        ranks[i] = kv_hash_pair(seed, i) % total;
    kv_skip_due_fields(execution->kv, collection, ranks, count);
    (void)kv_reply_ranks(execution, tree, ranks, count, format);
    memory_free(ranks);
}

static const char *random_error(const struct execution *execution, const char *option, i64 *count)
{
    const struct kv_argument *arguments = execution->arguments;
    if (option == NULL && execution->count > 2)
        return KV_SYNTAX_ERROR;
    if (!kv_number_parse(arguments[1].data, arguments[1].size, count))
        return KV_NOT_AN_INTEGER;
    if (*count == INT64_MIN)
        return KV_OUT_OF_SIGNED_RANGE;
    if (execution->count == 2)
        return NULL;
    if (execution->count > 3 || !kv_word_is(&arguments[2], option))
        return KV_SYNTAX_ERROR;
    return *count < -INT64_MAX / 2 || *count > INT64_MAX / 2 ? "ERR value is out of range" : NULL;
}

void kv_reply_random(const struct execution *execution, enum kv_type type, const char *option,
                     const struct kv_format *plain, const struct kv_format *paired)
{
    struct kv_handle handle;
    i64 count = 0;
    if ((execution->count > 1 && !kv_passes(execution, random_error(execution, option, &count))) ||
        !kv_open(execution, 0, type, &handle))
        return;
    u64 total =
        kv_collection_count(&handle.value) - kv_due_field_count(execution->kv, &handle.value);
    if (execution->count > 1)
        reply_picks(execution, &handle.value, count, execution->count == 3 ? paired : plain);
    else if (total == 0)
        value_null(execution->answer);
    else
        reply_picks(execution, &handle.value, -1, &(struct kv_format){1, NULL, plain->write});
}

/* ---- arguments ---- */

bool kv_parse_integer(const struct execution *execution, u32 argument, i64 *number)
{
    const struct kv_argument *text = &execution->arguments[argument];
    return kv_passes(execution,
                     kv_number_parse(text->data, text->size, number) ? NULL : KV_NOT_AN_INTEGER);
}

bool kv_parse_at_least(const struct execution *execution, u32 argument, i64 min, const char *error,
                       u64 *number)
{
    const struct kv_argument *text = &execution->arguments[argument];
    i64 parsed = 0;
    bool valid = kv_number_parse(text->data, text->size, &parsed) && parsed >= min;
    *number = (u64)parsed;
    return kv_passes(execution, valid ? NULL : error);
}

bool kv_parse_timeout(const struct execution *execution, u32 argument)
{
    u64 ms;
    u64 work;
    if (!kv_afford_float(execution))
        return false;
    const char *error = kv_timeout_parse_counting(&execution->arguments[argument], &ms, &work);
    kv_forest_note_work(&execution->kv->forest, KV_UPDATE_WORK + work);
    kv_charge_float(execution, work);
    return kv_passes(execution, error);
}

bool kv_parse_multi_pop(const struct execution *execution, u32 argument, const char *front,
                        const char *back, struct kv_multi_pop *pop)
{
    return kv_passes(execution, kv_multi_pop_parse(execution->arguments, execution->count, argument,
                                                   front, back, pop));
}
