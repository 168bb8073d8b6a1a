/* kv_tree.c - see kv_tree.h, and kv_node.h for the layout.
 *
 * The digest of a sequence is the sum of hash(entry) * base^rank, modulo 2^64. It can be combined
 * from the digests of its parts, so every node stores its own, and removing a subtree needs no
 * visit. The base is 1 where the keys determine the order.
 *
 * Nodes split when full, and merge with a neighbour when both are small. They never borrow. */
#include "server/kv/types/kv_tree.h"

#include <endian.h>

#include "common/memory.h"
#include "server/kv/types/kv_node.h"
#include "server/kv/types/kv_packed.h"

/* The insertion, replacement or removal of one entry. */
struct edit {
    const struct kv_path *path;
    bool removes;               /* the entry at the path */
    const struct packed *added; /* NULL: none */
    bool reserves;              /* a new leaf at one end gets its final size at once */
};

/* ---- summaries ---- */

static u64 power(enum kv_order order, u64 base, u64 exponent)
{
    u64 result = 1;
    for (; order == KV_BY_POSITION && exponent > 0; exponent >>= 1, base *= base)
        result *= (exponent & 1) != 0 ? base : 1;
    return result;
}

/* The count, bytes and digest of the entries between two offsets. */
static struct slot sum_entries(enum kv_order order, const struct kv_node *leaf, u32 from, u32 to)
{
    struct slot sum = {.power = 1};
    while (from < to) {
        const struct parsed parsed = parse(leaf, from);
        const struct kv_argument *key = &parsed.entry.key;
        u64 bytes = (u64)key->size + parsed.entry.value.size;
        sum.digest += sum.power * (parsed.block != NULL ? load_u64(parsed.block->data)
                                                        : hash_bytes(key->data, key->size, bytes));
        sum.power *= order == KV_BY_POSITION ? BASE : 1;
        sum.bytes += bytes;
        sum.count++;
        from += parsed.size;
    }
    return sum;
}

static struct slot *slots_of(struct kv_node *node)
{
    return (struct slot *)(void *)node->data;
}

static u32 width_of(const struct kv_node *node)
{
    return node->size / (u32)sizeof(struct slot);
}

static void summarise(enum kv_order order, struct kv_node *node)
{
    struct slot sum = {.power = 1};
    if (node->height == 0)
        sum = sum_entries(order, node, 0, node->size);
    for (u32 i = 0; node->height > 0 && i < width_of(node); i++) {
        const struct slot *slot = &read_slots(node)[i];
        sum.count += slot->count;
        sum.bytes += slot->bytes;
        sum.digest += sum.power * slot->digest;
        sum.power *= slot->power;
    }
    node->count = sum.count;
    node->bytes = sum.bytes;
    node->digest = sum.digest;
}

static u64 first_prefix(enum kv_order order, const struct kv_node *node)
{
    if (order == KV_BY_POSITION)
        return 0;
    if (node->height > 0)
        return read_slots(node)[0].prefix;
    const struct parsed first = parse(node, 0);
    return stored_prefix(order, &first);
}

static struct slot slot_for(enum kv_order order, struct kv_node *child)
{
    return (struct slot){child,         first_prefix(order, child),      child->count, child->bytes,
                         child->digest, power(order, BASE, child->count)};
}

/* After an edit below child `i`, which did not split. Cheaper than summarise. */
static void update_slot(enum kv_order order, struct kv_node *node, u32 i, const struct edit *edit)
{
    struct slot *slots = slots_of(node);
    const struct kv_node *child = slots[i].child;
    u64 before = 0; /* the digest's part that does not move */
    u64 weight = 1;
    u64 shift = 1;
    if (order == KV_BY_POSITION) {
        shift = (edit->added != NULL ? BASE : 1) * (edit->removes ? BASE_INVERSE : 1);
        for (u32 j = 0; j < i; weight *= slots[j++].power)
            before += weight * slots[j].digest;
    }
    u64 after = node->digest - before - weight * slots[i].digest;
    node->digest = before + weight * child->digest + shift * after;
    node->count += child->count - slots[i].count;
    node->bytes += child->bytes - slots[i].bytes;
    u64 prefix = edit->path->offset == 0 ? first_prefix(order, child) : slots[i].prefix;
    slots[i] = (struct slot){slots[i].child, prefix,        child->count,
                             child->bytes,   child->digest, shift * slots[i].power};
}

/* ---- memory ---- */

/* Rounded up, so that most changes need no reallocation. */
static u8 grains_for(u32 size)
{
    size_t wanted = sizeof(struct kv_node) + size + ALLOCATOR_OVERHEAD;
    size_t step = wanted <= 512 ? GRAIN : 128;
    return (u8)((wanted + step - 1) / step * step / GRAIN);
}
static_assert(LEAF_BYTES_MAX + PACKED_MAX + 256 <= UINT8_MAX * GRAIN, "a node's grains fit");

