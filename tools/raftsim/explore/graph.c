/* graph.c - see graph.h. */
#include "tools/raftsim/explore/graph.h"

#include "tools/raftsim/explore/child.h"
#include "tools/raftsim/explore/moves.h"
#include "tools/raftsim/explore/novelty.h"
#include "tools/raftsim/explore/starts.h"

enum {
    NODES_MAX = 1 << 24,
    SLOTS = NODES_MAX * 2,
    DEPTHS = PATH_MOVES_MAX + 1,
    SPREAD_MAX = 3,
    RANKS = 2 * NOVELTY_NONE + SPREAD_MAX + 2,
    SHALLOWEST_ONE_IN = 8 /* its share of the work */
};

/* A state is expanded in two parts: with the moves of its path's topics, and with the others. It
 * waits in one queue for each, and in one by depth. */
enum line { RELATED, UNRELATED, BY_DEPTH, LINES };

struct node {
    u64 hash;
    u64 topics; /* of its path: see topic_of */
    u32 parent; /* never a state at a cut */
    u32 next[LINES];
    struct move move;
    u8 start;
    u8 depth;
    u8 novelty;
    u8 waiting; /* bit for each part that has not been taken */
    u8 open;    /* the same for parts that are not done */
};

/* Holds node * LINES + line. Node 0 is unused, and ends a queue. */
struct queue {
    u32 first;
    u32 last;
};

struct frontier {
    struct queue by_rank[RANKS * DEPTHS];
    struct queue by_depth[DEPTHS];
    u64 open[DEPTHS]; /* states, by depth */
    u64 work[2];      /* given to the queues by rank, and by depth */
    u64 charge;       /* the start with the least is next */
    struct graph_coverage coverage;
};

struct graph {
    u32 depth_max;
    u32 count;
    struct frontier frontiers[STARTS];
    struct novelty_table novelty;
    struct node nodes[NODES_MAX];
    _Atomic u32 slots[SLOTS];
};

struct graph *graph_create(u32 depth_max)
{
    ASSERT(depth_max <= PATH_MOVES_MAX);
    struct graph *graph = child_share(sizeof(*graph));
    graph->depth_max = depth_max;
    graph->count = 1;
    return graph;
}

void graph_destroy(struct graph *graph)
{
    child_unshare(graph, sizeof(*graph));
}

/* ---- states ---- */

static u32 slot_of(const struct graph *graph, u64 hash)
{
    u32 slot = (u32)((hash >> 1) % SLOTS);
    while (graph->slots[slot] != 0 && graph->nodes[graph->slots[slot]].hash != hash)
        slot = (slot + 1) % SLOTS;
    return slot;
}

bool graph_knows(const struct graph *graph, const struct view *view, u32 depth)
{
    const struct node *node = &graph->nodes[graph->slots[slot_of(graph, view->hash)]];
    return node->hash == view->hash && node->depth <= depth;
}

static u32 *link_of(struct graph *graph, u32 item)
{
    return &graph->nodes[item / LINES].next[item % LINES];
}

static void put(struct graph *graph, struct queue *queue, u32 state, enum line line)
{
    u32 item = state * LINES + line;
    *(queue->first == 0 ? &queue->first : link_of(graph, queue->last)) = item;
    queue->last = item;
}

/* The bits that a move adds to the topics of a path. A topic is a theme, for directories a theme at
 * one server, or a crash at a cut. */
static u64 topic_of(struct move move)
{
    enum theme theme = move_theme(move.kind);
    u64 servers = theme == THEME_LOSS || theme == THEME_MOUNTS ? move.servers : 1;
    return (theme != THEME_NONE ? servers << theme * 8 : 0) | (move.victims != 0);
}

/* How many topics a path has beyond the first. */
static u32 spread_of(u64 topics)
{
    return (u32)u64_min(SPREAD_MAX, (u64)__builtin_popcountll(topics & (topics - 1)));
}

bool task_includes(const struct task *task, struct move move)
{
    bool related = task->topics == 0 || (topic_of(move) & ~task->topics) == 0;
    return (task->parts >> (related ? RELATED : UNRELATED) & 1) != 0;
}

/* Paths compete for novelty only with paths of the same topic, or of equally many topics. */
static u32 group_of(u64 topics)
{
    if (spread_of(topics) > 0)
        return 16 + spread_of(topics);
    return topics == 0 ? 0 : 1 + (u32)__builtin_ctzll(topics) / 8;
}

static void enqueue(struct graph *graph, u32 state)
{
    struct node *node = &graph->nodes[state];
    struct frontier *frontier = &graph->frontiers[node->start];
    u32 depth = node->depth;
    u32 rank = 2U * node->novelty + spread_of(node->topics);
    if (depth >= graph->depth_max)
        return;
    node->waiting = 1U << RELATED;
    put(graph, &frontier->by_rank[rank * DEPTHS + depth], state, RELATED);
    if (node->topics != 0 && !move_is_unfinished(node->move)) {
        node->waiting |= 1U << UNRELATED;
        put(graph, &frontier->by_rank[(rank + 1) * DEPTHS + depth], state, UNRELATED);
    }
    put(graph, &frontier->by_depth[depth], state, BY_DEPTH);
    node->open = node->waiting;
    frontier->open[depth]++;
}

