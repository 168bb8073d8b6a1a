/* kv_script_keys.c - KEYS, SCAN and RANDOMKEY inside scripts.
 *
 * The position of a key in the tables differs between servers. So each of these commands visits the
 * whole database, and orders the keys that it returns by their names.
 *
 * Before FEATURE_LIBRARIES, SCAN returns every match, with cursor 0. From then on it returns pages
 * in the order of an unseeded hash of the names, and the cursor is the hash of the next key. The
 * script keeps the remaining matches, so that a loop visits the database only once. */
#include <stdlib.h>

#include "server/kv/kv_glob.h"
#include "server/kv/kv_script_calls.h"

enum {
    VISIT_STEPS = 4,
    SORT_STEPS = 40,
    GLOB_STEPS_PER_STEP = 2,
    CURSOR_BITS = 46,    /* Lua prints such a number exactly */
    PAGE_KEYS_MIN = 1000 /* smaller pages would cost more visits, if each has its own script */
};

struct key {
    struct kv_argument name;
    u64 cursor; /* 0 while keys are ordered by name */
};

/* Counts visits or comparisons for reports of progress. Their order and number differ between
 * servers, so they must not count as the entry's work. */
struct effort {
    struct machine_progress *progress;
    u64 bytes;
};

struct listing {
    const struct kv *kv;
    struct effort effort;
    const struct kv_scan_options *options;
    u64 glob_steps;      /* left */
    struct buffer *keys; /* of struct key */
    u64 bytes;           /* of their names */
};

static void note_effort(struct effort *effort, const struct kv_argument *name)
{
    u64 before = effort->bytes;
    effort->bytes += KV_VISIT_WORK + (u64)name->size;
    machine_note_progress(effort->progress, before, effort->bytes, KV_PROGRESS_WORK);
}

static void collect(void *context, const struct kv_item *item)
{
    struct listing *listing = context;
    const struct key key = {.name = {item->data, item->key_size}};
    const struct kv_argument *pattern = listing->options->match;
    note_effort(&listing->effort, &key.name);
    if (listing->glob_steps == 0 || kv_is_due(listing->kv, item) ||
        !kv_scan_wants_type(listing->options, item) ||
        (pattern != NULL && !kv_glob_match_reporting(pattern, &key.name, &listing->glob_steps,
                                                     listing->effort.progress)))
        return;
    buffer_append(listing->keys, &key, sizeof(key));
    listing->bytes += key.name.size;
}

static size_t count_of(const struct buffer *keys)
{
    return keys->size / sizeof(struct key);
}

static int compare(const void *first, const void *second, void *effort)
{
    const struct key *one = first;
    const struct key *other = second;
    note_effort(effort, &one->name);
    if (one->cursor != other->cursor)
        return one->cursor > other->cursor ? 1 : -1;
    int order = memcmp(one->name.data, other->name.data, u64_min(one->name.size, other->name.size));
    return order != 0 ? order
                      : (one->name.size > other->name.size) - (one->name.size < other->name.size);
}

static void sort(const struct kv *kv, struct buffer *keys)
{
    struct effort effort = {.progress = kv->forest.progress};
    if (keys->size > 0)
        qsort_r(keys->data, count_of(keys), sizeof(struct key), compare, &effort);
}

/* Fills `keys` with the matches, or with none if the budget is exceeded. The charge covers sorting
 * and paging them. Only totals are charged, because they do not depend on the order of the visit.
 */
static void list(struct kv *kv, const struct kv_scan_options *options, struct buffer *keys)
{
    struct script_budget *budget = &kv->scripting.budget;
    buffer_clear(keys);
    if (!script_spend(budget, KV_TABLES + kv_selected(kv)->count * VISIT_STEPS))
        return;
    u64 allowed = (budget->steps + 1) * GLOB_STEPS_PER_STEP;
    struct listing listing = {.kv = kv,
                              .effort.progress = kv->forest.progress,
                              .options = options,
                              .glob_steps = allowed,
                              .keys = keys};
    for (u32 table = 0; table < KV_TABLES; table++)
        kv_table_visit(kv, table, collect, &listing);
    u64 steps = (allowed - listing.glob_steps) / GLOB_STEPS_PER_STEP;
    if (!script_spend(budget, steps + count_of(keys) * SORT_STEPS + listing.bytes / 4))
        buffer_clear(keys);
}

/* ---- SCAN in pages ---- */

