/* kv_execute_zset_algebra.c - unions, intersections and differences of sorted sets and sets. */
#include <math.h>
#include <stdlib.h>

#include "server/kv/commands/kv_execute_zsets.h"
#include "server/kv/types/kv_probes.h"

enum operation { UNION, INTERSECTION, DIFFERENCE };
enum output { REPLY, STORE, COUNT };
enum aggregate { SUM, MINIMUM, MAXIMUM };

struct source {
    struct kv_collection value;
    double weight;
    u32 position; /* among the keys */
};

struct request {
    const struct execution *execution;
    enum operation operation;
    enum output output;
    struct source *sources;
    u32 source_count;
    enum aggregate aggregate;
    bool with_scores;
    u64 limit; /* of COUNT; 0: none */

    struct kv_probes *probes; /* over the source that is being read */
    struct kv_draft result;   /* stays empty for COUNT */
    u64 matches;
};

/* ---- arguments ---- */

static bool open_sources(struct request *request, u32 numkeys, const char *name)
{
    const struct execution *execution = request->execution;
    i64 count;
    if (!kv_parse_integer(execution, numkeys, &count))
        return false;
    if (count < 1) {
        value_error(execution->answer, "ERR at least 1 input key is needed for '%s' command", name);
        return false;
    }
    if (count > execution->count - numkeys - 1) {
        value_error(execution->answer, KV_SYNTAX_ERROR);
        return false;
    }
    request->source_count = (u32)count;
    request->sources = memory_alloc(request->source_count * sizeof(*request->sources));
    for (u32 i = 0; i < request->source_count; i++) {
        const struct kv_item *item = kv_place_of(execution, numkeys + 1 + i).item;
        bool is_set = item != NULL && item->type == KV_TYPE_SET;
        struct kv_handle handle;
        if (!kv_open(execution, numkeys + 1 + i, is_set ? KV_TYPE_SET : KV_TYPE_ZSET, &handle))
            return false;
        request->sources[i] = (struct source){handle.value, 1, i};
    }
    return true;
}

static bool parse_weights(struct request *request, const struct kv_argument *weights)
{
    for (u32 i = 0; i < request->source_count; i++)
        if (!kv_zset_parse_score(request->execution, &weights[i], false,
                                 "ERR weight value is not a float", &request->sources[i].weight))
            return false;
    return true;
}

static bool parse_aggregate(struct request *request, const struct kv_argument *word)
{
    request->aggregate = kv_word_is(word, "min")   ? MINIMUM
                         : kv_word_is(word, "max") ? MAXIMUM
                                                   : SUM;
    return request->aggregate != SUM || kv_word_is(word, "sum") ||
           kv_passes(request->execution, KV_SYNTAX_ERROR);
}

static bool parse_options(struct request *request, u32 first)
{
    const struct execution *execution = request->execution;
    bool weighs = request->operation != DIFFERENCE && request->output != COUNT;
    bool valid = true;
    for (u32 i = first; valid && i < execution->count; i++) {
        const struct kv_argument *word = &execution->arguments[i];
        u32 left = execution->count - i - 1;
        if (weighs && left >= request->source_count && kv_word_is(word, "weights")) {
            valid = parse_weights(request, word + 1);
            i += request->source_count;
        } else if (weighs && left >= 1 && kv_word_is(word, "aggregate")) {
            valid = parse_aggregate(request, &execution->arguments[++i]);
        } else if (request->output == REPLY && kv_word_is(word, "withscores")) {
            request->with_scores = true;
        } else if (request->output == COUNT && left >= 1 && kv_word_is(word, "limit")) {
            valid = kv_parse_at_least(execution, ++i, 0, "ERR LIMIT can't be negative",
                                      &request->limit);
        } else {
            valid = kv_passes(execution, KV_SYNTAX_ERROR);
        }
    }
    return valid;
}

/* ---- combining ---- */

/* Redis adds the scores of smaller sets first, and rounding depends on that order. */
static int compare_sources(const void *first, const void *second)
{
    const struct source *one = first;
    const struct source *other = second;
    u64 one_count = kv_collection_count(&one->value);
    u64 other_count = kv_collection_count(&other->value);
    if (one_count != other_count)
        return one_count < other_count ? -1 : 1;
    return (one->position > other->position) - (one->position < other->position);
}

static double zero_if_nan(double score)
{
    return isnan(score) ? 0 : score;
}

static double aggregate(enum aggregate how, double total, double next)
{
    if (how == SUM)
        return zero_if_nan(total + next);
    return (how == MINIMUM ? next < total : next > total) ? next : total;
}

