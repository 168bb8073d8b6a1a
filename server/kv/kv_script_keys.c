/* kv_script_keys.c - KEYS, SCAN and RANDOMKEY inside scripts.
 *
 * The position of a key in the tables differs between servers. So each of these commands visits the
 * whole database, and orders the keys by their names. SCAN returns every match, with cursor 0. */
#include <stdlib.h>

#include "server/kv/kv_script_calls.h"

enum { VISIT_STEPS = 4, SORT_STEPS = 40, GLOB_STEPS_PER_STEP = 2 };

struct listing {
    const struct kv_scan_options *options;
    u64 glob_steps;     /* left */
    struct buffer keys; /* of struct kv_argument */
    u64 bytes;          /* of their names */
};

static void collect(void *context, const struct kv_item *item)
{
    struct listing *listing = context;
    const struct kv_argument *key = &(struct kv_argument){item->data, item->key_size};
    const struct kv_argument *pattern = listing->options->match;
    if (listing->glob_steps == 0 || !kv_scan_wants_type(listing->options, item) ||
        (pattern != NULL && !kv_glob_match(pattern, key, &listing->glob_steps)))
        return;
    buffer_append(&listing->keys, key, sizeof(*key));
    listing->bytes += key->size;
}

static int compare(const void *first, const void *second)
{
    const struct kv_argument *one = first;
    const struct kv_argument *other = second;
    int order = memcmp(one->data, other->data, u64_min(one->size, other->size));
    return order != 0 ? order : (one->size > other->size) - (one->size < other->size);
}

/* Returns the number of keys; 0 if the budget is exceeded. Only totals are charged, because they do
 * not depend on the order of the visit. */
static size_t list_sorted(struct kv *kv, struct listing *listing)
{
    struct script_budget *budget = &kv->scripting.budget;
    if (!script_spend(budget, KV_TABLES + kv_selected(kv)->count * VISIT_STEPS))
        return 0;
    u64 allowed = (budget->steps + 1) * GLOB_STEPS_PER_STEP;
    listing->glob_steps = allowed;
    for (u32 table = 0; table < KV_TABLES; table++)
        kv_table_visit(kv, table, collect, listing);
    size_t count = listing->keys.size / sizeof(struct kv_argument);
    u64 steps = (allowed - listing->glob_steps) / GLOB_STEPS_PER_STEP;
    if (!script_spend(budget, steps + count * SORT_STEPS + listing->bytes / 4) || count == 0)
        return 0;
    qsort(listing->keys.data, count, sizeof(struct kv_argument), compare);
    return count;
}

void kv_script_list_keys(struct execution *execution, enum kv_command command)
{
    struct buffer *reply = execution->answer;
    struct kv_scan_options options = {.match = command == KV_KEYS ? execution->arguments : NULL};
    if (command == KV_SCAN) {
        const char *error = kv_scan_options_parse(execution->arguments, execution->count, &options);
        if (error != NULL) {
            value_error(reply, "%s", error);
            return;
        }
        value_array(reply, 2);
        value_string(reply, "0");
    }
    struct listing listing = {.options = &options};
    size_t count = list_sorted(execution->kv, &listing);
    const struct kv_argument *keys = (const void *)listing.keys.data;
    if (command != KV_RANDOMKEY) {
        value_array(reply, count);
        for (size_t i = 0; i < count; i++)
            value_bytes(reply, keys[i].data, keys[i].size);
    } else if (count > 0) {
        const struct kv_argument *key = &keys[kv_script_draw(execution->kv) % count];
        value_bytes(reply, key->data, key->size);
    } else {
        value_null(reply);
    }
    buffer_deinit(&listing.keys);
}
