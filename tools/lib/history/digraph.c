/* digraph.c - see digraph.h. */
#include "tools/lib/history/digraph.h"

#include "common/memory.h"

#define UNASSIGNED UINT32_MAX

struct digraph_visit {
    u32 search; /* the last one that has reached the node */
    u32 parent;
    u32 label;
};

void digraph_init(struct digraph *graph, u32 node_count)
{
    *graph = (struct digraph){.node_count = node_count,
                              .first = memory_alloc_zero(node_count + 1, sizeof(u32))};
}

void digraph_deinit(struct digraph *graph)
{
    memory_free(graph->visits);
    memory_free(graph->component);
    memory_free(graph->arcs);
    memory_free(graph->first);
}

void digraph_add(struct digraph *graph, u32 from, struct arc arc)
{
    if (graph->arcs == NULL)
        graph->first[from]++;
    else
        graph->arcs[--graph->first[from]] = arc;
}

/* Tarjan's algorithm. Its stack is explicit, because a path may have millions of nodes. */
struct tarjan {
    struct frame {
        u32 node;
        u32 arc; /* the next one to follow */
        u32 low; /* the lowest rank of an unassigned node that it reaches */
    } *frames;
    u32 depth;
    u32 *rank; /* of each node: its position in `open`, from 1; 0: not visited */
    u32 *open; /* the visited nodes without a component */
    u32 open_count;
    u32 components;
};

static void enter(struct tarjan *tarjan, const struct digraph *graph, u32 node)
{
    tarjan->open[tarjan->open_count++] = node;
    tarjan->rank[node] = tarjan->open_count;
    tarjan->frames[tarjan->depth++] = (struct frame){node, graph->first[node], tarjan->open_count};
}

static void advance(struct tarjan *tarjan, struct digraph *graph)
{
    struct frame *top = &tarjan->frames[tarjan->depth - 1];
    if (top->arc < graph->first[top->node + 1]) {
        u32 next = graph->arcs[top->arc++].to;
        if (tarjan->rank[next] == 0)
            enter(tarjan, graph, next);
        else if (graph->component[next] == UNASSIGNED)
            top->low = (u32)u64_min(top->low, tarjan->rank[next]);
        return;
    }
    tarjan->depth--;
    if (top->low < tarjan->rank[top->node]) {
        top[-1].low = (u32)u64_min(top[-1].low, top->low);
        graph->has_cycle = true;
        return;
    }
    while (tarjan->open_count >= top->low)
        graph->component[tarjan->open[--tarjan->open_count]] = tarjan->components;
    tarjan->components++;
}

static void find_components(struct digraph *graph)
{
    size_t size = (size_t)graph->node_count + 1;
    struct tarjan tarjan = {.frames = memory_alloc_zero(size, sizeof(struct frame)),
                            .rank = memory_alloc_zero(size, sizeof(u32)),
                            .open = memory_alloc_zero(size, sizeof(u32))};
    graph->component = memory_alloc(size * sizeof(u32));
    memset(graph->component, 0xff, size * sizeof(u32));
    for (u32 root = graph->node_count; root-- > 0;) {
        if (tarjan.rank[root] == 0)
            enter(&tarjan, graph, root);
        while (tarjan.depth > 0)
            advance(&tarjan, graph);
    }
    memory_free(tarjan.open);
    memory_free(tarjan.rank);
    memory_free(tarjan.frames);
}

bool digraph_needs_repeat(struct digraph *graph)
{
    if (graph->arcs != NULL) {
        find_components(graph);
        return false;
    }
    for (u32 node = 0; node < graph->node_count; node++)
        graph->first[node + 1] += graph->first[node];
    graph->arcs = memory_alloc_zero(graph->first[graph->node_count] + 1, sizeof(struct arc));
    return true;
}

struct candidate {
    u32 node;
    u32 parent;
    u32 label;
};

/* Visits the nodes at one distance, and collects those at the next. Returns whether `to` is one. */
static bool visit_level(struct digraph *graph, u32 to, struct buffer *level, struct buffer *next)
{
    for (size_t at = 0; at < level->size; at += sizeof(struct candidate)) {
        struct candidate one;
        memcpy(&one, level->data + at, sizeof(one));
        if (graph->visits[one.node].search == graph->searches)
            continue;
        graph->visits[one.node] = (struct digraph_visit){graph->searches, one.parent, one.label};
        if (one.node == to)
            return true;
        for (u32 i = graph->first[one.node]; i < graph->first[one.node + 1]; i++) {
            const struct arc *arc = &graph->arcs[i];
            struct candidate reached = {arc->to, one.node, arc->label};
            graph->work++;
            if (graph->component[arc->to] == graph->component[to])
                buffer_append(arc->costs ? next : level, &reached, sizeof(reached));
        }
    }
    return false;
}

bool digraph_path(struct digraph *graph, u32 from, u32 to, u32 length_max, struct buffer *labels)
{
    struct buffer levels[2] = {{0}};
    struct candidate start = {.node = from};
    bool found = false;
    if (graph->visits == NULL)
        graph->visits = memory_alloc_zero(graph->node_count, sizeof(*graph->visits));
    graph->searches++;
    buffer_append(&levels[0], &start, sizeof(start));
    for (u32 length = 0; !found && length <= length_max && levels[length % 2].size > 0; length++) {
        found = visit_level(graph, to, &levels[length % 2], &levels[1 - length % 2]);
        buffer_clear(&levels[length % 2]);
    }
    for (u32 node = to; found && node != from; node = graph->visits[node].parent)
        buffer_append(labels, &graph->visits[node].label, sizeof(u32));
    buffer_deinit(&levels[0]);
    buffer_deinit(&levels[1]);
    return found;
}