/* `node` may be NULL. */
static struct kv_node *resize(struct kv_node *node, u8 grains)
{
    node = memory_resize(node, (size_t)grains * GRAIN - ALLOCATOR_OVERHEAD);
    node->grains = grains;
    return node;
}

/* The caller computes its summary. */
static struct kv_node *create(u32 height, const void *data, u32 size)
{
    struct kv_node *node = resize(NULL, grains_for(size));
    *node = (struct kv_node){
        .references = 1, .size = (u16)size, .grains = node->grains, .height = (u8)height};
    if (size > 0)
        memcpy(node->data, data, size);
    return node;
}

/* Replaces the bytes between two offsets. The node may move. */
static struct kv_node *splice(struct kv_node *node, u32 from, u32 to, const void *data, u32 size)
{
    u32 old_size = node->size;
    u32 new_size = old_size - (to - from) + size;
    u8 grains = grains_for(new_size);
    if (grains > node->grains)
        node = resize(node, grains);
    if (new_size != old_size)
        memmove(node->data + from + size, node->data + to, old_size - to);
    if (size > 0)
        memcpy(node->data + from, data, size);
    if (new_size < old_size && node->grains > grains + u64_min(grains / 4, SLACK_MAX / GRAIN))
        node = resize(node, grains);
    node->size = (u16)new_size;
    return node;
}

static struct kv_node *splice_slots(struct kv_node *node, u32 at, u32 removed,
                                    const struct slot *added)
{
    const u32 size = sizeof(struct slot);
    return splice(node, at * size, (at + removed) * size, added, added != NULL ? size : 0);
}

/* Holds or releases the blocks between two offsets. Returns the bytes that a release frees. */
static i64 count_blocks(const struct kv_node *leaf, u32 from, u32 to, bool holds)
{
    i64 freed = 0;
    while (leaf->may_have_blocks && from < to) {
        const struct parsed parsed = parse(leaf, from);
        from += parsed.size;
        freed += kv_unshared_bytes(parsed.block);
        if (holds && parsed.block != NULL)
            (void)block_hold(parsed.block);
        else
            block_release(parsed.block);
    }
    return freed;
}

static void hold(struct kv_node *node)
{
    ASSERT(node->references < INT32_MAX);
    node->references++;
}

/* Exchanges a reference for a node that may be changed: a copy, if the node is shared. */
static struct kv_node *own(struct kv_forest *forest, struct kv_node *node)
{
    if (node->references == 1)
        return node;
    node->references--;
    struct kv_node *copy = resize(NULL, grains_for(node->size));
    memcpy(copy, node, sizeof(*node) + node->size);
    copy->grains = grains_for(node->size);
    copy->references = 1;
    forest->debt_bytes += copy->grains * GRAIN;
    count_blocks(copy, 0, copy->size, true);
    for (u32 i = 0; copy->height > 0 && i < width_of(copy); i++)
        hold(slots_of(copy)[i].child);
    return copy;
}

static void release(struct kv_forest *forest, struct kv_node *node)
{
    node->references--;
    if (node->references != 0)
        return;
    node->next = forest->garbage;
    forest->garbage = node;
}

u32 kv_forest_free(struct kv_forest *forest, u32 nodes_max)
{
    u32 freed = 0;
    for (; freed < nodes_max && forest->garbage != NULL; freed++) {
        struct kv_node *node = forest->garbage;
        forest->garbage = node->next;
        freed += node->height == 0 ? (u32)(node->bytes / BYTES_PER_FREED) : 0;
        forest->debt_bytes -= node->grains * GRAIN + count_blocks(node, 0, node->size, false);
        for (u32 i = 0; node->height > 0 && i < width_of(node); i++)
            release(forest, slots_of(node)[i].child);
        memory_free(node);
    }
    return freed;
}

void kv_forest_adopt(struct kv_forest *forest, struct kv_forest *other)
{
    struct kv_node **end = &forest->garbage;
    while (*end != NULL)
        end = &(*end)->next;
    *end = other->garbage;
    other->garbage = NULL;
}

void kv_tree_hold(const struct kv_tree *tree)
{
    struct kv_packed *packed = kv_packed_of(tree);
    if (packed != NULL) {
        ASSERT(packed->references < UINT32_MAX);
        packed->references++;
    } else if (tree->root != NULL) {
        hold(tree->root);
    }
}

void kv_tree_release(struct kv_tree *tree)
{
    struct kv_packed *packed = kv_packed_of(tree);
    if (packed != NULL)
        kv_packed_release(packed, tree->forest);
    else if (tree->root != NULL)
        release(tree->forest, tree->root);
    tree->root = NULL;
}

