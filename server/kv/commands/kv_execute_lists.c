/* kv_execute_lists.c - handlers of the list commands. The blocking forms never block here. */
#include "server/kv/commands/kv_execute_collections.h"

static const struct kv_format elements = {1, value_array, kv_write_value};

static u64 length_of(const struct kv_handle *list)
{
    return kv_collection_count(&list->value);
}

/* Converts an index, where -1 is the last element. Returns false if it is out of range. */
static bool rank_of(const struct kv_handle *list, i64 index, u64 *rank)
{
    *rank = index < 0 ? length_of(list) + (u64)index : (u64)index;
    return *rank < length_of(list);
}

/* ---- both ends ---- */

static void push(struct kv_handle *list, bool right, const struct kv_argument *element)
{
    kv_tree_insert(&kv_edit(list)->entries, right ? length_of(list) : 0,
                   &(struct kv_entry){.value = *element});
}

static struct kv_span end_of(const struct kv_handle *list, bool right, u64 count)
{
    count = u64_min(count, length_of(list));
    return (struct kv_span){right ? length_of(list) - count : 0, count, right};
}

static void remove_end(struct kv_handle *list, struct kv_span end)
{
    if (end.count > 0)
        kv_tree_remove(&kv_edit(list)->entries, end.first, end.count);
    kv_commit(list, end.backward ? "rpop" : "lpop");
}

/* Pops from a list that exists. A NULL `count` pops one element, and replies without an array.
 * `names_key` puts the key's name first. */
static void pop(const struct execution *execution, struct kv_handle *list, bool right,
                const u64 *count, bool names_key)
{
    const struct kv_span end = end_of(list, right, count != NULL ? *count : 1);
    const struct kv_tree *tree = &list->value.entries;
    struct kv_entry entry = {0};
    if (count == NULL)
        entry = kv_tree_at(tree, end.first);
    if (count == NULL ? !kv_afford_reply(execution, 1, entry.value.size)
                      : !kv_afford_span(execution, tree, end, &elements))
        return;
    if (names_key) {
        value_array(execution->answer, 2);
        value_bytes(execution->answer, list->place.key->data, list->place.key->size);
    }
    if (count == NULL)
        kv_write_value(execution->answer, &entry);
    else
        kv_write_span(execution->answer, tree, end, &elements);
    remove_end(list, end);
}

static void pop_first_list(const struct execution *execution, u32 first_key, u32 keys, bool right,
                           const u64 *count)
{
    for (u32 i = first_key; i < first_key + keys; i++) {
        struct kv_handle list;
        if (!kv_open(execution, i, KV_TYPE_LIST, &list))
            return;
        if (list.place.item != NULL) {
            pop(execution, &list, right, count, true);
            return;
        }
    }
    value_null_array(execution->answer);
}

void kv_execute_push(struct execution *execution)
{
    enum kv_command command = execution->kv->executing;
    bool right = command == KV_RPUSH || command == KV_RPUSHX;
    struct kv_handle list;
    if (!kv_open(execution, 0, KV_TYPE_LIST, &list))
        return;
    bool pushes = list.place.item != NULL || command == KV_LPUSH || command == KV_RPUSH;
    for (u32 i = 1; pushes && i < execution->count; i++)
        push(&list, right, &execution->arguments[i]);
    value_integer(execution->answer, (i64)length_of(&list));
    kv_commit(&list, right ? "rpush" : "lpush");
}

void kv_execute_pop(struct execution *execution)
{
    enum kv_command command = execution->kv->executing;
    bool has_count = execution->count == 2;
    struct kv_handle list;
    u64 count = 0;
    if (execution->count > 2) {
        value_error(execution->answer, KV_WRONG_ARITY, kv_command_info(command)->name);
        return;
    }
    if ((has_count && !kv_parse_at_least(execution, 1, 0, KV_NOT_POSITIVE, &count)) ||
        !kv_open(execution, 0, KV_TYPE_LIST, &list))
        return;
    if (list.place.item != NULL)
        pop(execution, &list, command == KV_RPOP, has_count ? &count : NULL, false);
    else if (has_count)
        value_null_array(execution->answer);
    else
        value_null(execution->answer);
}

void kv_execute_blocking_pop(struct execution *execution)
{
    u32 keys = execution->count - 1;
    if (kv_parse_timeout(execution, keys))
        pop_first_list(execution, 0, keys, execution->kv->executing == KV_BRPOP, NULL);
}

void kv_execute_lmpop(struct execution *execution)
{
    bool blocking = execution->kv->executing == KV_BLMPOP;
    struct kv_multi_pop call;
    if (kv_parse_multi_pop(execution, blocking, "left", "right", &call) &&
        (!blocking || kv_parse_timeout(execution, 0)))
        pop_first_list(execution, call.first_key, call.keys, call.from_back, &call.count);
}

