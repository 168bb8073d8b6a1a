/* kv_tree_runs.c - reads a tree of equal-sized entries a leaf at a time. See kv_tree.h. */
#include "server/kv/types/kv_node.h"
#include "server/kv/types/kv_tree.h"

static void visit_runs(const struct kv_node *node, u64 first, u64 count, kv_run_visitor visit,
                       void *context)
{
    if (node->height == 0) {
        const struct parsed head = parse(node, 0);
        ASSERT(head.block == NULL && node->size == node->count * head.size);
        visit(context, head.entry.key.data + (first * head.size), count, head.size);
        return;
    }
    const struct slot *slots = read_slots(node);
    u32 i = 0;
    for (; first >= slots[i].count; i++)
        first -= slots[i].count;
    for (; count > 0; i++, first = 0) {
        u64 part = u64_min(count, slots[i].count - first);
        if (part < count)
            __builtin_prefetch(slots[i + 1].child);
        visit_runs(slots[i].child, first, part, visit, context);
        count -= part;
    }
}

void kv_tree_visit_runs(const struct kv_tree *tree, u64 first, u64 count, kv_run_visitor visit,
                        void *context)
{
    ASSERT(first + count <= kv_tree_count(tree));
    if (count > 0)
        visit_runs(tree->root, first, count, visit, context);
}