/* ---- reading ---- */

u64 kv_tree_hash(const struct kv_argument *key)
{
    return hash_key(key);
}

u64 kv_tree_count(const struct kv_tree *tree)
{
    const struct kv_packed *packed = kv_packed_of(tree);
    if (packed != NULL)
        return packed->count;
    return tree->root != NULL ? tree->root->count : 0;
}

u64 kv_tree_bytes(const struct kv_tree *tree)
{
    const struct kv_packed *packed = kv_packed_of(tree);
    if (packed != NULL)
        return kv_packed_bytes(packed);
    return tree->root != NULL ? tree->root->bytes : 0;
}

u64 kv_tree_digest(const struct kv_tree *tree)
{
    const struct kv_packed *packed = kv_packed_of(tree);
    if (packed != NULL)
        return tree->order == KV_BY_HASH ? packed->digest : 0;
    return tree->root != NULL ? tree->root->digest : 0;
}

/* The child that holds a rank, or the last one. The rank becomes relative to that child. */
static u32 child_at(const struct kv_node *node, u64 *rank)
{
    const struct slot *slots = read_slots(node);
    u32 i = 0;
    for (; i + 1 < width_of(node) && *rank >= slots[i].count; i++)
        *rank -= slots[i].count;
    return i;
}

static const struct kv_node *leaf_at(const struct kv_node *node, u64 *rank)
{
    while (node->height > 0)
        node = read_slots(node)[child_at(node, rank)].child;
    return node;
}

struct kv_digits *kv_tree_alloc_digits(const struct kv_tree *tree)
{
    const struct kv_packed *packed = kv_packed_of(tree);
    return kv_packed_has_numbers(packed) ? memory_alloc(packed->count * sizeof(struct kv_digits))
                                         : NULL;
}

struct kv_entry kv_tree_read(const struct kv_tree *tree, u64 rank, struct kv_digits *digits)
{
    const struct kv_packed *packed = kv_packed_of(tree);
    kv_forest_note_work(tree->forest, KV_DESCENT_WORK);
    if (packed != NULL)
        return kv_packed_at(packed, tree->order, rank, digits != NULL ? &digits[rank] : NULL);
    ASSERT(tree->root != NULL && rank < tree->root->count);
    const struct kv_node *leaf = leaf_at(tree->root, &rank);
    return parse(leaf, skip(leaf, 0, rank)).entry;
}

static u64 bytes_before(const struct kv_node *node, u64 rank)
{
    u64 bytes = 0;
    if (rank == 0 || rank == node->count)
        return rank == 0 ? 0 : node->bytes;
    while (node->height > 0) {
        u32 child = child_at(node, &rank);
        for (u32 i = 0; i < child; i++)
            bytes += read_slots(node)[i].bytes;
        node = read_slots(node)[child].child;
    }
    for (u32 offset = 0; rank > 0; rank--) {
        const struct parsed parsed = parse(node, offset);
        bytes += (u64)parsed.entry.key.size + parsed.entry.value.size;
        offset += parsed.size;
    }
    return bytes;
}

u64 kv_tree_range_bytes(const struct kv_tree *tree, u64 first, u64 count)
{
    if (count == 0)
        return 0;
    ASSERT(tree->root != NULL && first + count <= kv_tree_count(tree));
    const struct kv_packed *packed = kv_packed_of(tree);
    if (packed != NULL)
        return kv_packed_range_bytes(packed, tree->order, first, count);
    return bytes_before(tree->root, first + count) - bytes_before(tree->root, first);
}

static bool starts_after(const struct slot *slot, u64 prefix, const struct kv_argument *key)
{
    if (slot->prefix != prefix)
        return slot->prefix > prefix;
    u64 rank = 0;
    const struct parsed first = parse(leaf_at(slot->child, &rank), 0);
    return kv_compare_keys(&first.entry.key, key) > 0;
}

/* The only child that can hold the key. */
static u32 child_for(const struct kv_node *node, u64 prefix, const struct kv_argument *key)
{
    const struct slot *slots = read_slots(node);
    u32 last = 0; /* whose prefix is not greater; this loop has no unpredictable branch */
    for (u32 left = width_of(node); left > 1; left -= left / 2)
        last += slots[last + left / 2].prefix <= prefix ? left / 2 : 0;
    if (slots[last].prefix != prefix)
        return last;
    u32 low = 0;
    for (u32 high = last + 1; high - low > 1;) {
        u32 middle = (low + high) / 2;
        if (starts_after(&slots[middle], prefix, key))
            high = middle;
        else
            low = middle;
    }
    return low;
}

static void begin_path(struct kv_path *path)
{
    path->found = false;
    path->rank = path->offset = 0;
    path->in_first_leaf = path->in_last_leaf = true;
}

