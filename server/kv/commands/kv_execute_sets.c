/* kv_execute_sets.c - handlers of the set commands. */
#include <stdlib.h>

#include "server/kv/commands/kv_execute_collections.h"

static const struct kv_format as_set = {1, value_set, kv_write_key};
static const struct kv_format as_array = {1, value_array, kv_write_key};
static const struct kv_format alone = {1, NULL, kv_write_key};

static bool contains(const struct kv_collection *set, const struct kv_argument *member)
{
    return kv_tree_find(&set->entries, member, NULL, NULL);
}

static bool reply_members(const struct execution *execution, const struct kv_collection *set)
{
    return kv_reply_span(execution, &set->entries,
                         (struct kv_span){.count = kv_collection_count(set)}, &as_set);
}

/* ---- one set ---- */

static bool add(struct kv_handle *set, const struct kv_argument *member)
{
    struct kv_path path;
    if (kv_tree_seek(&set->value.entries, member, &path))
        return false;
    kv_tree_put_at(&kv_edit(set)->entries, &path, &(struct kv_entry){.key = *member});
    return true;
}

void kv_execute_sadd(struct execution *execution)
{
    struct kv_handle set;
    i64 added = 0;
    if (!kv_open(execution, 0, KV_TYPE_SET, &set))
        return;
    for (u32 i = 1; i < execution->count && kv_afford_copies(execution->kv, 0); i++)
        added += add(&set, &execution->arguments[i]);
    kv_commit(&set, "sadd");
    value_integer(execution->answer, added);
}

void kv_execute_srem(struct execution *execution)
{
    kv_delete_entries(execution, KV_TYPE_SET, "srem");
}

void kv_execute_scard(struct execution *execution)
{
    kv_reply_count(execution, KV_TYPE_SET);
}

/* SISMEMBER and SMISMEMBER. */
void kv_execute_sismember(struct execution *execution)
{
    struct kv_handle set;
    if (!kv_open(execution, 0, KV_TYPE_SET, &set))
        return;
    if (execution->kv->executing == KV_SMISMEMBER)
        value_array(execution->answer, execution->count - 1);
    for (u32 i = 1; i < execution->count; i++)
        value_integer(execution->answer, contains(&set.value, &execution->arguments[i]));
}

void kv_execute_smembers(struct execution *execution)
{
    struct kv_handle set;
    if (kv_open(execution, 0, KV_TYPE_SET, &set))
        (void)reply_members(execution, &set.value);
}

void kv_execute_smove(struct execution *execution)
{
    const struct kv_argument *member = &execution->arguments[2];
    struct kv_handle source;
    struct kv_handle target = {0};
    if (!kv_open(execution, 0, KV_TYPE_SET, &source) ||
        (source.place.item != NULL && !kv_open(execution, 1, KV_TYPE_SET, &target)))
        return;
    bool found = contains(&source.value, member);
    value_integer(execution->answer, found);
    if (!found || source.place.item == target.place.item)
        return;
    (void)kv_collection_delete(kv_edit(&source), member);
    kv_commit(&source, "srem");
    (void)add(&target, member);
    kv_commit(&target, "sadd");
}

static int compare_descending(const void *first, const void *second)
{
    u64 one = *(const u64 *)first;
    u64 other = *(const u64 *)second;
    return (one < other) - (one > other);
}

static void pop_some(const struct execution *execution, struct kv_handle *set, u64 count,
                     const struct kv_format *format)
{
    if (!kv_afford(execution, 0, 2 * count) || !kv_afford_picks(execution, count))
        return;
    u64 *ranks = memory_alloc((count + 1) * sizeof(*ranks));
    kv_pick_distinct(kv_pick_seed(execution->kv), kv_collection_count(&set->value), count, ranks);
    if (kv_reply_ranks(execution, &set->value.entries, ranks, count, format)) {
        qsort(ranks, count, sizeof(*ranks), compare_descending);
        for (u64 i = 0; i < count && kv_afford_copies(execution->kv, 0); i++)
            kv_tree_remove(&kv_edit(set)->entries, ranks[i], 1);
    }
    memory_free(ranks);
}

