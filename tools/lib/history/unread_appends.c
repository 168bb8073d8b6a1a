/* unread_appends.c - searches for an order of the appends that no transaction has read.
 *
 * Under snapshot isolation, of two transactions that append to one key, one commits before the
 * other takes its snapshot. If no read shows which, both orders may have to be tried. The search
 * sorts the split graph, guesses an order for the pairs that overlap there, and backtracks when the
 * guesses form a cycle. */
#include <stdlib.h>

#include "common/memory.h"
#include "tools/lib/history/analysis.h"

struct search {
    struct analysis *analysis;
    u32 known;             /* dependencies; those after them are guesses */
    struct buffer flipped; /* a byte for each guess: whether its other order has failed */
};

/* A transaction's time in the sorted graph, in which higher components come first. */
struct interval {
    u32 key;
    u32 snapshot;
    u32 commit;
    u32 append;
};

static int interval_compare(const void *left, const void *right)
{
    const struct interval *a = left, *b = right;
    if (a->key != b->key)
        return a->key < b->key ? -1 : 1;
    return (a->snapshot < b->snapshot) - (a->snapshot > b->snapshot);
}

/* The order of the replies is the likely one. */
static void guess(struct search *search, u32 a, u32 b)
{
    struct analysis *analysis = search->analysis;
    u32 from = analysis->steps[a].transaction, to = analysis->steps[b].transaction;
    struct dependency order = {WRITE_WRITE, from, to, a, b};
    if (analysis->transactions[to].known_at < analysis->transactions[from].known_at)
        order = (struct dependency){WRITE_WRITE, to, from, b, a};
    buffer_append(&analysis->dependencies, &order, sizeof(order));
    buffer_append(&search->flipped, "", 1);
}

/* Returns whether any pair overlaps. */
static bool guess_overlaps(struct search *search, const struct digraph *graph)
{
    const struct analysis *analysis = search->analysis;
    const u32 *unread = (const u32 *)(void *)analysis->unread.data;
    size_t count = analysis->unread.size / sizeof(u32), guesses = search->flipped.size;
    struct interval *intervals = memory_alloc_zero(count + 1, sizeof(*intervals));
    for (size_t i = 0; i < count; i++) {
        const u32 *nodes = &graph->component[2 * analysis->steps[unread[i]].transaction];
        intervals[i] = (struct interval){analysis_operation(analysis, unread[i])->key->id, nodes[0],
                                         nodes[1], unread[i]};
    }
    qsort(intervals, count, sizeof(*intervals), interval_compare);
    for (size_t i = 1; i < count; i++)
        if (intervals[i - 1].key == intervals[i].key &&
            intervals[i - 1].commit < intervals[i].snapshot)
            guess(search, intervals[i - 1].append, intervals[i].append);
    memory_free(intervals);
    return search->flipped.size > guesses;
}

/* Drops the guesses after the last one on a cycle, and flips the last that has another order left.
 * If there is none, it notes the anomaly and returns false. */
static bool backtrack(struct search *search, const struct digraph *graph)
{
    u32 count;
    struct dependency *all = dependencies_in(&search->analysis->dependencies, &count);
    while (graph->component[2 * all[count - 1].from + 1] != graph->component[2 * all[count - 1].to])
        count--;
    ASSERT(count > search->known && search->flipped.data != NULL);
    struct dependency blamed = all[count - 1];
    while (count > search->known && search->flipped.data[count - 1 - search->known])
        count--;
    search->analysis->dependencies.size = count * sizeof(*all);
    search->flipped.size = count - search->known;
    if (count == search->known) {
        analysis_note(
            search->analysis, ANOMALY_CONCURRENT_APPENDS,
            (struct example){.operations = {blamed.from_operation, blamed.to_operation, NONE}});
        return false;
    }
    struct dependency last = all[count - 1];
    all[count - 1] = (struct dependency){WRITE_WRITE, last.to, last.from, last.to_operation,
                                         last.from_operation};
    search->flipped.data[search->flipped.size - 1] = true;
    return true;
}

bool unread_appends_order(struct analysis *analysis, const struct linearizability_limits *limits)
{
    struct search search = {.analysis = analysis};
    bool is_open = analysis->unread.size > 0;
    (void)dependencies_in(&analysis->dependencies, &search.known);
    while (is_open && (limits->stop == NULL || !limits->stop(limits->context))) {
        struct digraph graph;
        dependencies_graph(analysis, READ_WRITE, true, &graph);
        is_open = graph.has_cycle ? backtrack(&search, &graph) : guess_overlaps(&search, &graph);
        digraph_deinit(&graph);
    }
    buffer_deinit(&search.flipped);
    return !is_open;
}