static const struct kv_node *descend(const struct kv_node *node, u32 i, struct kv_path *path)
{
    path->children[node->height - 1] = (u8)i;
    path->in_first_leaf &= i == 0;
    path->in_last_leaf &= i + 1 == width_of(node);
    return read_slots(node)[i].child;
}

/* Overlaps the cache misses of a search in child `i`, whose size is estimated. */
static inline __attribute__((always_inline)) void prefetch_child(const struct kv_node *node, u32 i)
{
    const struct slot *slot = &read_slots(node)[i];
    u64 size = node->height > 1 ? FANOUT * 3 / 4 * sizeof(*slot)
                                : u64_min(slot->bytes + 2 * slot->count, LEAF_BYTES_MAX);
    for (u64 at = 0; at < sizeof(*node) + size + CACHE_LINE; at += CACHE_LINE)
        __builtin_prefetch((const u8 *)slot->child + at);
}

/* Tells most keys of the same size apart. */
static inline u64 tail_of(const struct kv_argument *key)
{
    if (key->size >= sizeof(u64))
        return load_u64(key->data + key->size - sizeof(u64));
    return key->size > 0 ? key->data[key->size - 1] : 0;
}

/* The entries of a leaf, from rank `low` to before `high`, among which a key belongs. */
struct candidates {
    u32 low;
    u32 high;
    u16 offsets[KV_LEAF_ENTRIES_MAX + 1]; /* by rank; set from `low` through `high` */
};

/* As stored_prefix for KV_BY_KEY. A short key is loaded together with the bytes before it, which
 * the leaf's header keeps within the node. */
static inline u64 key_prefix_at(const struct kv_node *leaf, u32 offset)
{
    const u8 *at = (const u8 *)leaf + sizeof(*leaf) + offset;
    if ((at[0] | at[1]) >= 128 || at[0] == 0) {
        const struct parsed parsed = parse(leaf, offset);
        return stored_prefix(KV_BY_KEY, &parsed);
    }
    u64 bytes;
    u64 missing = sizeof(bytes) - u64_min(at[0], sizeof(bytes));
    memcpy(&bytes, at + 2 - missing, sizeof(bytes));
    return be64toh(bytes) << 8 * missing;
}

/* Reads one prefix in SCAN_STRIDE, and leaves the rest to the bisection. */
static void scan_by_prefix(const struct kv_node *leaf, u64 prefix, struct candidates *found)
{
    u32 rank = 0;
    u32 offset = 0;
    u32 low = 0;
    for (u32 end = leaf->size; offset < end;) {
        u64 other = key_prefix_at(leaf, offset);
        if (other > prefix)
            break;
        low = other < prefix ? rank + 1 : low;
        for (u32 i = 0; i < SCAN_STRIDE && offset < end; i++) {
            found->offsets[rank++] = (u16)offset;
            offset += size_at(leaf, offset);
        }
    }
    found->offsets[rank] = (u16)offset;
    found->low = low;
    found->high = rank;
}

/* Finds an existing small entry without hashing any key. The empty key may stand for any hash. */
static void scan_for_key(const struct kv_node *leaf, const struct kv_argument *key,
                         struct candidates *found)
{
    u64 tail = tail_of(key);
    u32 rank = 0;
    u32 offset = 0;
    u32 low = 0;
    for (bool equal = false; !equal && offset < leaf->size; rank++) {
        const struct parsed parsed = parse(leaf, offset);
        const struct kv_argument *other = &parsed.entry.key;
        equal = parsed.block == NULL && other->size == key->size && tail_of(other) == tail &&
                key->size > 0 && kv_compare_keys(other, key) == 0;
        low = equal ? rank : 0;
        found->offsets[rank] = (u16)offset;
        offset += parsed.size;
    }
    found->offsets[rank] = (u16)offset;
    found->low = low;
    found->high = rank;
}

static void search_leaf(enum kv_order order, const struct kv_node *leaf, u64 prefix,
                        const struct kv_argument *key, struct kv_path *path)
{
    struct candidates left;
    if (order == KV_BY_KEY)
        scan_by_prefix(leaf, prefix, &left);
    else
        scan_for_key(leaf, key, &left);
    while (left.low < left.high) {
        u32 middle = (left.low + left.high) / 2;
        const struct parsed parsed = parse(leaf, left.offsets[middle]);
        u64 other = order == KV_BY_KEY ? key_prefix_at(leaf, left.offsets[middle])
                                       : stored_prefix(order, &parsed);
        int sign = other == prefix  ? kv_compare_keys(&parsed.entry.key, key)
                   : other < prefix ? -1
                                    : 1;
        if (sign == 0) {
            path->found = true;
            path->entry = parsed.entry;
            left.low = middle;
            break;
        }
        if (sign < 0)
            left.low = middle + 1;
        else
            left.high = middle;
    }
    path->rank = left.low;
    path->offset = left.offsets[left.low];
}