/* Lists the matches from the cursor on. Their names are copied, as the script may delete them. */
static void begin_scan(struct kv *kv, const struct kv_scan_options *options,
                       struct kv_script_scan *scan)
{
    list(kv, options, &scan->keys);
    struct key *keys = (void *)scan->keys.data;
    scan->matches = count_of(&scan->keys);
    scan->total = kv_selected(kv)->count;
    scan->next = 0;
    size_t count = 0;
    size_t bytes = 0;
    for (size_t i = 0; i < scan->matches; i++) {
        keys[i].cursor = kv_hash(0, &keys[i].name) >> (64U - CURSOR_BITS);
        if (keys[i].cursor >= options->cursor) {
            bytes += keys[i].name.size;
            keys[count++] = keys[i];
        }
    }
    scan->keys.size = count * sizeof(*keys);
    sort(kv, &scan->keys);
    buffer_clear(&scan->names);
    u8 *copy = buffer_reserve(&scan->names, bytes + 1);
    for (size_t i = 0; i < count; i++) {
        keys[i].name.data = memcpy(copy, keys[i].name.data, keys[i].name.size);
        copy += keys[i].name.size;
    }
}

/* Records the request. Returns whether it continues the previous one. */
static bool continues(const struct kv *kv, const struct kv_scan_options *options,
                      struct kv_script_scan *scan)
{
    const u8 head[] = {kv->database, options->has_type, (u8)options->type, options->match != NULL};
    const struct key *keys = (const void *)scan->keys.data;
    struct buffer request = {0};
    buffer_append(&request, head, sizeof(head));
    if (options->match != NULL)
        buffer_append(&request, options->match->data, options->match->size);
    bool same = request.size == scan->request.size &&
                memcmp(request.data, scan->request.data, request.size) == 0;
    buffer_deinit(&scan->request);
    scan->request = request;
    return same && scan->next < count_of(&scan->keys) && keys[scan->next].cursor == options->cursor;
}

/* Fills `page` with the next keys that still exist, and returns the cursor after them. As in Redis,
 * COUNT is the number of keys to examine, of which only a share matches. */
static u64 take_page(struct kv *kv, const struct kv_scan_options *options,
                     struct kv_script_scan *scan, struct buffer *page)
{
    const struct key *keys = (const void *)scan->keys.data;
    size_t count = count_of(&scan->keys);
    u64 share =
        options->count >= scan->total ? count : options->count * scan->matches / scan->total;
    size_t end = u64_min(count, scan->next + u64_max(share, PAGE_KEYS_MIN));
    while (end < count && keys[end].cursor == keys[end - 1].cursor)
        end++;
    for (; scan->next < end; scan->next++) {
        const struct key key = {.name = keys[scan->next].name};
        const struct kv_item *item = kv_find(kv, &key.name, kv_hash(kv->machine.seed, &key.name));
        if (item != NULL && kv_scan_wants_type(options, item))
            buffer_append(page, &key, sizeof(key));
    }
    return end < count ? keys[end].cursor : 0;
}

void kv_script_list_keys(struct execution *execution, enum kv_command command,
                         struct kv_script_scan *scan)
{
    struct kv *kv = execution->kv;
    struct buffer *reply = execution->answer;
    struct kv_scan_options options = {.match = command == KV_KEYS ? execution->arguments : NULL};
    const char *error =
        command == KV_SCAN ? kv_scan_options_parse(execution->arguments, execution->count, &options)
                           : NULL;
    if (error != NULL) {
        value_error(reply, "%s", error);
        return;
    }
    struct buffer found = {0};
    u64 cursor = 0;
    if (command == KV_SCAN && kv_level(kv)->pages_script_scans) {
        if (!continues(kv, &options, scan))
            begin_scan(kv, &options, scan);
        cursor = take_page(kv, &options, scan, &found);
    } else {
        list(kv, &options, &found);
    }
    sort(kv, &found);
    const struct key *keys = (const void *)found.data;
    size_t count = count_of(&found);
    if (command == KV_SCAN) {
        u8 digits[VALUE_NUMBER_SIZE];
        value_array(reply, 2);
        value_bytes(reply, digits, value_format_number((i64)cursor, digits));
    }
    if (command != KV_RANDOMKEY) {
        value_array(reply, count);
        for (size_t i = 0; i < count; i++)
            value_bytes(reply, keys[i].name.data, keys[i].name.size);
    } else if (count > 0) {
        const struct key *key = &keys[kv_random_of_script(kv) % count];
        value_bytes(reply, key->name.data, key->name.size);
    } else {
        value_null(reply);
    }
    buffer_deinit(&found);
}
