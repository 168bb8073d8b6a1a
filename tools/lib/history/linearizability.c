/* linearizability.c - see linearizability.h. */
#include "tools/lib/history/linearizability.h"

#include <stdlib.h>
#include <string.h>

#include "common/memory.h"
#include "tools/lib/history/contradiction.h"
#include "tools/lib/history/joint.h"
#include "tools/lib/history/search.h"

enum {
    /* At most, of what a search makes ready before it begins, and looks at its bound. */
    SEARCH_BYTES_AN_OPERATION = 1024,
    /* Those judged, those of a trial, and those shown, twice. */
    COPIES = 4
};

/* The operations of a history, key by key: those of text id k are positions[first[k]] up to, not
 * including, positions[first[k + 1]], in the order they were added. */
struct by_key {
    size_t *first;
    size_t *positions;
};

/* What is judged at the moment. */
struct judge {
    const struct history *history;
    struct linearizability_limits limits; /* of one search */
    size_t memory_max;                    /* for copies of operations and a search; 0: no bound */
    struct operation *operations;
    size_t capacity;
    struct linearizability_result *result;
};

/* Makes room for the operations of a search, and says what is left for it. Returns false, with
 * nothing done, where the bound forbids to begin. */
static bool judge_reserve(struct judge *judge, size_t count)
{
    size_t copies = COPIES * (count + 1) * sizeof(struct operation);
    size_t least = copies + count * SEARCH_BYTES_AN_OPERATION;
    if (judge->memory_max > 0 && least >= judge->memory_max)
        return false;
    if (count + 1 > judge->capacity) {
        memory_free(judge->operations);
        judge->capacity = count + 1;
        judge->operations = memory_alloc(judge->capacity * sizeof(*judge->operations));
    }
    judge->limits.memory_max = judge->memory_max > 0 ? judge->memory_max - copies : 0;
    return true;
}

static const struct search_outcome no_memory = {.verdict = GAVE_UP, .limit = "memory"};

static void by_key_init(struct by_key *by_key, const struct history *history)
{
    size_t texts = history->text_count;
    by_key->first = memory_alloc_zero(texts + 2, sizeof(size_t));
    by_key->positions = memory_alloc((history->count + 1) * sizeof(size_t));
    for (size_t i = 0; i < history->count; i++)
        by_key->first[history->operations[i].key->id + 2]++;
    for (size_t id = 1; id <= texts; id++)
        by_key->first[id + 1] += by_key->first[id];
    /* first[id + 1] is now where id starts; filling moves it to where id ends. */
    for (size_t i = 0; i < history->count; i++)
        by_key->positions[by_key->first[history->operations[i].key->id + 1]++] = i;
}

static void by_key_deinit(struct by_key *by_key)
{
    memory_free(by_key->first);
    memory_free(by_key->positions);
}

static void note_outcome(const struct search_outcome *outcome, const struct text *key,
                         struct linearizability_result *result)
{
    result->keys++;
    result->steps += outcome->steps;
    if (outcome->memory > result->memory_peak)
        result->memory_peak = outcome->memory;
    if (outcome->verdict == LINEARIZABLE)
        return;
    if (outcome->verdict == NOT_LINEARIZABLE || result->keys_given_up == 0)
        result->key = key;
    if (outcome->verdict == GAVE_UP) {
        result->keys_given_up++;
        result->limit = outcome->limit;
    }
    result->verdict = outcome->verdict;
}

/* Judges the operations of one key, and notes the outcome. */
static void check_key(struct judge *judge, const size_t *positions, size_t count)
{
    const struct operation *all = judge->history->operations;
    struct search_outcome outcome = no_memory;
    if (judge_reserve(judge, count)) {
        for (size_t i = 0; i < count; i++)
            judge->operations[i] = all[positions[i]];
        outcome = search_run(judge->operations, count, &judge->limits);
    }
    note_outcome(&outcome, all[positions[0]].key, judge->result);
    if (outcome.verdict == NOT_LINEARIZABLE)
        contradiction_describe(judge->operations, count, &judge->limits, &judge->result->text);
}

static void check_each_key(struct judge *judge)
{
    const struct history *history = judge->history;
    struct by_key by_key;
    by_key_init(&by_key, history);
    for (u32 id = 0; id < history->text_count && judge->result->verdict != NOT_LINEARIZABLE; id++) {
        size_t first = by_key.first[id];
        size_t count = by_key.first[id + 1] - first;
        if (count == 0)
            continue;
        check_key(judge, by_key.positions + first, count);
        if (judge->limits.progress != NULL)
            judge->limits.progress(judge->limits.context, first + count, history->count, false);
    }
    by_key_deinit(&by_key);
}

/* ---- keys that transactions join ---- */

/* The key that stands for all that are joined with this one. */
static u32 leader_of(u32 *joined, u32 key)
{
    while (joined[key] != key)
        key = joined[key] = joined[joined[key]];
    return key;
}