static void search(const struct kv_tree *tree, u64 prefix, const struct kv_argument *key,
                   struct kv_path *path)
{
    const struct kv_node *node = tree->root;
    const struct kv_packed *packed = kv_packed_of(tree);
    begin_path(path);
    kv_forest_note_search(tree->forest, key->size);
    if (packed != NULL)
        kv_packed_search(packed, tree->order, prefix, key, path);
    if (packed != NULL || node == NULL)
        return;
    while (node->height > 0) {
        u32 i = child_for(node, prefix, key);
        prefetch_child(node, i);
        node = descend(node, i, path);
    }
    search_leaf(tree->order, node, prefix, key, path);
}

void kv_tree_locate(const struct kv_tree *tree, u64 rank, struct kv_path *path)
{
    const struct kv_node *node = tree->root;
    ASSERT(rank <= kv_tree_count(tree));
    begin_path(path);
    path->rank = (u32)rank;
    if (node == NULL || kv_packed_of(tree) != NULL)
        return;
    while (node->height > 0)
        node = descend(node, child_at(node, &rank), path);
    path->rank = (u32)rank;
    path->offset = rank == node->count ? node->size : skip(node, 0, rank);
}

u64 kv_tree_rank_at(const struct kv_tree *tree, const struct kv_path *path)
{
    const struct kv_node *node = kv_packed_of(tree) == NULL ? tree->root : NULL;
    u64 rank = path->rank;
    while (node != NULL && node->height > 0) {
        u32 child = path->children[node->height - 1];
        for (u32 i = 0; i < child; i++)
            rank += read_slots(node)[i].count;
        node = read_slots(node)[child].child;
    }
    return rank;
}

bool kv_tree_seek(const struct kv_tree *tree, const struct kv_argument *key, struct kv_path *path)
{
    ASSERT(tree->order != KV_BY_POSITION);
    search(tree, prefix_of(tree->order, key), key, path);
    return path->found;
}

bool kv_tree_find(const struct kv_tree *tree, const struct kv_argument *key, u64 *rank,
                  struct kv_entry *entry)
{
    struct kv_path path;
    ASSERT(entry == NULL || !kv_packed_has_numbers(kv_packed_of(tree)));
    if (kv_tree_seek(tree, key, &path) && entry != NULL)
        *entry = path.entry;
    if (rank != NULL)
        *rank = kv_tree_rank_at(tree, &path);
    return path.found;
}

u64 kv_tree_rank_of_hash(const struct kv_tree *tree, u64 hash)
{
    struct kv_path path;
    ASSERT(tree->order == KV_BY_HASH);
    search(tree, hash, &(struct kv_argument){(const u8 *)"", 0}, &path);
    return kv_tree_rank_at(tree, &path);
}

void kv_cursor_open(struct kv_cursor *cursor, const struct kv_tree *tree, u64 rank, bool backward)
{
    kv_forest_note_work(tree->forest, KV_DESCENT_WORK);
    cursor->tree = *tree;
    cursor->rank = rank;
    cursor->backward = backward;
    cursor->leaf = NULL;
    cursor->kept = NULL;
}

/* Not inlined, which keeps the common case in kv_cursor_next short. */
static __attribute__((noinline)) bool load_leaf(struct kv_cursor *cursor)
{
    u64 rank = cursor->rank;
    if (cursor->tree.root == NULL || rank >= cursor->tree.root->count)
        return false;
    cursor->leaf = leaf_at(cursor->tree.root, &rank);
    cursor->leaf_rank = cursor->rank - rank;
    list_offsets(cursor->leaf, cursor->offsets);
    return true;
}

bool kv_cursor_next(struct kv_cursor *cursor, struct kv_entry *entry)
{
    const struct kv_packed *packed = cursor->leaf == NULL ? kv_packed_of(&cursor->tree) : NULL;
    u64 rank = cursor->rank;
    if (packed != NULL) {
        if (rank >= packed->count)
            return false;
        *entry = kv_packed_at(packed, cursor->tree.order, rank,
                              cursor->kept != NULL ? &cursor->kept[rank] : &cursor->digits);
    } else {
        bool in_leaf = cursor->leaf != NULL && rank - cursor->leaf_rank < cursor->leaf->count;
        if (!in_leaf && !load_leaf(cursor))
            return false;
        *entry = parse(cursor->leaf, cursor->offsets[rank - cursor->leaf_rank]).entry;
    }
    cursor->rank += cursor->backward ? UINT64_MAX : 1;
    kv_forest_note_work(cursor->tree.forest, KV_VISIT_WORK);
    return true;
}

