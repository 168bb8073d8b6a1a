/* expand.c - see expand.h. Each path is replayed once, and each move starts from a checkpoint. */
#include "tools/raftsim/explore/expand.h"

#include "tools/raftsim/world/checkpoint.h"

struct expansion {
    struct batch *batch;
    const struct task *task;
    u32 depth; /* of its successors */
    struct walk walk;
    struct script script;
    struct checkpoint checkpoint;
    struct successor *successor; /* of the move that is being played */
};

static struct successor *add_successor(struct expansion *expansion, struct move move)
{
    struct batch *batch = expansion->batch;
    ASSERT(batch->counts.successors < ARRAY_LENGTH(batch->successors));
    struct successor *successor = &batch->successors[batch->counts.successors++];
    *successor = (struct successor){.task = batch->counts.tasks, .move = move};
    return successor;
}

/* ---- one move ---- */

static void note_cut(void *context, u32 number)
{
    struct expansion *expansion = context;
    struct move move = expansion->successor->move;
    struct view view;
    move.cut = (u8)number;
    view_take(&view, &expansion->walk.situation, expansion->task->path.start);
    if (number <= CUTS_MAX && !graph_knows(expansion->batch->graph, &view, expansion->depth))
        add_successor(expansion, move)->view = view;
}

/* The view does not show what a crash has left on a disk, so a cut is checked even if it leads to a
 * known state. */
static void check(struct expansion *expansion)
{
    struct walk *walk = &expansion->walk;
    struct successor *successor = expansion->successor;
    const struct cluster *cluster = walk->situation.cluster;
    if (cluster_failure(cluster) == NULL) {
        view_take(&successor->view, &walk->situation, expansion->task->path.start);
        if (successor->move.cut != 0 ||
            !graph_knows(expansion->batch->graph, &successor->view, expansion->depth))
            walk_close(walk);
    }
    const struct cluster_failure *failure = cluster_failure(cluster);
    (void)snprintf(successor->property, PROPERTY_SIZE, "%s",
                   failure != NULL ? failure->property : "");
}

static void play_and_check(void *context)
{
    struct expansion *expansion = context;
    struct move move = expansion->successor->move;
    if (move.cut != 0) {
        walk_crash(&expansion->walk, move.victims);
    } else {
        expansion->walk.at_change = note_cut;
        expansion->walk.context = expansion;
        ASSERT(walk_move(&expansion->walk, move));
    }
    check(expansion);
}

static void begin_successor(struct expansion *expansion, struct move move)
{
    expansion->successor = add_successor(expansion, move);
    (void)snprintf(expansion->successor->property, PROPERTY_SIZE, PROPERTY_ABORTED);
}

static void try_move(struct expansion *expansion, struct move move)
{
    size_t size = expansion->script.size;
    begin_successor(expansion, move);
    checkpoint_try(&expansion->checkpoint, play_and_check, expansion);
    expansion->script.size = size;
    expansion->script.text[size] = '\0';
}

/* ---- one task ---- */

/* The server that has changed, the leader, or all at once. */
static void expand_cut(struct expansion *expansion)
{
    const struct situation *situation = &expansion->walk.situation;
    const struct path *path = &expansion->task->path;
    struct move move = path->moves[path->count - 1];
    cluster_set changed = cluster_set_of(situation->change.server) & situation->running;
    cluster_set leader = cluster_set_of(situation->leader) & situation->running & ~changed;
    cluster_set all = cluster_set_count(situation->running) > 1 ? situation->running : 0;
    const cluster_set victims[] = {changed, leader, all};
    for (size_t i = 0; i < ARRAY_LENGTH(victims); i++) {
        move.victims = (u8)victims[i];
        if (move.victims == 0)
            continue;
        expansion->batch->counts.cut++;
        try_move(expansion, move);
    }
}

/* Of moves that differ only by servers that the view does not tell apart, one is played. */
static void expand_kind(struct expansion *expansion, const struct view *view, enum move_kind kind)
{
    const struct situation *situation = &expansion->walk.situation;
    struct batch_counts *counts = &expansion->batch->counts;
    u64 seen[1 << EXPLORE_SERVERS_MAX] = {0};
    u32 count = 0;
    for (u32 set = 0; set < 2U << cluster_server_count(situation->cluster); set += 2) {
        struct move move = {.kind = (u8)kind, .servers = (u8)set};
        if (!task_includes(expansion->task, move) || !move_applies(situation, move))
            continue;
        enum exception exception = exception_of(situation, move);
        u64 signature = exception;
        FOR_SERVERS(id, set)
        {
            signature += view_row_hash(view, id) + !cluster_set_has(view->servers, id);
        }
        bool is_new = true;
        for (u32 i = 0; i < count; i++)
            is_new &= seen[i] != signature;
        if (!is_new)
            continue;
        seen[count++] = signature;
        if (exception != EXCEPTION_NONE) {
            counts->excluded[exception]++;
            continue;
        }
        counts->played[kind]++;
        try_move(expansion, move);
    }
}

static void run_task(void *context)
{
    struct expansion *expansion = context;
    const struct task *task = expansion->task;
    struct walk *walk = &expansion->walk;
    bool is_start = task->state == GRAPH_NONE;
    bool at_cut = path_is_unfinished(&task->path);
    expansion->depth = path_depth(&task->path) + (is_start ? 0 : 1);
    if (is_start)
        begin_successor(expansion, (struct move){0});
    ASSERT(walk_path(walk, &expansion->batch->options, &task->path, &expansion->script));
    if (is_start) {
        check(expansion);
        return;
    }
    ASSERT(cluster_failure(walk->situation.cluster) == NULL); /* it has passed before */
    checkpoint_take(&expansion->checkpoint, walk, sizeof(*walk));
    if (at_cut) {
        expand_cut(expansion);
        return;
    }
    struct view view;
    view_take(&view, &walk->situation, task->path.start);
    for (u32 kind = 0; kind < MOVE_KIND_END; kind++)
        expand_kind(expansion, &view, kind);
}

void expand(void *context)
{
    struct batch *batch = context;
    struct expansion expansion = {.batch = batch};
    struct checkpoint empty = {0};
    checkpoint_prepare();
    checkpoint_take(&empty, &expansion.walk, sizeof(expansion.walk));
    for (; batch->counts.tasks < batch->task_count; batch->counts.tasks++) {
        expansion.task = &batch->tasks[batch->counts.tasks];
        checkpoint_try(&empty, run_task, &expansion);
    }
    checkpoint_deinit(&expansion.checkpoint);
    checkpoint_deinit(&empty);
}