void kv_execute_spop(struct execution *execution)
{
    bool has_count = execution->count == 2;
    struct kv_handle set;
    u64 count = 1;
    if (!kv_passes(execution, execution->count > 2 ? KV_SYNTAX_ERROR : NULL) ||
        (has_count && !kv_parse_at_least(execution, 1, 0, KV_NOT_POSITIVE, &count)) ||
        !kv_open(execution, 0, KV_TYPE_SET, &set))
        return;
    if (!has_count && set.place.item == NULL)
        value_null(execution->answer);
    else if (!has_count || count < kv_collection_count(&set.value))
        pop_some(execution, &set, count, has_count ? &as_set : &alone);
    else if (reply_members(execution, &set.value))
        kv_collection_release(kv_edit(&set));
    kv_commit(&set, "spop");
}

void kv_execute_srandmember(struct execution *execution)
{
    kv_reply_random(execution, KV_TYPE_SET, NULL, &as_array, NULL);
}

void kv_execute_sscan(struct execution *execution)
{
    kv_reply_scan(execution, KV_TYPE_SET, &as_array);
}

/* ---- several sets ---- */

struct operands {
    const struct execution *execution;
    struct kv_collection *sets; /* borrowed from their keys */
    u32 count;
    u32 smallest;
    u32 largest;
    u64 limit; /* on the size of an intersection; 0: none */
};

/* Computes into an empty `result`. Returns false after replying with an error. */
typedef bool combine_function(const struct operands *operands, struct kv_collection *result);

static bool afford_update(const struct operands *operands, const struct kv_entry *entry)
{
    return kv_afford(operands->execution, entry->key.size / KV_VISIT_WORK, 1);
}

static bool afford_member(const struct operands *operands, const struct kv_entry *entry)
{
    return afford_update(operands, entry) &&
           kv_afford_memory(operands->execution, (u64)entry->key.size + KV_ENTRY_OVERHEAD);
}

/* Sharing is free, but the quotas count the result again, so its size must be bounded. */
static bool start_with(const struct operands *operands, u32 operand, struct kv_collection *result)
{
    u64 size = kv_collection_size(&operands->sets[operand]);
    if (!kv_afford(operands->execution, size / KV_VISIT_WORK, 0) ||
        !kv_afford_memory(operands->execution, size))
        return false;
    operands->execution->kv->journal.bytes += size;
    *result = operands->sets[operand];
    kv_collection_hold(result);
    return true;
}

static bool intersect(const struct operands *operands, struct kv_collection *result)
{
    struct kv_cursor cursor;
    struct kv_entry entry;
    u64 count = 0;
    kv_cursor_open(&cursor, &operands->sets[operands->smallest].entries, 0, false);
    while ((operands->limit == 0 || count < operands->limit) && kv_cursor_next(&cursor, &entry)) {
        bool in_all = true;
        for (u32 i = 0; in_all && i < operands->count; i++) {
            if (i == operands->smallest)
                continue;
            if (!afford_update(operands, &entry))
                return false;
            in_all = contains(&operands->sets[i], &entry.key);
        }
        if (!in_all)
            continue;
        if (!afford_member(operands, &entry))
            return false;
        kv_tree_insert(&result->entries, count++, &entry); /* all sets have the same order */
    }
    return true;
}

static bool unite(const struct operands *operands, struct kv_collection *result)
{
    struct kv_cursor cursor;
    struct kv_entry entry;
    if (!start_with(operands, operands->largest, result))
        return false;
    for (u32 i = 0; i < operands->count; i++) {
        kv_cursor_open(&cursor, &operands->sets[i].entries, 0, false);
        while (i != operands->largest && kv_cursor_next(&cursor, &entry)) {
            if (!afford_member(operands, &entry))
                return false;
            (void)kv_collection_put(result, &entry);
        }
    }
    return true;
}