/* The weighted score of a source's entry, which is not read for a set. */
static double score_of(const struct source *source, const struct kv_entry *entry)
{
    double score = source->value.type == KV_TYPE_SET ? 1 : kv_score_load(entry->value.data);
    return kv_score_multiply(score, source->weight);
}

/* Whether the current member of the first source belongs in an intersection or a difference. */
static bool matches(const struct request *request, double *total)
{
    for (u32 i = 1; i < request->source_count; i++) {
        const struct source *source = &request->sources[i];
        struct kv_entry entry = {0};
        bool found = kv_probes_find(request->probes, i - 1, &source->value.entries,
                                    source->value.type == KV_TYPE_SET ? NULL : &entry);
        if (found != (request->operation == INTERSECTION))
            return false;
        if (found)
            *total = aggregate(request->aggregate, *total, score_of(source, &entry));
    }
    return true;
}

/* Only the result changes here, so a refusal may come at any point. */
static bool take_member(struct request *request, const struct kv_argument *member, double score)
{
    double total;
    u64 lookups = request->operation == UNION ? 1 : request->source_count - 1;
    if (!kv_afford(request->execution, 1 + lookups * member->size / KV_VISIT_WORK, lookups))
        return false;
    if (request->operation != UNION && !matches(request, &score))
        return true;
    bool exists = request->operation == UNION && kv_draft_seek(&request->result, member, &total);
    if (exists)
        score = aggregate(request->aggregate, total, score);
    request->matches++;
    if (request->output == COUNT)
        return true;
    if (!kv_zset_afford_changes(request->execution, 1, member->size) ||
        (!exists && !kv_zset_afford_memory(request->execution, 1, member->size)))
        return false;
    kv_draft_put(&request->result, member, score);
    return true;
}

static bool take_source(struct request *request, const struct source *source)
{
    const struct kv_entry *entry = &request->probes->entry;
    kv_probes_open(request->probes, &source->value.entries);
    while ((request->limit == 0 || request->matches < request->limit) &&
           kv_probes_next(request->probes)) {
        if (!take_member(request, &entry->key, zero_if_nan(score_of(source, entry))))
            return false;
    }
    return true;
}

static bool combine(struct request *request)
{
    if (request->operation != DIFFERENCE)
        qsort(request->sources, request->source_count, sizeof(*request->sources), compare_sources);
    for (u32 i = 0; i < (request->operation == UNION ? request->source_count : 1); i++)
        if (!take_source(request, &request->sources[i]))
            return false;
    return true;
}

static void reply_members(const struct request *request)
{
    struct kv_tree index = kv_draft_build_index(&request->result);
    (void)kv_reply_span(request->execution, &index,
                        (struct kv_span){.count = kv_tree_count(&index)},
                        request->with_scores ? &kv_zset_members_with_scores : &kv_zset_members);
    kv_tree_release(&index);
}

static void store_members(const struct request *request, const char *event)
{
    struct kv_collection zset = kv_draft_build(&request->result);
    value_integer(request->execution->answer, (i64)kv_collection_count(&zset));
    kv_overwrite(request->execution, 0, &zset, event);
}

static void execute(const struct execution *execution, enum operation operation, enum output output,
                    const char *name)
{
    struct kv_probes probes;
    struct request request = {.execution = execution,
                              .operation = operation,
                              .output = output,
                              .probes = &probes,
                              .result = kv_zset_draft(execution)};
    u32 numkeys = output == STORE;
    bool done = open_sources(&request, numkeys, name) &&
                parse_options(&request, numkeys + 1 + request.source_count) && combine(&request);
    memory_free(request.sources);
    if (done && output == REPLY)
        reply_members(&request);
    else if (done && output == STORE)
        store_members(&request, name);
    else if (done)
        value_integer(execution->answer, (i64)request.matches);
    kv_draft_deinit(&request.result);
}

void kv_execute_zunion(struct execution *execution)
{
    execute(execution, UNION, REPLY, "zunion");
}

void kv_execute_zunionstore(struct execution *execution)
{
    execute(execution, UNION, STORE, "zunionstore");
}

void kv_execute_zinter(struct execution *execution)
{
    execute(execution, INTERSECTION, REPLY, "zinter");
}

void kv_execute_zinterstore(struct execution *execution)
{
    execute(execution, INTERSECTION, STORE, "zinterstore");
}

void kv_execute_zintercard(struct execution *execution)
{
    execute(execution, INTERSECTION, COUNT, "zintercard");
}

void kv_execute_zdiff(struct execution *execution)
{
    execute(execution, DIFFERENCE, REPLY, "zdiff");
}

void kv_execute_zdiffstore(struct execution *execution)
{
    execute(execution, DIFFERENCE, STORE, "zdiffstore");
}
