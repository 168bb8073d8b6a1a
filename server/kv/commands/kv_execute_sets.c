/* kv_execute_sets.c - handlers of the commands on single sets, and of SMOVE. */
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

static bool add(struct kv_handle *set, const struct kv_argument *member)
{
    struct kv_path path;
    if (kv_tree_seek(&set->value.entries, member, &path))
        return false;
    kv_collection_put_at(kv_edit(set), &path, &(struct kv_entry){.key = *member});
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
    kv_pick_distinct(kv_random(execution->kv), kv_collection_count(&set->value), count, ranks);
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
