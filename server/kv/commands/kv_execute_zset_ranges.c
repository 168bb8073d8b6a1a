/* kv_execute_zset_ranges.c - sorted-set commands on ranges of ranks, scores or members.
 *
 * Every range is first turned into a span of ranks, without visiting its members. */
#include "server/kv/commands/kv_execute_zsets.h"

enum range_kind { BY_RANK, BY_SCORE, BY_MEMBER, BY_OPTION };

struct query {
    enum range_kind kind;
    bool reversed;
    bool with_scores;
    i64 offset;
    i64 limit; /* negative: none */
};

/* One end of a range, as a cut just before or just after the entries that equal it. */
struct bound {
    bool after;
    i64 index;                 /* BY_RANK */
    double score;              /* BY_SCORE */
    struct kv_argument member; /* BY_MEMBER */
    u8 infinite;               /* BY_MEMBER: '-', '+' or 0 */
};

static bool parse_bound(const struct execution *execution, u32 argument, enum range_kind kind,
                        bool is_upper, struct bound *bound)
{
    const struct kv_argument *text = &execution->arguments[argument];
    u8 mark = text->size > 0 ? text->data[0] : 0;
    *bound = (struct bound){.after = (mark == '(') != is_upper};
    if (kind == BY_RANK)
        return kv_parse_integer(execution, argument, &bound->index);
    struct kv_argument rest = *text;
    if (mark == '(' || (mark == '[' && kind == BY_MEMBER))
        rest = (struct kv_argument){text->data + 1, text->size - 1};
    if (kind == BY_SCORE)
        return kv_zset_parse_score(execution, &rest, true, "ERR min or max is not a float",
                                   &bound->score);
    bound->member = rest;
    if ((mark == '-' || mark == '+') && (text->size == 1 || text->data[1] == '\0'))
        bound->infinite = mark;
    return mark == '(' || mark == '[' || bound->infinite != 0 ||
           kv_passes(execution, "ERR min or max not valid string range item");
}

static u64 rank_of_score(const struct kv_tree *index, const struct bound *bound)
{
    u8 stored[KV_SCORE_SIZE];
    u64 rank;
    kv_score_store(bound->score, stored);
    if (bound->after) /* the next bit pattern; even infinity has one */
        store_u64(stored, __builtin_bswap64(__builtin_bswap64(load_u64(stored)) + 1));
    (void)kv_tree_find(index, &(const struct kv_argument){stored, sizeof(stored)}, &rank, NULL);
    return rank;
}

static bool precedes(const struct kv_argument *member, const struct bound *bound)
{
    size_t shared = u64_min(member->size, bound->member.size);
    int order = shared > 0 ? memcmp(member->data, bound->member.data, shared) : 0;
    return order != 0 ? order < 0 : member->size < (u64)bound->member.size + bound->after;
}

/* Members are in order only if their scores are equal. Otherwise the result is unspecified, as in
 * Redis, but bisecting ranks keeps it independent of the tree's shape. */
