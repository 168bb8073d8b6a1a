/* cycles.c - finds cycles of dependencies, and names them.
 *
 * Each level forbids the cycles of one graph. If that graph has one, the first search for it has no
 * limit, so an example is certain. Further searches, for shorter cycles and for other anomalies,
 * share a budget, and cannot change a verdict. */
#include "common/memory.h"
#include "tools/lib/history/analysis.h"

enum { WORK_MAX = 2000000, FURTHER_LENGTH_MAX = 6 };

/* Each graph has only cycles that the one before it has too. A cycle that the next graph lacks has
 * a dependency from `first` to `last` that is not REAL_TIME, so the searches start at those. */
static const struct view {
    enum dependency_kind first;
    enum dependency_kind last;
    bool split;
} views[] = {{WRITE_WRITE, REAL_TIME, false},
             {READ_WRITE, READ_WRITE, false},
             {UPDATE_WRITE, READ_WRITE, true},
             {WRITE_READ, WRITE_READ, false},
             {WRITE_WRITE, WRITE_WRITE, false}};

struct hunt {
    struct analysis *analysis;
    struct view view;
    struct digraph graph;
    struct buffer labels;
    struct buffer cycle;
    u32 *positions; /* of each transaction in the cycle being built, from 1; 0: not in it */
};

static const struct text *key_of(const struct analysis *analysis, const struct dependency *one)
{
    return one->kind == REAL_TIME ? NULL : analysis_operation(analysis, one->to_operation)->key;
}

static enum anomaly classify(const struct analysis *analysis, const struct dependency *cycle,
                             u32 length)
{
    u32 counts[REAL_TIME + 1] = {0};
    bool one_key = true, adjacent = false;
    enum dependency_kind before_anti = WRITE_WRITE;
    for (u32 i = 0; i < length; i++) {
        counts[cycle[i].kind]++;
        one_key &= key_of(analysis, &cycle[i]) == key_of(analysis, &cycle[0]);
        if (cycle[(i + 1) % length].kind == READ_WRITE) {
            before_anti = cycle[i].kind;
            adjacent |= before_anti == READ_WRITE;
        }
    }
    if (counts[REAL_TIME] > 0)
        return counts[READ_WRITE] + counts[UPDATE_WRITE] > 0 ? ANOMALY_STALE_SNAPSHOT
                                                             : ANOMALY_TIME_REVERSAL;
    if (counts[READ_WRITE] == 0 && counts[UPDATE_WRITE] > 0)
        return counts[WRITE_READ] > 0 ? ANOMALY_READ_SKEW : ANOMALY_LOST_UPDATE;
    if (counts[READ_WRITE] == 0)
        return counts[WRITE_READ] > 0 ? ANOMALY_CIRCULAR_FLOW : ANOMALY_WRITE_CYCLE;
    if (counts[READ_WRITE] > 1)
        return adjacent ? ANOMALY_WRITE_SKEW : ANOMALY_LONG_FORK;
    if (!one_key)
        return ANOMALY_READ_SKEW;
    return before_anti == WRITE_READ ? ANOMALY_NON_REPEATABLE_READ : ANOMALY_LOST_UPDATE;
}

/* Prefers few transactions, then arrows that one read proves, then known outcomes, then few steps.
 */
void cycles_note(struct analysis *analysis, enum anomaly anomaly, const struct dependency *cycle,
                 u32 length)
{
    struct example *example = &analysis->examples[anomaly];
    u64 cost = 0;
    for (u32 i = 0; i < length; i++)
        cost += 10000U + (cycle[i].kind == WRITE_WRITE ? 100U : 0) +
                (analysis_head(analysis, cycle[i].from)->status != OPERATION_OK ? 30U : 0) +
                analysis->transactions[cycle[i].from].count;
    if (example->cycle.size > 0 && example->cost <= cost)
        return;
    analysis->anomalies |= 1U << anomaly;
    example->cost = cost;
    buffer_clear(&example->cycle);
    buffer_append(&example->cycle, cycle, length * sizeof(*cycle));
}

/* Whether a and then b imply one dependency. It is of b's kind if a is WRITE_WRITE, else of a's. An
 * anti-dependency must not come next to another, which would make the cycle a weaker anomaly. */
static bool can_merge(const struct analysis *analysis, const struct dependency *a,
                      const struct dependency *b, const struct dependency *after)
{
    if (a->kind == REAL_TIME || b->kind == REAL_TIME)
        return a->kind == b->kind;
    if (key_of(analysis, a) != key_of(analysis, b) ||
        analysis->steps[a->to_operation].place == NONE)
        return false;
    if (a->kind == READ_WRITE)
        return b->kind == WRITE_WRITE && after->kind != READ_WRITE &&
               analysis->steps[b->to_operation].place >= analysis->steps[a->from_operation].place;
    return a->kind == WRITE_WRITE && b->kind <= WRITE_READ &&
           analysis->steps[b->from_operation].place >= analysis->steps[a->from_operation].place;
}

