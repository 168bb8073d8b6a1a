/* joint_describe.c - what several keys' operations contradict each other in, for people.
 *
 * As in contradiction.c, shrinking only ever weakens, whole transactions at a time: one that
 * changes something loses its answers and its end, one that only reads is dropped. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/memory.h"
#include "tools/lib/history/history_format.h"
#include "tools/lib/history/joint.h"
#include "tools/lib/history/timeline.h"

enum {
    STEPS_EACH = 2 * 1000 * 1000, /* of one search */
    STEPS_ALL = 30 * 1000 * 1000,
    LINES_SHOWN = 12
};

/* A transaction, or an operation that stands alone: positions from, not including, to. */
struct line {
    size_t from;
    size_t to;
    u64 t0;
};

struct shrink {
    struct operation *operations;
    size_t count;
    struct operation *trial;
    const struct linearizability_limits *limits;
    u64 steps;
};

static bool is_over(const struct shrink *shrink)
{
    const struct linearizability_limits *limits = shrink->limits;
    return shrink->steps > STEPS_ALL || (limits->stop != NULL && limits->stop(limits->context));
}

static bool trial_is_impossible(struct shrink *shrink)
{
    struct linearizability_limits limits = *shrink->limits;
    if (limits.joined_steps_max == 0 || limits.joined_steps_max > STEPS_EACH)
        limits.joined_steps_max = STEPS_EACH;
    struct search_outcome outcome = joint_run(shrink->trial, shrink->count, &limits);
    shrink->steps += outcome.steps + shrink->count;
    return outcome.verdict == NOT_LINEARIZABLE;
}

/* Where the transaction that begins at `at` ends. */
static size_t end_of(const struct operation *operations, size_t count, size_t at)
{
    u64 transaction = operations[at].transaction;
    for (at++; transaction != 0 && at < count && operations[at].transaction == transaction;)
        at++;
    return at;
}

static void weaken(struct operation *operations, size_t from, size_t to)
{
    bool reads = true;
    for (size_t i = from; i < to; i++)
        reads &= operation_only_reads(&operations[i]);
    for (size_t i = from; i < to; i++)
        if (operations[i].status == OPERATION_OK)
            operations[i].status = reads ? OPERATION_FAIL : OPERATION_UNKNOWN;
}

/* Fills the trial with what is known at that time. */
static void beginning_fill(struct shrink *shrink, u64 now)
{
    memcpy(shrink->trial, shrink->operations, shrink->count * sizeof(*shrink->trial));
    for (size_t at = 0, end; at < shrink->count; at = end) {
        end = end_of(shrink->operations, shrink->count, at);
        for (size_t i = at; i < end; i++)
            if (shrink->trial[i].t0 > now)
                shrink->trial[i].status = OPERATION_FAIL;
        if (shrink->trial[at].t1 > now)
            weaken(shrink->trial, at, end);
    }
}

static int compare_times(const void *left, const void *right)
{
    u64 a = *(const u64 *)left;
    u64 b = *(const u64 *)right;
    return a < b ? -1 : a > b;
}

/* A beginning that cannot be ordered stays so when more is added. */
static void shrink_to_beginning(struct shrink *shrink)
{
    u64 *times = memory_alloc((shrink->count + 1) * sizeof(*times));
    size_t answers = 0;
    for (size_t i = 0; i < shrink->count; i++)
        if (shrink->operations[i].status == OPERATION_OK)
            times[answers++] = shrink->operations[i].t1;
    qsort(times, answers, sizeof(*times), compare_times);
    size_t low = 0;
    size_t high = answers; /* with so many answers it cannot be ordered */
    while (low + 1 < high && !is_over(shrink)) {
        size_t middle = low + (high - low) / 2;
        beginning_fill(shrink, times[middle - 1]);
        if (trial_is_impossible(shrink))
            high = middle;
        else
            low = middle;
    }
    if (high > 0)
        beginning_fill(shrink, times[high - 1]);
    memcpy(shrink->operations, shrink->trial, shrink->count * sizeof(*shrink->trial));
    memory_free(times);
}