/* ---- writing ---- */

/* Replaces `removed` entries at a rank, whose offset is `from`, with `added`, which may be NULL. */
static struct kv_node *edit_leaf(enum kv_order order, struct kv_node *leaf, u64 rank, u32 from,
                                 u64 removed, const struct packed *added)
{
    u32 to = skip(leaf, from, removed);
    const struct slot gone = sum_entries(order, leaf, from, to);
    u64 weight = power(order, BASE, rank);
    u64 rest = leaf->digest - weight * gone.digest;
    u64 after = 0; /* the digest's part that moves; only the shorter side is hashed */
    if (order == KV_BY_POSITION && from < leaf->size - to)
        after = rest - sum_entries(order, leaf, 0, from).digest;
    else if (order == KV_BY_POSITION)
        after = weight * gone.power * sum_entries(order, leaf, to, leaf->size).digest;
    leaf->digest = rest - after + after * power(order, BASE_INVERSE, removed) * (added ? BASE : 1);
    leaf->count -= removed;
    leaf->bytes -= gone.bytes;
    count_blocks(leaf, from, to, false);
    if (added == NULL)
        return splice(leaf, from, to, NULL, 0);
    leaf->digest += weight * added->hash;
    leaf->count++;
    leaf->bytes += added->bytes;
    leaf->may_have_blocks |= added->bytes > INLINE_MAX;
    return splice(leaf, from, to, added->data, added->size);
}

static u64 entries_max(enum kv_order order)
{
    return order == KV_BY_POSITION ? KV_LEAF_ENTRIES_MAX : KEYED_ENTRIES_MAX;
}

/* Whether the node, together with `other` unless that is NULL, is more than `quarters` full. */
static bool exceeds(enum kv_order order, const struct kv_node *node, const struct kv_node *other,
                    u64 quarters)
{
    u64 size = node->size + (other != NULL ? other->size : 0U);
    u64 count = node->count + (other != NULL ? other->count : 0);
    u64 weight = node->bytes + (other != NULL ? other->bytes : 0);
    if (node->height > 0)
        return 4 * size > quarters * FANOUT * sizeof(struct slot);
    return 4 * size > quarters * LEAF_BYTES_MAX || 4 * count > quarters * entries_max(order) ||
           (count > 1 && 4 * weight > quarters * LEAF_WEIGHT_MAX);
}

/* Merges child `i` with the next one, if both exist and the result has room to grow. */
static struct kv_node *merge_children(const struct kv_tree *tree, struct kv_node *node, u32 i)
{
    enum kv_order order = tree->order;
    if (i + 1 >= width_of(node))
        return node;
    struct slot *slots = &slots_of(node)[i];
    struct kv_node *left = slots[0].child;
    struct kv_node *right = slots[1].child;
    /* The slots often tell, without a cache miss. */
    if (node->height == 1 && 4 * (slots[0].count + slots[1].count) > 3 * entries_max(order))
        return node;
    if (exceeds(order, left, right, 3))
        return node;
    left = own(tree->forest, left);
    right = own(tree->forest, right);
    left->may_have_blocks |= right->may_have_blocks;
    left = splice(left, left->size, left->size, right->data, right->size);
    memory_free(right);
    summarise(order, left);
    slots[0] = slot_for(order, left);
    return splice_slots(node, i + 1, 1, NULL);
}

static u32 split_offset(const struct kv_node *node)
{
    if (node->height > 0)
        return width_of(node) / 2 * (u32)sizeof(struct slot);
    u32 offset = skip(node, 0, 1);
    for (u32 next; (next = skip(node, offset, 1)) <= node->size / 2U;)
        offset = next;
    return offset;
}

static struct kv_node *split(enum kv_order order, struct kv_node **link)
{
    struct kv_node *node = *link;
    u32 offset = split_offset(node);
    struct kv_node *right = create(node->height, node->data + offset, node->size - offset);
    right->may_have_blocks = node->may_have_blocks;
    *link = splice(node, offset, node->size, NULL, 0);
    summarise(order, *link);
    summarise(order, right);
    return right;
}

/* A tree that grows at one end starts a new leaf there, and so leaves full ones. */
static bool starts_leaf(enum kv_order order, const struct kv_node *leaf, const struct edit *edit)
{
    const struct kv_path *path = edit->path;
    bool at_end =
        path->offset == 0 ? path->in_first_leaf : path->offset == leaf->size && path->in_last_leaf;
    if (!at_end || edit->removes)
        return false;
    const struct kv_node more = {
        .size = (u16)edit->added->size, .count = 1, .bytes = edit->added->bytes};
    return exceeds(order, leaf, &more, 4);
}