/* Iterates over the smaller of the first set and each other one. */
static bool subtract(const struct operands *operands, struct kv_collection *result)
{
    struct kv_cursor cursor;
    struct kv_entry entry;
    const struct kv_collection *first = &operands->sets[0];
    if (!start_with(operands, 0, result))
        return false;
    for (u32 i = 1; i < operands->count; i++) {
        const struct kv_collection *other = &operands->sets[i];
        bool by_other = kv_collection_count(other) <= kv_collection_count(first);
        kv_cursor_open(&cursor, by_other ? &other->entries : &first->entries, 0, false);
        while (kv_cursor_next(&cursor, &entry)) {
            if (!afford_update(operands, &entry))
                return false;
            if (by_other || contains(other, &entry.key))
                (void)kv_collection_delete(result, &entry.key);
        }
    }
    return true;
}

/* Opens operands->count keys from this position on, and combines them. */
static bool combine(struct operands *operands, u32 first_key, combine_function *function,
                    struct kv_collection *result)
{
    struct kv_collection *sets = memory_alloc(operands->count * sizeof(*sets));
    bool valid = true;
    for (u32 i = 0; valid && i < operands->count; i++) {
        struct kv_handle set;
        valid = kv_open(operands->execution, first_key + i, KV_TYPE_SET, &set);
        sets[i] = set.value;
        if (kv_collection_count(&sets[i]) < kv_collection_count(&sets[operands->smallest]))
            operands->smallest = i;
        if (kv_collection_count(&sets[i]) > kv_collection_count(&sets[operands->largest]))
            operands->largest = i;
    }
    operands->sets = sets;
    valid = valid && function(operands, result);
    memory_free(sets);
    return valid;
}

static void reply_or_store(const struct execution *execution, combine_function *function)
{
    const struct kv_command_info *info = kv_command_info(execution->kv->executing);
    struct operands operands = {.execution = execution, .count = execution->count - info->writes};
    struct kv_collection result = kv_scratch(execution, KV_TYPE_SET);
    bool done = combine(&operands, info->writes, function, &result);
    if (done && info->writes) {
        value_integer(execution->answer, (i64)kv_collection_count(&result));
        kv_overwrite(execution, 0, &result, info->name);
    } else if (done) {
        (void)reply_members(execution, &result);
    }
    kv_collection_release(&result);
}

void kv_execute_sinter(struct execution *execution)
{
    reply_or_store(execution, intersect);
}

void kv_execute_sunion(struct execution *execution)
{
    reply_or_store(execution, unite);
}

void kv_execute_sdiff(struct execution *execution)
{
    reply_or_store(execution, subtract);
}

void kv_execute_sintercard(struct execution *execution)
{
    u64 keys;
    if (!kv_parse_at_least(execution, 0, 1, "ERR numkeys should be greater than 0", &keys))
        return;
    if (keys >= execution->count) {
        value_error(execution->answer, "ERR Number of keys can't be greater than number of args");
        return;
    }
    struct operands operands = {.execution = execution, .count = (u32)keys};
    for (u32 i = operands.count + 1; i < execution->count; i += 2) {
        bool is_limit = i + 1 < execution->count && kv_word_is(&execution->arguments[i], "limit");
        if (!kv_passes(execution, is_limit ? NULL : KV_SYNTAX_ERROR) ||
            !kv_parse_at_least(execution, i + 1, 0, "ERR LIMIT can't be negative", &operands.limit))
            return;
    }
    struct kv_collection result = kv_scratch(execution, KV_TYPE_SET);
    if (combine(&operands, 1, intersect, &result))
        value_integer(execution->answer, (i64)kv_collection_count(&result));
    kv_collection_release(&result);
}
