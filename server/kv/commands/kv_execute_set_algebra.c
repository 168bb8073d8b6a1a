/* kv_execute_set_algebra.c - intersections, unions and differences of sets.
 *
 * Released levels charge as if each member were looked up, and added to or removed from a tree by
 * itself. The shortcuts here count the same work, in the same order. */
#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_probes.h"

/* An intersection that is not stored needs no tree. */
struct tally {
    u64 count;
    u64 bytes;
    struct buffer *members; /* as in a reply; NULL: not needed */
};

struct operands {
    const struct execution *execution;
    struct kv_collection *sets; /* borrowed from their keys */
    u32 count;
    u32 smallest;
    u32 largest;
    u64 limit;           /* on the size of an intersection; 0: none */
    struct tally *tally; /* receives an intersection in place of the result, unless NULL */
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

/* Replaces the result with the members of a packed set whose flag equals `kept`. */
static void select_members(struct kv_collection *result, const struct kv_packed *packed,
                           const bool *flags, bool kept)
{
    struct kv_packed *selected = kv_packed_select(packed, flags, kept, result->entries.forest);
    kv_tree_release(&result->entries);
    result->entries.root = (void *)selected;
}

static void add_to_tally(struct tally *tally, const struct kv_entry *entry)
{
    tally->count++;
    tally->bytes += entry->key.size;
    kv_write_key(tally->members, entry);
}

static bool intersect(const struct operands *operands, struct kv_collection *result)
{
    const struct kv_tree *smallest = &operands->sets[operands->smallest].entries;
    const struct kv_packed *packed = kv_packed_of(smallest);
    bool kept[KV_PACKED_NUMBERS_MAX] = {false};
    struct kv_probes probes;
    u64 count = 0;
    kv_probes_open(&probes, smallest);
    while ((operands->limit == 0 || count < operands->limit) && kv_probes_next(&probes)) {
        bool in_all = true;
        for (u32 i = 0; in_all && i < operands->count; i++) {
            if (i == operands->smallest)
                continue;
            if (!afford_update(operands, &probes.entry))
                return false;
            in_all = kv_probes_find(&probes, i, &operands->sets[i].entries, NULL);
        }
        if (!in_all)
            continue;
        if (!afford_member(operands, &probes.entry))
            return false;
        if (operands->tally != NULL) {
            kv_forest_note_put(smallest->forest, probes.entry.key.size);
            add_to_tally(operands->tally, &probes.entry);
        } else if (packed != NULL) {
            kv_forest_note_put(smallest->forest, probes.entry.key.size);
            kept[probes.rank] = true;
        } else {
            struct kv_path end; /* all sets have the same order */
            kv_tree_locate(&result->entries, count, &end);
            kv_collection_put_at(result, &end, &probes.entry);
        }
        count++;
    }
    if (operands->tally == NULL && packed != NULL)
        select_members(result, packed, kept, true);
    return true;
}

static bool unite(const struct operands *operands, struct kv_collection *result)
{
    const struct kv_tree *largest = &operands->sets[operands->largest].entries;
    struct kv_probes probes;
    if (!start_with(operands, operands->largest, result))
        return false;
    for (u32 i = 0; i < operands->count; i++) {
        kv_probes_open(&probes, &operands->sets[i].entries);
        while (i != operands->largest && kv_probes_next(&probes)) {
            if (!afford_member(operands, &probes.entry))
                return false;
            if (kv_probes_can_walk(&probes, 0, largest) &&
                kv_probes_peek(&probes, 0, largest, NULL, NULL)) {
                kv_forest_note_search(largest->forest, probes.entry.key.size);
                kv_forest_note_put(largest->forest, probes.entry.key.size);
            } else {
                (void)kv_collection_put(result, &probes.entry);
            }
        }
    }
    return true;
}

/* Deletes the current member from a copy of `first`. If that is packed, only sets a flag, so that
 * all members can be removed together. `by_other`: the probes are not over `first`. */
static void remove_member(struct kv_probes *probes, const struct kv_tree *first, bool by_other,
                          struct kv_collection *result, bool *removed)
{
    bool is_packed = kv_packed_of(first) != NULL;
    u64 rank = probes->rank;
    bool is_absent = by_other && (is_packed || kv_probes_can_walk(probes, 0, first)) &&
                     !kv_probes_peek(probes, 0, first, &rank, NULL);
    if (!is_packed && !is_absent) {
        (void)kv_collection_delete(result, &probes->entry.key);
        return;
    }
    kv_forest_note_search(first->forest, probes->entry.key.size);
    if (!is_absent && !removed[rank]) {
        kv_forest_note_removal(first->forest);
        removed[rank] = true;
    }
}

/* Iterates over the smaller of the first set and each other one. */
static bool subtract(const struct operands *operands, struct kv_collection *result)
{
    const struct kv_tree *first = &operands->sets[0].entries;
    const struct kv_packed *packed = kv_packed_of(first);
    bool removed[KV_PACKED_NUMBERS_MAX] = {false};
    struct kv_probes probes;
    if (!start_with(operands, 0, result))
        return false;
    for (u32 i = 1; i < operands->count; i++) {
        const struct kv_tree *other = &operands->sets[i].entries;
        bool by_other = kv_tree_count(other) <= kv_tree_count(first);
        kv_probes_open(&probes, by_other ? other : first);
        while (kv_probes_next(&probes)) {
            if (!afford_update(operands, &probes.entry))
                return false;
            if (by_other || kv_probes_find(&probes, 0, other, NULL))
                remove_member(&probes, first, by_other, result, removed);
        }
    }
    if (packed != NULL)
        select_members(result, packed, removed, false);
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
    static const struct kv_format as_set = {1, value_set, kv_write_key};
    const struct kv_command_info *info = kv_command_info(execution->kv->executing);
    struct operands operands = {.execution = execution, .count = execution->count - info->writes};
    struct kv_collection result = kv_scratch(execution, KV_TYPE_SET);
    bool done = combine(&operands, info->writes, function, &result);
    if (done && info->writes) {
        value_integer(execution->answer, (i64)kv_collection_count(&result));
        kv_overwrite(execution, 0, &result, info->name);
    } else if (done) {
        kv_reply_all(execution, &result, &as_set);
    }
    kv_collection_release(&result);
}

/* Has the charges of kv_reply_all. */
static void reply_intersection(const struct execution *execution)
{
    struct buffer members = {0};
    struct tally tally = {.members = execution->answer != NULL ? &members : NULL};
    struct operands operands = {.execution = execution, .count = execution->count, .tally = &tally};
    struct kv_collection empty = kv_scratch(execution, KV_TYPE_SET);
    if (combine(&operands, 0, intersect, &empty) &&
        kv_afford_reply(execution, tally.count, tally.bytes) && execution->answer != NULL) {
        kv_forest_note_work(&execution->kv->forest, KV_DESCENT_WORK + tally.count * KV_VISIT_WORK);
        value_set(execution->answer, tally.count);
        buffer_append(execution->answer, members.data, members.size);
    }
    buffer_deinit(&members);
}

void kv_execute_sinter(struct execution *execution)
{
    if (execution->kv->executing == KV_SINTER)
        reply_intersection(execution);
    else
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
    struct tally tally = {0};
    struct operands operands = {.execution = execution, .count = (u32)keys, .tally = &tally};
    for (u32 i = operands.count + 1; i < execution->count; i += 2) {
        bool is_limit = i + 1 < execution->count && kv_word_is(&execution->arguments[i], "limit");
        if (!kv_passes(execution, is_limit ? NULL : KV_SYNTAX_ERROR) ||
            !kv_parse_at_least(execution, i + 1, 0, "ERR LIMIT can't be negative", &operands.limit))
            return;
    }
    struct kv_collection empty = kv_scratch(execution, KV_TYPE_SET);
    if (combine(&operands, 1, intersect, &empty))
        value_integer(execution->answer, (i64)tally.count);
}