static u64 rank_of_member(const struct kv_tree *index, const struct bound *bound)
{
    u64 low = 0;
    u64 high = kv_tree_count(index);
    if (bound->infinite != 0)
        return bound->infinite == '-' ? low : high;
    while (low < high) {
        u64 middle = low + (high - low) / 2;
        const struct kv_entry entry = kv_tree_at(index, middle);
        const struct kv_argument member = kv_zset_member(&entry);
        if (precedes(&member, bound))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct kv_span resolve(const struct kv_tree *index, const struct query *query,
                              const struct bound bounds[2])
{
    if (query->kind == BY_RANK) {
        const struct kv_range range = {bounds[0].index, bounds[1].index};
        u64 total = kv_tree_count(index);
        struct kv_span span = kv_span_of(&range, total);
        if (query->reversed && span.count > 0)
            span = (struct kv_span){total - span.first - span.count, span.count, true};
        return span;
    }
    u64 first = (query->kind == BY_SCORE ? rank_of_score : rank_of_member)(index, &bounds[0]);
    u64 end = (query->kind == BY_SCORE ? rank_of_score : rank_of_member)(index, &bounds[1]);
    u64 offset = (u64)query->offset; /* a negative offset skips everything */
    if (end <= first || offset >= end - first)
        return (struct kv_span){0};
    u64 count = u64_min(end - first - offset, (u64)query->limit);
    return (struct kv_span){query->reversed ? end - offset - count : first + offset, count,
                            query->reversed};
}

/* Opens the key at this position, and resolves the two bounds that follow it. */
static bool open_range(const struct execution *execution, u32 key, const struct query *query,
                       struct kv_handle *handle, struct kv_span *span)
{
    struct bound bounds[2];
    bool swapped = query->reversed && query->kind != BY_RANK;
    if (!parse_bound(execution, key + 1 + swapped, query->kind, false, &bounds[0]) ||
        !parse_bound(execution, key + 2 - swapped, query->kind, true, &bounds[1]) ||
        !kv_open(execution, key, KV_TYPE_ZSET, handle))
        return false;
    *span = resolve(&handle->value.index, query, bounds);
    return true;
}

/* ---- reading and storing ---- */

/* Returns an error, or NULL. Only a BY_OPTION query takes REV, BYSCORE and BYLEX. */
static const char *parse_options(const struct execution *execution, bool stores,
                                 struct query *query)
{
    bool may_reverse = query->kind == BY_OPTION;
    query->limit = -1;
    for (u32 i = 3 + stores; i < execution->count; i++) {
        const struct kv_argument *word = &execution->arguments[i];
        if (!stores && kv_word_is(word, "withscores")) {
            query->with_scores = true;
        } else if (kv_word_is(word, "limit") && i + 2 < execution->count) {
            if (!kv_number_parse(word[1].data, word[1].size, &query->offset) ||
                !kv_number_parse(word[2].data, word[2].size, &query->limit))
                return KV_NOT_AN_INTEGER;
            i += 2;
        } else if (may_reverse && !query->reversed && kv_word_is(word, "rev")) {
            query->reversed = true;
        } else if (query->kind == BY_OPTION && kv_word_is(word, "byscore")) {
            query->kind = BY_SCORE;
        } else if (query->kind == BY_OPTION && kv_word_is(word, "bylex")) {
            query->kind = BY_MEMBER;
        } else {
            return KV_SYNTAX_ERROR;
        }
    }
    if (query->kind == BY_OPTION)
        query->kind = BY_RANK;
    if (query->kind == BY_RANK && query->limit != -1)
        return KV_SYNTAX_ERROR
            ", LIMIT is only supported in combination with either BYSCORE or BYLEX";
    if (query->kind == BY_MEMBER && query->with_scores)
        return KV_SYNTAX_ERROR ", WITHSCORES not supported in combination with BYLEX";
    return NULL;
}

static void reply_range(const struct execution *execution, enum range_kind kind, bool reversed)
{
    struct query query = {.kind = kind, .reversed = reversed};
    struct kv_handle handle;
    struct kv_span span;
    if (kv_passes(execution, parse_options(execution, false, &query)) &&
        open_range(execution, 0, &query, &handle, &span))
        (void)kv_reply_span(execution, &handle.value.index, span,
                            query.with_scores ? &kv_zset_members_with_scores : &kv_zset_members);
}

void kv_execute_zrange(struct execution *execution)
{
    reply_range(execution, BY_OPTION, false);
}

void kv_execute_zrevrange(struct execution *execution)
{
    reply_range(execution, BY_RANK, true);
}

void kv_execute_zrangebyscore(struct execution *execution)
{
    reply_range(execution, BY_SCORE, false);
}

void kv_execute_zrevrangebyscore(struct execution *execution)
{
    reply_range(execution, BY_SCORE, true);
}

void kv_execute_zrangebylex(struct execution *execution)
{
    reply_range(execution, BY_MEMBER, false);
}

void kv_execute_zrevrangebylex(struct execution *execution)
{
    reply_range(execution, BY_MEMBER, true);
}

static bool afford_changes(const struct execution *execution, const struct kv_tree *index,
                           struct kv_span span)
{
    u64 bytes = kv_tree_range_bytes(index, span.first, span.count);
    return kv_zset_afford_changes(execution, span.count, bytes) &&
           kv_zset_afford_memory(execution, span.count, bytes - span.count * KV_SCORE_SIZE);
}

void kv_execute_zrangestore(struct execution *execution)
{
    struct query query = {.kind = BY_OPTION};
    struct kv_handle source;
    struct kv_span span;
    if (!kv_passes(execution, parse_options(execution, true, &query)) ||
        !open_range(execution, 1, &query, &source, &span) ||
        !afford_changes(execution, &source.value.index, span))
        return;
    struct kv_draft draft = kv_zset_draft(execution);
    struct kv_cursor cursor;
    struct kv_entry entry;
    kv_cursor_open(&cursor, &source.value.index, span.first, false);
    for (u64 i = 0; i < span.count && kv_cursor_next(&cursor, &entry); i++) {
        const struct kv_argument member = kv_zset_member(&entry);
        kv_draft_put(&draft, &member, kv_score_load(entry.key.data));
    }
    struct kv_collection result = kv_draft_build(&draft);
    kv_draft_deinit(&draft);
    kv_overwrite(execution, 0, &result, "zrangestore");
    value_integer(execution->answer, (i64)span.count);
}

/* ---- counting and removing ---- */

static void count_range(const struct execution *execution, enum range_kind kind)
{
    const struct query query = {.kind = kind, .limit = -1};
    struct kv_handle handle;
    struct kv_span span;
    if (open_range(execution, 0, &query, &handle, &span))
        value_integer(execution->answer, (i64)span.count);
}

void kv_execute_zcount(struct execution *execution)
{
    count_range(execution, BY_SCORE);
}

void kv_execute_zlexcount(struct execution *execution)
{
    count_range(execution, BY_MEMBER);
}

/* A number of members, and their bytes in the index. */
struct portion {
    u64 members;
    u64 bytes;
};

/* In proportion to what kv_zset_afford_changes charges. */
static u64 cost_of(struct portion portion)
{
    return portion.members * (KV_VISIT_WORK + 2 * KV_UPDATE_WORK) + 2 * portion.bytes;
}

static u64 memory_of(struct portion portion)
{
    return portion.bytes + portion.members * KV_ENTRY_OVERHEAD;
}

/* A script also pays for what is written, so to keep a member costs it up to three times as much as
 * to remove one. That is ignored if removal exceeds the work limit anyway. */
static bool is_rebuilding_cheaper(const struct kv_budget *budget, struct portion kept,
                                  struct portion removed)
{
    return memory_of(kept) <= budget->memory_left &&
           cost_of(kept) * (cost_of(removed) > budget->work_max ? 1 : 3) < cost_of(removed);
}

/* Removes the span's members, or rebuilds the set from the others. */
static bool remove_span(const struct execution *execution, struct kv_handle *handle,
                        struct kv_span span)
{
    const struct kv_tree *index = &handle->value.index;
    const struct portion removed = {span.count, kv_tree_range_bytes(index, span.first, span.count)};
    const struct portion kept = {kv_tree_count(index) - removed.members,
                                 kv_tree_bytes(index) - removed.bytes};
    bool rebuilds = kv_level(execution->kv)->rebuilds_sorted_sets && kept.members > 0 &&
                    is_rebuilding_cheaper(&execution->kv->budget, kept, removed);
    const struct portion paid = rebuilds || kept.members == 0 ? kept : removed;
    if (!kv_zset_afford_changes(execution, paid.members, paid.bytes) ||
        (rebuilds && !kv_afford_memory(execution, memory_of(kept))))
        return false;
    if (rebuilds)
        kv_collection_rebuild_without(kv_edit(handle), span.first, span.count);
    else
        kv_zset_remove(handle, span);
    return true;
}

static void remove_range(const struct execution *execution, enum range_kind kind, const char *event)
{
    const struct query query = {.kind = kind, .limit = -1};
    struct kv_handle handle;
    struct kv_span span;
    if (!open_range(execution, 0, &query, &handle, &span) || !remove_span(execution, &handle, span))
        return;
    kv_commit(&handle, event);
    value_integer(execution->answer, (i64)span.count);
}

void kv_execute_zremrangebyrank(struct execution *execution)
{
    remove_range(execution, BY_RANK, "zremrangebyrank");
}

void kv_execute_zremrangebyscore(struct execution *execution)
{
    remove_range(execution, BY_SCORE, "zremrangebyscore");
}

void kv_execute_zremrangebylex(struct execution *execution)
{
    remove_range(execution, BY_MEMBER, "zremrangebylex");
}