/* An operation of a group of joined keys. */
struct member {
    u32 group;
    u64 place; /* of its transaction's first operation, or its own */
    size_t position;
};

static int compare_members(const void *left, const void *right)
{
    const struct member *a = left;
    const struct member *b = right;
    if (a->group != b->group)
        return a->group < b->group ? -1 : 1;
    if (a->place != b->place)
        return a->place < b->place ? -1 : 1;
    return a->position < b->position ? -1 : a->position > b->position;
}

struct begin {
    u64 transaction;
    size_t position;
};

static int compare_begins(const void *left, const void *right)
{
    const struct begin *a = left;
    const struct begin *b = right;
    if (a->transaction != b->transaction)
        return a->transaction < b->transaction ? -1 : 1;
    return a->position < b->position ? -1 : a->position > b->position;
}

/* Joins the keys of each transaction, and notes in `places` where its first operation is. Returns
 * how many operations belong to transactions. */
static size_t join_keys(const struct history *history, u32 *joined, u64 *places)
{
    struct begin *begins = memory_alloc((history->count + 1) * sizeof(*begins));
    size_t count = 0;
    for (size_t i = 0; i < history->count; i++) {
        places[i] = i;
        if (history->operations[i].transaction != 0)
            begins[count++] = (struct begin){history->operations[i].transaction, i};
    }
    qsort(begins, count, sizeof(*begins), compare_begins);
    for (size_t i = 1; i < count; i++) {
        if (begins[i].transaction != begins[i - 1].transaction)
            continue;
        size_t position = begins[i].position;
        size_t before = begins[i - 1].position;
        places[position] = places[before];
        joined[leader_of(joined, history->operations[position].key->id)] =
            leader_of(joined, history->operations[before].key->id);
    }
    memory_free(begins);
    return count;
}

/* Judges the operations of a group of keys together; where no transaction is, they have been. */
static void check_joined(struct judge *judge, const struct member *members, size_t count)
{
    const struct operation *all = judge->history->operations;
    struct search_outcome outcome = no_memory;
    bool any = false;
    for (size_t i = 1; i < count; i++)
        any |= members[i].place == members[i - 1].place;
    if (!any)
        return;
    if (judge_reserve(judge, count)) {
        for (size_t i = 0; i < count; i++)
            judge->operations[i] = all[members[i].position];
        outcome = joint_run(judge->operations, count, &judge->limits);
    }
    note_outcome(&outcome, all[members[0].position].key, judge->result);
    judge->result->keys--; /* it was counted by itself */
    if (outcome.verdict == NOT_LINEARIZABLE)
        joint_describe(judge->operations, count, &judge->limits, &judge->result->text);
}

static void check_transactions(struct judge *judge)
{
    const struct history *history = judge->history;
    u32 *joined = memory_alloc(((size_t)history->text_count + 1) * sizeof(*joined));
    u64 *places = memory_alloc((history->count + 1) * sizeof(*places));
    for (u32 id = 0; id < history->text_count; id++)
        joined[id] = id;
    size_t all = join_keys(history, joined, places) == 0 ? 0 : history->count;
    struct member *members = memory_alloc((all + 1) * sizeof(*members));
    for (size_t i = 0; i < all; i++)
        members[i] =
            (struct member){leader_of(joined, history->operations[i].key->id), places[i], i};
    qsort(members, all, sizeof(*members), compare_members);
    for (size_t at = 0, end; at < all && judge->result->verdict != NOT_LINEARIZABLE; at = end) {
        for (end = at + 1; end < all && members[end].group == members[at].group;)
            end++;
        check_joined(judge, members + at, end - at);
        if (judge->limits.progress != NULL)
            judge->limits.progress(judge->limits.context, end, all, true);
    }
    memory_free(members);
    memory_free(places);
    memory_free(joined);
}

/* Bytes of what check_each_key and check_transactions keep by themselves: the larger of the two. */
static size_t lists_memory(const struct history *history)
{
    return history->text_count * sizeof(size_t) +
           history->count * (sizeof(u64) + sizeof(struct member) + sizeof(struct begin));
}

void linearizability_check(const struct history *history,
                           const struct linearizability_limits *limits,
                           struct linearizability_result *result)
{
    struct judge judge = {.history = history, .limits = *limits, .result = result};
    size_t lists = lists_memory(history);
    memset(result, 0, sizeof(*result));
    buffer_init(&result->text);
    result->verdict = LINEARIZABLE;
    if (limits->memory_max > 0 && lists >= limits->memory_max) {
        result->verdict = GAVE_UP;
        result->limit = no_memory.limit;
        return;
    }
    judge.memory_max = limits->memory_max > 0 ? limits->memory_max - lists : 0;
    check_each_key(&judge);
    if (result->verdict != NOT_LINEARIZABLE)
        check_transactions(&judge);
    memory_free(judge.operations);
}

void linearizability_result_deinit(struct linearizability_result *result)
{
    buffer_deinit(&result->text);
}
