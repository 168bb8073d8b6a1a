/* kv_execute_zsets.c - sorted-set commands on single members, and pops. */
#include "server/kv/commands/kv_execute_zsets.h"

#include <math.h>

/* ---- shared with the other sorted-set handlers ---- */

void kv_zset_write_score(struct buffer *to, double score)
{
    u8 text[KV_SCORE_TEXT_SIZE];
    if (to != NULL)
        value_double(to, text, kv_score_format(score, text));
}

static void write_ranked_member(struct buffer *to, const struct kv_entry *entry)
{
    const struct kv_argument member = kv_zset_member(entry);
    value_bytes(to, member.data, member.size);
}

void kv_zset_write_ranked(struct buffer *to, const struct kv_entry *entry)
{
    write_ranked_member(to, entry);
    kv_zset_write_score(to, kv_score_load(entry->key.data));
}

const struct kv_format kv_zset_members = {1, value_array, write_ranked_member};
const struct kv_format kv_zset_members_with_scores = {2, value_pairs, kv_zset_write_ranked};

bool kv_zset_parse_score(const struct execution *execution, const struct kv_argument *text,
                         bool is_bound, const char *error, double *score)
{
    u64 work = 0;
    bool is_free = kv_level(execution->kv)->exempts_plain_scores && kv_score_is_plain(text);
    if (!is_free && !kv_afford_float(execution))
        return false;
    bool valid = (is_bound ? kv_score_parse_bound : kv_score_parse)(text, score, &work);
    kv_forest_note_work(&execution->kv->forest, work);
    kv_charge_float(execution, work);
    return kv_passes(execution, valid ? NULL : error);
}

/* Both trees hold each member. This also bounds what one entry can add beyond the quotas. */
bool kv_zset_afford_changes(const struct execution *execution, u64 members, u64 bytes)
{
    return kv_afford(execution, members + 2 * bytes / KV_VISIT_WORK, 2 * members);
}

bool kv_zset_afford_memory(const struct execution *execution, u64 members, u64 bytes)
{
    return kv_afford_memory(execution, 2 * (bytes + members * (KV_SCORE_SIZE + KV_ENTRY_OVERHEAD)));
}

/* ---- ZADD and ZINCRBY ---- */

enum { ADD_NX = 1, ADD_XX = 2, ADD_GT = 4, ADD_LT = 8, ADD_CH = 16, ADD_INCR = 32 };

enum outcome { SKIPPED, UNCHANGED, UPDATED, ADDED, NOT_A_NUMBER };

static u32 add_flag(const struct kv_argument *word)
{
    static const char *const names[] = {"nx", "xx", "gt", "lt", "ch", "incr"};
    for (u32 i = 0; word->size <= 4 && i < ARRAY_LENGTH(names); i++)
        if (kv_word_is(word, names[i]))
            return 1U << i;
    return 0;
}

static const char *add_error(u32 flags, u32 words)
{
    u32 exclusive = flags & (ADD_NX | ADD_GT | ADD_LT);
    if (words == 0 || words % 2 != 0)
        return KV_SYNTAX_ERROR;
    if ((flags & ADD_NX) != 0 && (flags & ADD_XX) != 0)
        return "ERR XX and NX options at the same time are not compatible";
    if ((exclusive & (exclusive - 1)) != 0)
        return "ERR GT, LT, and/or NX options at the same time are not compatible";
    if ((flags & ADD_INCR) != 0 && words > 2)
        return "ERR INCR option supports a single increment-element pair";
    return NULL;
}

/* With ADD_INCR, `*score` becomes the sum. */
static enum outcome add_member(struct kv_handle *handle, u32 flags,
                               const struct kv_argument *member, double *score)
{
    struct kv_path path;
    u8 stored[KV_SCORE_SIZE];
    bool exists = kv_tree_seek(&handle->value.entries, member, &path);
    if ((flags & (exists ? ADD_NX : ADD_XX)) != 0)
        return SKIPPED;
    if (exists) {
        double old = kv_score_load(path.entry.value.data);
        if ((flags & ADD_INCR) != 0)
            *score += old;
        if (isnan(*score))
            return NOT_A_NUMBER;
        if (((flags & ADD_GT) != 0 && *score <= old) || ((flags & ADD_LT) != 0 && *score >= old))
            return SKIPPED;
        if (*score == old)
            return UNCHANGED;
    }
    kv_score_store(*score, stored);
    kv_collection_put_at(kv_edit(handle), &path,
                         &(const struct kv_entry){*member, {stored, sizeof(stored)}});
    return exists ? UPDATED : ADDED;
}