/* Pushes before it pops, as Redis' events do. A list that is rotated thus keeps its expiry. */
void kv_execute_lmove(struct execution *execution)
{
    bool right[2] = {true, false};
    bool blocking = execution->count % 2 == 1;
    struct kv_handle source;
    struct kv_handle target;
    if ((execution->count >= 4 &&
         !kv_passes(execution, kv_directions_parse(execution->arguments + 2, right))) ||
        (blocking && !kv_parse_timeout(execution, execution->count - 1)) ||
        !kv_open(execution, 0, KV_TYPE_LIST, &source))
        return;
    if (source.place.item == NULL) {
        value_null(execution->answer);
        return;
    }
    const struct kv_entry entry =
        kv_tree_at(&source.value.entries, end_of(&source, right[0], 1).first);
    if (!kv_open(execution, 1, KV_TYPE_LIST, &target) ||
        !kv_afford_reply(execution, 1, entry.value.size))
        return;
    kv_write_value(execution->answer, &entry);
    execution->kv->journal.kept_bytes += entry.value.size / 2;
    push(&target, right[1], &entry.value);
    kv_commit(&target, right[1] ? "rpush" : "lpush");
    if (kv_open(execution, 0, KV_TYPE_LIST, &source)) /* it may be the target */
        remove_end(&source, end_of(&source, right[0], 1));
}

/* ---- by index ---- */

void kv_execute_llen(struct execution *execution)
{
    kv_reply_count(execution, KV_TYPE_LIST);
}

void kv_execute_lindex(struct execution *execution)
{
    struct kv_handle list;
    i64 index = 0;
    u64 rank;
    if (!kv_open(execution, 0, KV_TYPE_LIST, &list) ||
        (list.place.item != NULL && !kv_parse_integer(execution, 1, &index)))
        return;
    if (!rank_of(&list, index, &rank)) {
        value_null(execution->answer);
        return;
    }
    const struct kv_entry entry = kv_tree_at(&list.value.entries, rank);
    if (kv_afford_reply(execution, 1, entry.value.size))
        kv_write_value(execution->answer, &entry);
}

void kv_execute_lset(struct execution *execution)
{
    struct kv_handle list;
    i64 index;
    u64 rank;
    if (!kv_open(execution, 0, KV_TYPE_LIST, &list) ||
        !kv_passes(execution, list.place.item == NULL ? "ERR no such key" : NULL) ||
        !kv_parse_integer(execution, 1, &index) ||
        !kv_passes(execution, rank_of(&list, index, &rank) ? NULL : "ERR index out of range"))
        return;
    kv_tree_replace(&kv_edit(&list)->entries, rank,
                    &(struct kv_entry){.value = execution->arguments[2]});
    kv_commit(&list, "lset");
    value_ok(execution->answer);
}

static bool open_range(const struct execution *execution, struct kv_handle *list,
                       struct kv_span *span)
{
    struct kv_range range;
    if (!kv_passes(execution, kv_range_parse(execution->arguments + 1, &range)) ||
        !kv_open(execution, 0, KV_TYPE_LIST, list))
        return false;
    *span = kv_span_of(&range, length_of(list));
    return true;
}

void kv_execute_lrange(struct execution *execution)
{
    struct kv_handle list;
    struct kv_span span;
    if (open_range(execution, &list, &span))
        (void)kv_reply_span(execution, &list.value.entries, span, &elements);
}

void kv_execute_ltrim(struct execution *execution)
{
    struct kv_handle list;
    struct kv_span kept;
    if (!open_range(execution, &list, &kept))
        return;
    struct kv_tree *tree = &kv_edit(&list)->entries;
    kv_tree_remove(tree, 0, kept.first);
    kv_tree_remove(tree, kept.count, length_of(&list) - kept.count);
    kv_commit(&list, "ltrim");
    value_ok(execution->answer);
}

/* ---- by value ---- */

struct search {
    const struct kv_argument *element;
    bool backward;
    u64 skipped;     /* matches to pass over */
    u64 matches_max; /* 0: no limit */
    u64 visits_max;  /* likewise */
    u64 ranks_max;   /* with more matches the command is refused, so they are only counted */
    u64 *ranks;      /* of the matches, or NULL; the caller frees it */
    u64 matches;
};

/* Pays as it goes, so that an early match in a long list is cheap. */
static bool find(const struct execution *execution, const struct kv_handle *list,
                 struct search *search)
{
    struct kv_cursor cursor;
    struct kv_entry entry;
    struct buffer ranks = {0};
    bool affordable = true;
    u64 last = length_of(list) - 1;
    kv_cursor_open(&cursor, &list->value.entries, search->backward ? last : 0, search->backward);
    for (u64 i = 0; kv_cursor_next(&cursor, &entry); i++) {
        u64 compared = entry.value.size == search->element->size ? entry.value.size : 0;
        kv_forest_note_work(&execution->kv->forest, compared);
        affordable = kv_afford(execution, 1 + compared / KV_VISIT_WORK, 0);
        if (!affordable)
            break;
        if (kv_argument_equals(&entry.value, search->element)) {
            u64 rank = search->backward ? last - i : i;
            if (search->skipped > 0) {
                search->skipped--;
            } else {
                if (search->matches <= search->ranks_max)
                    buffer_append(&ranks, &rank, sizeof(rank));
                if (++search->matches == search->matches_max)
                    break;
            }
        }
        if (i + 1 == search->visits_max)
            break;
    }
    search->ranks = (u64 *)(void *)ranks.data;
    return affordable;
}

