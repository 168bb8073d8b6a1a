/* kv_probes.c - see kv_probes.h. */
#include "server/kv/types/kv_probes.h"

/* About what a search costs, so a walk never takes much longer than the lookups pay for. */
enum { VISITS_PER_LOOKUP_MAX = 6 };

void kv_probes_open(struct kv_probes *probes, const struct kv_tree *tree)
{
    kv_cursor_open(&probes->cursor, tree, 0, false);
    probes->uncounted = (struct kv_forest){.progress = tree->forest->progress};
    probes->walked = probes->matched = 0;
}

static void advance(union kv_probe_walk *walk)
{
    bool has_more = kv_cursor_next(&walk->cursor, &walk->entry);
    walk->hash = has_more ? kv_tree_hash(&walk->entry.key) : UINT64_MAX;
}

/* Returns false if the tree is to be searched. */
static bool open_walk(struct kv_probes *probes, u32 number, const struct kv_tree *tree)
{
    union kv_probe_walk *walk = &probes->walks[number];
    const struct kv_packed *own = kv_packed_of(&probes->cursor.tree);
    const struct kv_packed *other = kv_packed_of(tree);
    if (kv_tree_count(tree) + kv_tree_bytes(tree) / KV_DESCENT_WORK >
        VISITS_PER_LOOKUP_MAX * kv_tree_count(&probes->cursor.tree))
        return false;
    if (kv_packed_has_numbers(own) && kv_packed_has_numbers(other)) {
        probes->matched |= 1U << number;
        kv_packed_match(own, other, walk->ranks);
        return true;
    }
    probes->walked |= 1U << number;
    kv_cursor_open(&walk->cursor, &(struct kv_tree){tree->root, tree->order, &probes->uncounted}, 0,
                   false);
    advance(walk);
    return true;
}

static bool walk_to(union kv_probe_walk *walk, const struct kv_argument *key)
{
    for (u64 hash = kv_tree_hash(key); walk->hash <= hash; advance(walk)) {
        int sign = walk->hash < hash ? -1 : kv_compare_keys(&walk->entry.key, key);
        if (sign >= 0)
            return sign == 0;
    }
    return false;
}

bool kv_probes_can_walk(struct kv_probes *probes, u32 number, const struct kv_tree *tree)
{
    return number < KV_PROBE_WALKS_MAX &&
           (((probes->walked | probes->matched) >> number & 1) != 0 ||
            open_walk(probes, number, tree));
}

bool kv_probes_peek(struct kv_probes *probes, u32 number, const struct kv_tree *tree, u64 *rank,
                    struct kv_entry *entry)
{
    const struct kv_argument *key = &probes->entry.key;
    if (!kv_probes_can_walk(probes, number, tree))
        return kv_tree_find(&(struct kv_tree){tree->root, tree->order, &probes->uncounted}, key,
                            rank, entry);
    union kv_probe_walk *walk = &probes->walks[number];
    if ((probes->matched >> number & 1) != 0) {
        ASSERT(entry == NULL);
        if (rank != NULL)
            *rank = walk->ranks[probes->rank];
        return walk->ranks[probes->rank] != KV_PACKED_NO_RANK;
    }
    bool found = walk_to(walk, key);
    if (rank != NULL)
        *rank = walk->cursor.rank - 1;
    if (found && entry != NULL)
        *entry = walk->entry;
    return found;
}