static void add(const struct execution *execution, u32 flags)
{
    const struct kv_argument *arguments = execution->arguments;
    u32 first = 1;
    for (u32 flag; first < execution->count && (flag = add_flag(&arguments[first])) != 0; first++)
        flags |= flag;
    if (!kv_passes(execution, add_error(flags, execution->count - first)))
        return;
    double score = 0;
    for (u32 i = first; i < execution->count; i += 2)
        if (!kv_zset_parse_score(execution, &arguments[i], false, KV_NO_FLOAT, &score))
            return;
    struct kv_handle handle;
    if (!kv_open(execution, 0, KV_TYPE_ZSET, &handle))
        return;
    i64 counted = 0;
    enum outcome outcome = SKIPPED;
    for (u32 i = first; i < execution->count && kv_afford_copies(execution->kv, 0); i += 2) {
        if (execution->count - first > 2) /* a single score is parsed already */
            (void)kv_score_parse(&arguments[i], &score, &execution->kv->forest.work);
        outcome = add_member(&handle, flags, &arguments[i + 1], &score);
        counted += outcome == ADDED || (outcome == UPDATED && (flags & ADD_CH) != 0);
    }
    kv_commit(&handle, (flags & ADD_INCR) != 0 ? "zincr" : "zadd");
    if ((flags & ADD_INCR) == 0)
        value_integer(execution->answer, counted);
    else if (outcome == NOT_A_NUMBER)
        value_error(execution->answer, "ERR resulting score is not a number (NaN)");
    else if (outcome == SKIPPED)
        value_null(execution->answer);
    else
        kv_zset_write_score(execution->answer, score);
}

void kv_execute_zadd(struct execution *execution)
{
    add(execution, 0);
}

void kv_execute_zincrby(struct execution *execution)
{
    add(execution, ADD_INCR);
}

/* ---- other commands on members ---- */

void kv_zset_remove(struct kv_handle *handle, struct kv_span span)
{
    if (span.count == 0)
        return;
    struct kv_collection *zset = kv_edit(handle);
    if (span.count == kv_collection_count(zset) || kv_afford_copies(handle->kv, span.count))
        kv_collection_remove_ranked(zset, span.first, span.count);
}

void kv_execute_zrem(struct execution *execution)
{
    kv_delete_entries(execution, KV_TYPE_ZSET, "zrem");
}

void kv_execute_zcard(struct execution *execution)
{
    kv_reply_count(execution, KV_TYPE_ZSET);
}

static void write_score_of(const struct execution *execution, const struct kv_handle *handle,
                           u32 argument)
{
    struct kv_entry entry;
    if (kv_tree_find(&handle->value.entries, &execution->arguments[argument], NULL, &entry))
        kv_zset_write_score(execution->answer, kv_score_load(entry.value.data));
    else
        value_null(execution->answer);
}

void kv_execute_zscore(struct execution *execution)
{
    struct kv_handle handle;
    if (kv_open(execution, 0, KV_TYPE_ZSET, &handle))
        write_score_of(execution, &handle, 1);
}

void kv_execute_zmscore(struct execution *execution)
{
    struct kv_handle handle;
    u64 members = execution->count - 1;
    if (!kv_open(execution, 0, KV_TYPE_ZSET, &handle) ||
        !kv_afford_reply(execution, members, members * KV_SCORE_TEXT_SIZE))
        return;
    value_array(execution->answer, members);
    for (u32 i = 1; i < execution->count; i++)
        write_score_of(execution, &handle, i);
}

static void reply_rank(const struct execution *execution, bool reversed)
{
    struct kv_handle handle;
    struct kv_entry entry;
    bool with_score = execution->count > 2;
    if (execution->count > 3) {
        value_error(execution->answer, KV_WRONG_ARITY, reversed ? "zrevrank" : "zrank");
        return;
    }
    bool is_valid = !with_score || kv_word_is(&execution->arguments[2], "withscore");
    if (!kv_passes(execution, is_valid ? NULL : KV_SYNTAX_ERROR) ||
        !kv_open(execution, 0, KV_TYPE_ZSET, &handle))
        return;
    if (!kv_tree_find(&handle.value.entries, &execution->arguments[1], NULL, &entry)) {
        (with_score ? value_null_array : value_null)(execution->answer);
        return;
    }
    u64 rank = kv_collection_rank(&handle.value, &entry);
    u64 last = kv_collection_count(&handle.value) - 1;
    if (with_score)
        value_array(execution->answer, 2);
    value_integer(execution->answer, (i64)(reversed ? last - rank : rank));
    if (with_score)
        kv_zset_write_score(execution->answer, kv_score_load(entry.value.data));
}

void kv_execute_zrank(struct execution *execution)
{
    reply_rank(execution, false);
}

void kv_execute_zrevrank(struct execution *execution)
{
    reply_rank(execution, true);
}

static void write_with_score(struct buffer *to, const struct kv_entry *entry)
{
    kv_write_key(to, entry);
    kv_zset_write_score(to, kv_score_load(entry->value.data));
}