static struct kv_node *start_leaf(enum kv_order order, struct kv_node **link,
                                  const struct edit *edit)
{
    struct kv_node *full = *link;
    struct kv_node *leaf = create(0, NULL, 0);
    if (edit->reserves)
        leaf = resize(leaf, grains_for(full->size));
    leaf = edit_leaf(order, leaf, 0, 0, 0, edit->added);
    if (edit->path->offset > 0)
        return leaf;
    *link = leaf;
    return full;
}

/* Returns the new right sibling of `*link` if there is one, otherwise NULL. A removal must not
 * empty its leaf. */
static struct kv_node *edit_below(const struct kv_tree *tree, struct kv_node **link,
                                  const struct edit *edit)
{
    enum kv_order order = tree->order;
    const struct kv_path *path = edit->path;
    if ((*link)->height == 0 && starts_leaf(order, *link, edit))
        return start_leaf(order, link, edit);
    struct kv_node *node = own(tree->forest, *link);
    if (node->height == 0) {
        node = edit_leaf(order, node, path->rank, path->offset, edit->removes, edit->added);
    } else {
        u32 i = path->children[node->height - 1];
        struct slot *slot = &slots_of(node)[i];
        struct kv_node *sibling = edit_below(tree, &slot->child, edit);
        if (sibling != NULL) {
            const struct slot next = slot_for(order, sibling);
            *slot = slot_for(order, slot->child);
            node = splice_slots(node, i + 1, 0, &next);
            summarise(order, node);
        } else {
            update_slot(order, node, i, edit);
        }
        if (edit->added == NULL && !exceeds(order, slots_of(node)[i].child, NULL, 2)) {
            node = merge_children(tree, node, i);
            node = i > 0 ? merge_children(tree, node, i - 1) : node;
        }
    }
    *link = node;
    return edit->added != NULL && exceeds(order, node, NULL, 4) ? split(order, link) : NULL;
}

void kv_tree_put_at(struct kv_tree *tree, const struct kv_path *path, const struct kv_entry *entry)
{
    struct packed packed = {0};
    ASSERT(kv_packed_of(tree) == NULL);
    pack(tree, entry, &packed);
    kv_forest_note_put(tree->forest, packed.bytes);
    tree->forest->debt_bytes += (i64)(packed.bytes + packed.size + sizeof(struct slot)); /* about */
    if (tree->root == NULL)
        tree->root = create(0, NULL, 0);
    const struct edit edit = {path, path->found, &packed, .reserves = tree->root->height > 1};
    struct kv_node *sibling = edit_below(tree, &tree->root, &edit);
    if (sibling != NULL) {
        const struct slot slots[] = {slot_for(tree->order, tree->root),
                                     slot_for(tree->order, sibling)};
        ASSERT(sibling->height < KV_TREE_HEIGHT_MAX);
        tree->root = create(sibling->height + 1U, slots, sizeof(slots));
        summarise(tree->order, tree->root);
    }
    (void)kv_forest_free(tree->forest, FREED_PER_WRITE);
}

void kv_tree_insert(struct kv_tree *tree, u64 rank, const struct kv_entry *entry)
{
    struct kv_path path;
    kv_tree_locate(tree, rank, &path);
    kv_tree_put_at(tree, &path, entry);
}

void kv_tree_replace(struct kv_tree *tree, u64 rank, const struct kv_entry *entry)
{
    struct kv_path path;
    ASSERT(rank < kv_tree_count(tree));
    kv_tree_locate(tree, rank, &path);
    path.found = true;
    kv_tree_put_at(tree, &path, entry);
}

/* ---- filling ---- */

static void add_slot(struct kv_tree *tree, struct kv_node *node, struct buffer *slots)
{
    const struct slot slot = slot_for(tree->order, node);
    buffer_append(slots, &slot, sizeof(slot));
    tree->forest->debt_bytes += node->grains * GRAIN;
}

/* `sum` is the header of a leaf that has only been summarised. */
static void add_leaf(struct kv_tree *tree, const struct kv_node *sum, const u8 *data,
                     struct buffer *slots)
{
    struct kv_node *leaf = create(0, data, sum->size);
    leaf->may_have_blocks = sum->may_have_blocks;
    leaf->digest = sum->digest;
    leaf->bytes = sum->bytes;
    leaf->count = sum->count;
    add_slot(tree, leaf, slots);
}

/* Replaces the slots of one level with those of their parents. */
static void add_parents(struct kv_tree *tree, u32 height, struct buffer *slots)
{
    struct buffer children = *slots;
    const size_t size_max = FANOUT * sizeof(struct slot);
    *slots = (struct buffer){0};
    for (size_t at = 0; at < children.size; at += size_max) {
        struct kv_node *node =
            create(height, children.data + at, (u32)u64_min(children.size - at, size_max));
        summarise(tree->order, node);
        add_slot(tree, node, slots);
    }
    buffer_deinit(&children);
}