static void shrink_weaken(struct shrink *shrink)
{
    for (size_t block = shrink->count / 2 + 1;; block = (block + 1) / 2) {
        for (size_t at = 0, end; at < shrink->count && !is_over(shrink); at = end) {
            memcpy(shrink->trial, shrink->operations, shrink->count * sizeof(*shrink->trial));
            for (end = at; end < shrink->count && end < at + block;) {
                size_t from = end;
                end = end_of(shrink->operations, shrink->count, from);
                weaken(shrink->trial, from, end);
            }
            if (memcmp(shrink->trial, shrink->operations, shrink->count * sizeof(*shrink->trial)) !=
                    0 &&
                trial_is_impossible(shrink))
                memcpy(shrink->operations, shrink->trial, shrink->count * sizeof(*shrink->trial));
        }
        if (block == 1)
            return;
    }
}

static void show_line(const struct timeline *timeline, const struct operation *parts, size_t count,
                      struct buffer *text)
{
    timeline_show(timeline, &parts[0], text);
    for (size_t i = 0; i < count; i++) {
        buffer_append_string(text, i == 0 ? "" : "; ");
        format_text(text, parts[i].key, TEXT_SHOWN);
        buffer_append_string(text, " ");
        format_operation(text, &parts[i]);
    }
    buffer_append_string(text, parts[0].status == OPERATION_UNKNOWN ? ", or never\n" : "\n");
}

/* Whether one that is weak wrote what others, which are shown, have seen. */
static bool was_seen(const struct shrink *shrink, const struct line *line)
{
    const struct operation *all = shrink->operations;
    for (size_t at = line->from; at < line->to; at++)
        for (size_t i = 0; i < shrink->count && all[at].value != NULL; i++)
            if (all[i].status == OPERATION_OK && all[i].key == all[at].key &&
                (all[i].out == all[at].value || all[i].expected == all[at].value))
                return true;
    return false;
}

static int compare_lines(const void *left, const void *right)
{
    const struct line *a = left;
    const struct line *b = right;
    if (a->t0 != b->t0)
        return a->t0 < b->t0 ? -1 : 1;
    return a->from < b->from ? -1 : a->from > b->from;
}

/* Fills in what is to be shown, by time: a line a transaction. Returns how many. */
static size_t lines_choose(const struct shrink *shrink, struct line *lines, size_t strong)
{
    size_t shown = 0;
    for (size_t at = 0, end; at < shrink->count; at = end) {
        const struct operation *first = &shrink->operations[at];
        end = end_of(shrink->operations, shrink->count, at);
        lines[shown] = (struct line){.from = at, .to = end, .t0 = first->t0};
        shown += first->status == OPERATION_OK ||
                 (first->status == OPERATION_UNKNOWN && strong < LINES_SHOWN &&
                  was_seen(shrink, &lines[shown]));
    }
    qsort(lines, shown, sizeof(*lines), compare_lines);
    return shown;
}

/* The last of them, for the end is where it breaks. */
static void show_lines(const struct shrink *shrink, size_t strong, struct buffer *text)
{
    struct timeline timeline;
    struct operation firsts[LINES_SHOWN];
    struct line *lines = memory_alloc((shrink->count + 1) * sizeof(*lines));
    size_t count = lines_choose(shrink, lines, strong);
    size_t left_out = count > LINES_SHOWN ? count - LINES_SHOWN : 0;
    if (left_out > 0)
        buffer_append_format(text, "  ... %zu earlier ones\n", left_out);
    for (size_t i = left_out; i < count; i++)
        firsts[i - left_out] = shrink->operations[lines[i].from];
    timeline_init(&timeline, firsts, count - left_out);
    for (size_t i = left_out; i < count; i++)
        show_line(&timeline, shrink->operations + lines[i].from, lines[i].to - lines[i].from, text);
    timeline_deinit(&timeline);
    memory_free(lines);
}

void joint_describe(struct operation *operations, size_t count,
                    const struct linearizability_limits *limits, struct buffer *text)
{
    struct shrink shrink = {.operations = operations, .count = count, .limits = limits};
    shrink.trial = memory_alloc((count + 1) * sizeof(*shrink.trial));
    shrink_to_beginning(&shrink);
    shrink_weaken(&shrink);
    size_t strong = 0;
    for (size_t at = 0; at < count; at = end_of(operations, count, at))
        strong += operations[at].status == OPERATION_OK;
    buffer_append_format(text,
                         "Each key's operations can be ordered, but not all keys' together: "
                         "%zu contradict each other%s\n",
                         strong, is_over(&shrink) ? " (a smaller part may exist)" : "");
    show_lines(&shrink, strong, text);
    buffer_append_string(text, "  whatever the other operations did, and whenever\n");
    memory_free(shrink.trial);
}