void kv_execute_linsert(struct execution *execution)
{
    const struct kv_argument *arguments = execution->arguments;
    bool after = kv_word_is(&arguments[1], "after");
    struct search search = {.element = &arguments[2], .matches_max = 1};
    struct kv_handle list;
    if (kv_passes(execution,
                  after || kv_word_is(&arguments[1], "before") ? NULL : KV_SYNTAX_ERROR) &&
        kv_open(execution, 0, KV_TYPE_LIST, &list) && find(execution, &list, &search)) {
        if (search.ranks != NULL)
            kv_tree_insert(&kv_edit(&list)->entries, search.ranks[0] + after,
                           &(struct kv_entry){.value = arguments[3]});
        bool lacks_pivot = list.place.item != NULL && search.matches == 0;
        value_integer(execution->answer, lacks_pivot ? -1 : (i64)length_of(&list));
        kv_commit(&list, "linsert");
    }
    memory_free(search.ranks);
}

/* Removes each run of adjacent matches at once. Scripts still pay one descent per match. */
static void remove_matches(struct kv_handle *list, const struct search *search)
{
    const u64 *ranks = search->ranks;
    for (u64 i = 0, run; ranks != NULL && i < search->matches && kv_afford_copies(list->kv, 0);
         i += run) {
        run = 1;
        while (i + run < search->matches &&
               ranks[i + run] == (search->backward ? ranks[i] - run : ranks[i] + run))
            run++;
        u64 first = search->backward ? ranks[i + run - 1] : ranks[i] - i;
        kv_tree_remove(&kv_edit(list)->entries, first, run);
        kv_forest_note_work(&list->kv->forest, (run - 1) * KV_DESCENT_WORK);
    }
}

void kv_execute_lrem(struct execution *execution)
{
    struct kv_handle list;
    i64 count;
    if (!kv_parse_integer(execution, 1, &count) || !kv_open(execution, 0, KV_TYPE_LIST, &list))
        return;
    struct search search = {.element = &execution->arguments[2],
                            .backward = count < 0,
                            .ranks_max = execution->kv->budget.work_max / KV_UPDATE_WORK,
                            .matches_max = count < 0 ? 0 - (u64)count : (u64)count};
    if (find(execution, &list, &search) && kv_afford(execution, 0, search.matches)) {
        remove_matches(&list, &search);
        kv_commit(&list, "lrem");
        value_integer(execution->answer, (i64)search.matches);
    }
    memory_free(search.ranks);
}

static bool parse_rank(const struct execution *execution, u32 argument, struct search *search)
{
    i64 rank;
    if (!kv_parse_integer(execution, argument, &rank) ||
        !kv_passes(execution, rank == INT64_MIN ? KV_OUT_OF_SIGNED_RANGE : NULL))
        return false;
    search->backward = rank < 0;
    search->skipped = (u64)(rank < 0 ? -rank : rank) - 1;
    return kv_passes(execution, rank != 0 ? NULL
                                          : "ERR RANK can't be zero: use 1 to start from the first "
                                            "match, 2 from the second ... or use negative to start "
                                            "from the end of the list");
}

static bool parse_lpos(const struct execution *execution, struct search *search, bool *has_count)
{
    bool valid = true;
    for (u32 i = 3; valid && i <= execution->count; i += 2) {
        const struct kv_argument *option = &execution->arguments[i - 1];
        bool has_value = i < execution->count;
        if (has_value && kv_word_is(option, "rank"))
            valid = parse_rank(execution, i, search);
        else if (has_value && kv_word_is(option, "count"))
            valid = *has_count = kv_parse_at_least(execution, i, 0, "ERR COUNT can't be negative",
                                                   &search->matches_max);
        else if (has_value && kv_word_is(option, "maxlen"))
            valid = kv_parse_at_least(execution, i, 0, "ERR MAXLEN can't be negative",
                                      &search->visits_max);
        else
            valid = kv_passes(execution, KV_SYNTAX_ERROR);
    }
    return valid;
}

void kv_execute_lpos(struct execution *execution)
{
    struct search search = {.element = &execution->arguments[1],
                            .matches_max = 1,
                            .ranks_max = kv_reply_limit(execution) / VALUE_AROUND_SIZE};
    struct kv_handle list;
    bool has_count = false;
    if (parse_lpos(execution, &search, &has_count) && kv_open(execution, 0, KV_TYPE_LIST, &list) &&
        find(execution, &list, &search) && kv_afford_reply(execution, search.matches, 0)) {
        if (has_count)
            value_array(execution->answer, search.matches);
        else if (search.matches == 0)
            value_null(execution->answer);
        for (u64 i = 0; search.ranks != NULL && i < search.matches; i++)
            value_integer(execution->answer, (i64)search.ranks[i]);
    }
    memory_free(search.ranks);
}