void kv_execute_zrandmember(struct execution *execution)
{
    static const struct kv_format plain = {1, value_array, kv_write_key};
    static const struct kv_format paired = {2, value_pairs, write_with_score};
    kv_reply_random(execution, KV_TYPE_ZSET, "withscores", &plain, &paired);
}

/* ZSCAN returns scores as strings, also in RESP3. */
static void write_scanned(struct buffer *to, const struct kv_entry *entry)
{
    u8 text[KV_SCORE_TEXT_SIZE];
    kv_write_key(to, entry);
    value_bytes(to, text, kv_score_format(kv_score_load(entry->value.data), text));
}

void kv_execute_zscan(struct execution *execution)
{
    static const struct kv_format format = {2, NULL, write_scanned};
    kv_reply_scan(execution, KV_TYPE_ZSET, &format);
}

/* ---- pops ---- */

static void write_flat_head(struct buffer *to, size_t entries)
{
    value_array(to, 2 * entries);
}

static void write_no_head(struct buffer *to, size_t entries)
{
    (void)to;
    (void)entries;
}

static void write_nested(struct buffer *to, const struct kv_entry *entry)
{
    value_array(to, 2);
    kv_zset_write_ranked(to, entry);
}

/* Unless `outer` is 0, the reply is an array of so many values that starts with the key. */
static void pop(const struct execution *execution, struct kv_handle *handle, bool highest,
                u64 count, u32 outer, const struct kv_format *format)
{
    const struct kv_tree *index = &handle->value.index;
    u64 total = kv_tree_count(index);
    count = u64_min(count, total);
    const struct kv_span span = {highest ? total - count : 0, count, highest};
    if (!kv_afford_span(execution, index, span, format) ||
        !kv_zset_afford_changes(execution, count, 0))
        return;
    if (outer != 0) {
        value_array(execution->answer, outer);
        value_bytes(execution->answer, handle->place.key->data, handle->place.key->size);
    }
    kv_write_span(execution->answer, index, span, format);
    kv_zset_remove(handle, span);
    kv_commit(handle, highest ? "zpopmax" : "zpopmin");
}

static void pop_one_key(const struct execution *execution, bool highest)
{
    static const struct kv_format flat = {2, write_flat_head, kv_zset_write_ranked};
    static const char error[] = "ERR value is out of range, must be positive";
    struct kv_handle handle;
    bool counted = execution->count == 2;
    u64 count = 1;
    if (execution->count > 2)
        value_error(execution->answer, KV_SYNTAX_ERROR);
    else if ((!counted || kv_parse_at_least(execution, 1, 0, error, &count)) &&
             kv_open(execution, 0, KV_TYPE_ZSET, &handle))
        pop(execution, &handle, highest, count, 0, counted ? &kv_zset_members_with_scores : &flat);
}

void kv_execute_zpopmin(struct execution *execution)
{
    pop_one_key(execution, false);
}

void kv_execute_zpopmax(struct execution *execution)
{
    pop_one_key(execution, true);
}

static void pop_first_key(const struct execution *execution, const struct kv_multi_pop *request,
                          u32 outer, const struct kv_format *format)
{
    for (u32 i = 0; i < request->keys; i++) {
        struct kv_handle handle;
        if (!kv_open(execution, request->first_key + i, KV_TYPE_ZSET, &handle))
            return;
        if (handle.place.item != NULL) {
            pop(execution, &handle, request->from_back, request->count, outer, format);
            return;
        }
    }
    value_null_array(execution->answer);
}

static void pop_with_timeout(const struct execution *execution, bool highest)
{
    static const struct kv_format bare = {2, write_no_head, kv_zset_write_ranked};
    const struct kv_multi_pop request = {
        .keys = execution->count - 1, .from_back = highest, .count = 1};
    if (kv_parse_timeout(execution, execution->count - 1))
        pop_first_key(execution, &request, 3, &bare);
}

void kv_execute_bzpopmin(struct execution *execution)
{
    pop_with_timeout(execution, false);
}

void kv_execute_bzpopmax(struct execution *execution)
{
    pop_with_timeout(execution, true);
}

static void multi_pop(const struct execution *execution, bool has_timeout)
{
    static const struct kv_format nested = {2, value_array, write_nested};
    struct kv_multi_pop request;
    if (kv_parse_multi_pop(execution, has_timeout, "min", "max", &request) &&
        (!has_timeout || kv_parse_timeout(execution, 0)))
        pop_first_key(execution, &request, 2, &nested);
}

void kv_execute_zmpop(struct execution *execution)
{
    multi_pop(execution, false);
}

void kv_execute_bzmpop(struct execution *execution)
{
    multi_pop(execution, true);
}