static void close_parts(struct graph *graph, struct node *node, u32 parts)
{
    bool was_open = node->open != 0;
    node->open &= (u8)~parts;
    node->waiting &= (u8)~parts;
    if (was_open && node->open == 0)
        graph->frontiers[node->start].open[node->depth]--;
}

/* A shorter path to a known state takes its place, so that depths are true. */
static void replace(struct graph *graph, struct node *deeper, struct node *node)
{
    bool untouched = (deeper->waiting >> RELATED & 1) != 0 || deeper->depth >= graph->depth_max;
    node->novelty = untouched ? deeper->novelty : NOVELTY_NONE;
    close_parts(graph, deeper, deeper->open);
}

bool graph_add(struct graph *graph, u32 parent, struct move move, const struct view *view)
{
    struct graph_coverage *coverage = &graph->frontiers[view->start].coverage;
    struct node node = {.hash = view->hash, .move = move, .start = view->start};
    if (parent != GRAPH_NONE) {
        node.parent = move.victims != 0 ? graph->nodes[parent].parent : parent;
        node.depth = graph->nodes[parent].depth + 1;
        node.topics = graph->nodes[node.parent].topics | topic_of(move);
    }
    if (graph_knows(graph, view, node.depth))
        return false;
    u32 slot = slot_of(graph, view->hash);
    bool is_new = graph->slots[slot] == 0;
    node.novelty =
        (u8)(is_new ? novelty_of(&graph->novelty, view, group_of(node.topics)) : NOVELTY_NONE);
    /* The last quarter is kept for novel states. */
    if (graph->count >= (node.novelty == NOVELTY_NONE ? NODES_MAX / 4 * 3 : NODES_MAX)) {
        graph->frontiers[view->start].open[node.depth]++; /* it is never expanded */
        coverage->full = true;
        return false;
    }
    if (is_new) {
        *(move_is_unfinished(move) ? &coverage->cuts : &coverage->states) += 1;
        coverage->deepest = (u32)u64_max(coverage->deepest, node.depth);
    } else {
        replace(graph, &graph->nodes[graph->slots[slot]], &node);
    }
    graph->nodes[graph->count] = node;
    graph->slots[slot] = graph->count;
    enqueue(graph, graph->count++);
    return is_new;
}

/* ---- tasks ---- */

/* Returns the position of the queue that had a task, or `count`. */
static u32 take_first(struct graph *graph, struct queue *queues, u32 count, struct task *task)
{
    for (u32 at = 0; at < count; at++) {
        while (queues[at].first != 0) {
            u32 item = queues[at].first;
            struct node *node = &graph->nodes[item / LINES];
            queues[at].first = *link_of(graph, item);
            task->state = item / LINES;
            task->parts =
                item % LINES == BY_DEPTH ? node->waiting : node->waiting & 1U << item % LINES;
            node->waiting &= (u8)~task->parts;
            if (task->parts != 0)
                return at;
        }
    }
    return count;
}

static void describe(const struct graph *graph, struct task *task)
{
    const struct node *node = &graph->nodes[task->state];
    task->topics = node->topics;
    task->path = (struct path){.start = node->start};
    for (const struct node *on = node; on->depth > 0; on = &graph->nodes[on->parent])
        task->path.count++;
    for (u32 at = task->path.count; at-- > 0; node = &graph->nodes[node->parent])
        task->path.moves[at] = node->move;
}

/* Work on high ranks is charged more, so that other starts can catch up. */
static bool take_from(struct graph *graph, struct frontier *frontier, struct task *task)
{
    bool by_depth = frontier->work[1] * (SHALLOWEST_ONE_IN - 1) < frontier->work[0];
    u32 count = by_depth ? DEPTHS : RANKS * DEPTHS;
    u32 at = take_first(graph, by_depth ? frontier->by_depth : frontier->by_rank, count, task);
    if (at == count)
        return false;
    describe(graph, task);
    u64 work = path_is_unfinished(&task->path) ? 1 : 5; /* a cut has few moves */
    frontier->work[by_depth] += work;
    frontier->charge += by_depth ? work : work * (1 + at / DEPTHS);
    return true;
}

bool graph_take(struct graph *graph, struct task *task)
{
    for (u32 empty = 0; empty != (1U << STARTS) - 1;) {
        u32 next = STARTS;
        for (u32 start = 0; start < STARTS; start++) {
            if ((empty >> start & 1) == 0 &&
                (next == STARTS || graph->frontiers[start].charge < graph->frontiers[next].charge))
                next = start;
        }
        if (take_from(graph, &graph->frontiers[next], task))
            return true;
        empty |= 1U << next;
    }
    return false;
}

void graph_done(struct graph *graph, const struct task *task)
{
    close_parts(graph, &graph->nodes[task->state], task->parts);
}

struct graph_coverage graph_coverage(const struct graph *graph, u32 start)
{
    const struct frontier *frontier = &graph->frontiers[start];
    struct graph_coverage coverage = frontier->coverage;
    coverage.complete_depth = coverage.states > 0 ? graph->depth_max : 0;
    for (u32 depth = graph->depth_max; depth-- > 0;) {
        coverage.waiting += frontier->open[depth];
        if (frontier->open[depth] != 0)
            coverage.complete_depth = depth;
    }
    return coverage;
}