/* Skips the transactions that only pass an order on. Returns the new length. */
static u32 shorten(const struct analysis *analysis, struct dependency *cycle, u32 length)
{
    u32 kept = 1;
    for (u32 i = 1; i < length; i++) {
        struct dependency *last = &cycle[kept - 1];
        if (last->from == cycle[i].to ||
            !can_merge(analysis, last, &cycle[i], &cycle[(i + 1) % length])) {
            cycle[kept++] = cycle[i];
            continue;
        }
        last->kind = last->kind == WRITE_WRITE ? cycle[i].kind : last->kind;
        last->to = cycle[i].to;
        last->to_operation = cycle[i].to_operation;
    }
    return kept;
}

/* Turns the labels into dependencies between transactions. */
static struct dependency *join_labels(struct hunt *hunt, u32 *length)
{
    u32 count;
    const struct dependency *all = dependencies_in(&hunt->analysis->dependencies, &count);
    const u32 *labels = (const u32 *)(void *)hunt->labels.data;
    struct dependency joined = {0};
    buffer_clear(&hunt->cycle);
    for (size_t i = hunt->labels.size / sizeof(u32); i-- > 0;) {
        if (labels[i] == NONE)
            continue;
        const struct dependency *one = &all[labels[i]];
        if (one->from < hunt->analysis->transaction_count)
            joined = *one;
        joined.to = one->to;
        joined.to_operation = one->to_operation;
        if (one->to < hunt->analysis->transaction_count)
            buffer_append(&hunt->cycle, &joined, sizeof(joined));
    }
    return dependencies_in(&hunt->cycle, length);
}

/* In the split graph, a path may pass a transaction's commit and later its snapshot. The part
 * between them is a shorter cycle of that graph. The first dependency is not part of the path. */
static struct dependency *innermost(struct hunt *hunt, struct dependency *cycle, u32 *length)
{
    u32 end = 0, start = 0;
    while (end < *length && (start = hunt->positions[cycle[end].to]) == 0) {
        hunt->positions[cycle[end].to] = end + 1;
        end++;
    }
    for (u32 i = 0; i < end; i++)
        hunt->positions[cycle[i].to] = 0;
    if (start != 0)
        *length = end + 1 - start;
    return cycle + start;
}

/* Returns whether it found a cycle that begins with this arc. */
static bool close_arc(struct hunt *hunt, u32 from, const struct arc *arc, u32 length_max)
{
    u32 length;
    buffer_clear(&hunt->labels);
    if (!digraph_path(&hunt->graph, arc->to, from, length_max, &hunt->labels))
        return false;
    buffer_append(&hunt->labels, &arc->label, sizeof(u32));
    struct dependency *cycle = join_labels(hunt, &length);
    cycle = innermost(hunt, cycle, &length);
    length = shorten(hunt->analysis, cycle, length);
    cycles_note(hunt->analysis, classify(hunt->analysis, cycle, length), cycle, length);
    return true;
}

static void hunt_cycles(struct hunt *hunt)
{
    struct digraph *graph = &hunt->graph;
    u32 count, length_max = NONE;
    const struct dependency *all = dependencies_in(&hunt->analysis->dependencies, &count);
    for (u32 node = 0; node < graph->node_count; node++) {
        for (u32 i = graph->first[node]; i < graph->first[node + 1]; i++) {
            const struct arc *arc = &graph->arcs[i];
            if (!arc->costs || graph->component[arc->to] != graph->component[node])
                continue;
            enum dependency_kind kind = all[arc->label].kind;
            if (kind < hunt->view.first || kind == REAL_TIME)
                continue;
            if (close_arc(hunt, node, arc, length_max))
                length_max = FURTHER_LENGTH_MAX;
            if (graph->work > WORK_MAX)
                return;
        }
    }
}

/* The simplest violations of real time need no search. */
static void note_reversed_dependencies(struct analysis *analysis)
{
    u32 count;
    const struct dependency *all = dependencies_in(&analysis->dependencies, &count);
    for (u32 i = 0; i < count; i++) {
        if (all[i].from_operation == NONE || all[i].to_operation == NONE)
            continue;
        const struct operation *to = analysis_operation(analysis, all[i].to_operation);
        struct dependency cycle[] = {{REAL_TIME, all[i].to, all[i].from, NONE, NONE}, all[i]};
        if (to->status == OPERATION_OK &&
            to->t1 < analysis_operation(analysis, all[i].from_operation)->t0)
            cycles_note(analysis, classify(analysis, cycle, 2), cycle, 2);
    }
}

void cycles_find(struct analysis *analysis)
{
    struct hunt hunt = {.analysis = analysis,
                        .positions =
                            memory_alloc_zero(analysis->transaction_count + 1, sizeof(u32))};
    bool has_cycle = true;
    note_reversed_dependencies(analysis);
    for (size_t i = 0; has_cycle && i < ARRAY_LENGTH(views); i++) {
        hunt.view = views[i];
        dependencies_graph(analysis, hunt.view.last, hunt.view.split, &hunt.graph);
        has_cycle = hunt.graph.has_cycle;
        if (has_cycle)
            hunt_cycles(&hunt);
        digraph_deinit(&hunt.graph);
    }
    memory_free(hunt.positions);
    buffer_deinit(&hunt.cycle);
    buffer_deinit(&hunt.labels);
}