void kv_tree_fill(struct kv_tree *tree, u64 count,
                  struct kv_entry (*entry_at)(void *context, u64 rank), void *context)
{
    u8 data[LEAF_BYTES_MAX];
    struct packed packed = {0};
    struct kv_node sum = {0};
    struct buffer slots = {0};
    ASSERT(tree->root == NULL && tree->order != KV_BY_POSITION);
    if (count == 0)
        return;
    for (u64 rank = 0, effort = 0; rank < count; rank++) {
        const struct kv_entry entry = entry_at(context, rank);
        pack(tree, &entry, &packed);
        const struct kv_node more = {.size = (u16)packed.size, .count = 1, .bytes = packed.bytes};
        if (exceeds(tree->order, &sum, &more, 4)) {
            add_leaf(tree, &sum, data, &slots);
            sum = (struct kv_node){0};
        }
        memcpy(data + sum.size, packed.data, packed.size);
        sum.size += more.size;
        sum.count++;
        sum.bytes += packed.bytes;
        sum.digest += packed.hash;
        if (packed.bytes > INLINE_MAX) {
            sum.may_have_blocks = true;
            tree->forest->debt_bytes += (i64)packed.bytes;
        }
        kv_forest_note_progress(tree->forest, effort, effort + KV_VISIT_WORK + packed.bytes);
        effort += KV_VISIT_WORK + packed.bytes;
        if (sum.count == 1)
            (void)kv_forest_free(tree->forest, FREED_PER_WRITE);
    }
    add_leaf(tree, &sum, data, &slots);
    for (u32 height = 1; slots.size > sizeof(struct slot); height++)
        add_parents(tree, height, &slots);
    tree->root = ((const struct slot *)(const void *)slots.data)->child;
    buffer_deinit(&slots);
}

/* ---- removing ---- */

/* At least one entry below the node remains. */
static struct kv_node *remove_below(const struct kv_tree *tree, struct kv_node *node, u64 first,
                                    u64 count)
{
    node = own(tree->forest, node);
    if (node->height == 0)
        return edit_leaf(tree->order, node, first, skip(node, 0, first), count, NULL);
    u32 start = child_at(node, &first);
    u32 end = start;
    bool shrank = false;
    for (; count > 0; first = 0) {
        struct slot *slot = &slots_of(node)[end];
        u64 part = u64_min(count, slot->count - first);
        count -= part;
        if (part == slot->count) {
            release(tree->forest, slot->child);
            node = splice_slots(node, end, 1, NULL);
            shrank = true;
            continue;
        }
        struct kv_node *child = remove_below(tree, slot->child, first, part);
        *slot = slot_for(tree->order, child);
        shrank |= !exceeds(tree->order, child, NULL, 2);
        end++;
    }
    for (u32 i = end; shrank && i > 0 && i >= start; i--)
        node = merge_children(tree, node, i - 1);
    summarise(tree->order, node);
    return node;
}

static void lower_root(struct kv_tree *tree)
{
    while (tree->root->height > 0 && width_of(tree->root) == 1) {
        struct kv_node *root = own(tree->forest, tree->root);
        tree->root = slots_of(root)[0].child;
        memory_free(root);
    }
}

void kv_tree_remove(struct kv_tree *tree, u64 first, u64 count)
{
    if (count == 0)
        return;
    ASSERT(tree->root != NULL && first + count <= kv_tree_count(tree));
    kv_forest_note_removal(tree->forest);
    struct kv_packed *packed = kv_packed_of(tree);
    if (packed != NULL) {
        ASSERT(kv_packed_has_numbers(packed));
        tree->root = (void *)kv_packed_remove(packed, first, count, tree->forest);
        kv_packed_release(packed, tree->forest);
        return;
    }
    if (count == tree->root->count) {
        kv_tree_release(tree);
        return;
    }
    tree->root = remove_below(tree, tree->root, first, count);
    lower_root(tree);
}

void kv_tree_remove_at(struct kv_tree *tree, const struct kv_path *path)
{
    const struct kv_node *leaf = tree->root;
    bool is_packed = kv_packed_of(tree) != NULL;
    ASSERT(path->found && leaf != NULL);
    while (!is_packed && leaf->height > 0)
        leaf = read_slots(leaf)[path->children[leaf->height - 1]].child;
    if (is_packed || leaf->count == 1) {
        kv_tree_remove(tree, kv_tree_rank_at(tree, path), 1);
        return;
    }
    kv_forest_note_removal(tree->forest);
    (void)edit_below(tree, &tree->root, &(const struct edit){path, true, NULL, false});
    lower_root(tree);
}
