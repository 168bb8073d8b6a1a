/* check_kv_tree.c - seeded random operations on trees and their copies, compared with an array. */
#include "common/memory.h"
#include "common/rng.h"
#include "server/kv/types/kv_collection.h"
#include "test/unit/support/unit.h"

enum { ENTRIES_MAX = 6000, COPIES = 3, STEPS = 24000, POOL_SIZE = 400 * 1024 };

static u8 pool[POOL_SIZE]; /* keys and values point into it */
static struct kv_forest forest;
static struct rng rng;

struct pair {
    struct kv_tree tree;
    struct kv_entry *model;
    u64 count;
};

/* ck_assert is too slow for these loops. */
#define REQUIRE(condition) ((condition) ? (void)0 : (void)(ck_abort_msg("%s", #condition)))

static u64 below(u64 end)
{
    return rng_range(&rng, 0, end - 1);
}

/* The pool has two letters, so keys often repeat or share a long prefix. */
static struct kv_argument draw_bytes(void)
{
    u64 size = below(4000) == 0 ? POOL_SIZE / 2 : below(30) == 0 ? below(700) : below(24);
    return (struct kv_argument){pool + below(POOL_SIZE / 2), (u32)size};
}

static int compare(enum kv_order order, const struct kv_argument *a, const struct kv_argument *b)
{
    if (order == KV_BY_HASH && kv_tree_hash(a) != kv_tree_hash(b))
        return kv_tree_hash(a) < kv_tree_hash(b) ? -1 : 1;
    int bytewise = memcmp(a->data, b->data, u64_min(a->size, b->size));
    return bytewise != 0 ? bytewise : (int)a->size - (int)b->size;
}

static bool same(const struct kv_entry *one, const struct kv_entry *other)
{
    return kv_argument_equals(&one->key, &other->key) &&
           kv_argument_equals(&one->value, &other->value);
}

static bool find_in_both(const struct pair *pair, const struct kv_argument *key, u64 *rank)
{
    u64 low = 0;
    for (u64 high = pair->count; low < high;) {
        u64 middle = (low + high) / 2;
        if (compare(pair->tree.order, &pair->model[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    struct kv_entry entry;
    bool found = kv_tree_find(&pair->tree, key, rank, &entry);
    REQUIRE(*rank == low);
    REQUIRE(found == (low < pair->count && kv_argument_equals(&pair->model[low].key, key)));
    REQUIRE(!found || same(&entry, &pair->model[low]));
    return found;
}

static void write_one(struct pair *pair)
{
    struct kv_entry entry = {draw_bytes(), draw_bytes()};
    const u64 ranks[] = {0, pair->count, below(pair->count + 1)};
    u64 rank = ranks[below(3)];
    bool replaces = rank < pair->count && below(8) == 0;
    if (pair->tree.order == KV_BY_POSITION)
        entry.key.size = 0;
    else
        replaces = find_in_both(pair, &entry.key, &rank);
    struct kv_entry passed = entry;
    if (pair->count > 0 && below(10) == 0) { /* borrowed from the tree itself */
        u64 from = below(pair->count);
        entry.value = pair->model[from].value;
        passed.value = kv_tree_at(&pair->tree, from).value;
    }
    if (pair->tree.order != KV_BY_POSITION && below(2) == 0) {
        struct kv_path path;
        REQUIRE(kv_tree_seek(&pair->tree, &entry.key, &path) == replaces);
        kv_tree_put_at(&pair->tree, &path, &passed);
    } else {
        (replaces ? kv_tree_replace : kv_tree_insert)(&pair->tree, rank, &passed);
    }
    if (!replaces)
        memmove(pair->model + rank + 1, pair->model + rank, (pair->count++ - rank) * sizeof(entry));
    pair->model[rank] = entry;
}

static void remove_some(struct pair *pair, u64 count_max)
{
    u64 count = below(u64_min(count_max, pair->count) + 1);
    const u64 firsts[] = {0, pair->count - count, below(pair->count - count + 1)};
    u64 first = firsts[below(3)];
    bool by_key = pair->tree.order != KV_BY_POSITION && below(2) == 0;
    for (u64 i = 0; by_key && i < count; i++) {
        struct kv_path path;
        REQUIRE(kv_tree_seek(&pair->tree, &pair->model[first + i].key, &path));
        REQUIRE(kv_tree_rank_at(&pair->tree, &path) == first);
        kv_tree_remove_at(&pair->tree, &path);
    }
    if (!by_key)
        kv_tree_remove(&pair->tree, first, count);
    pair->count -= count;
    memmove(pair->model + first, pair->model + first + count,
            (pair->count - first) * sizeof(*pair->model));
}

/* Also rebuilds the tree in another shape, which must have the same digest. */
static void check_all(const struct pair *pair)
{
    struct kv_tree rebuilt = {NULL, pair->tree.order, &forest};
    struct kv_cursor forward;
    struct kv_cursor backward;
    struct kv_entry entry;
    u64 first = below(pair->count + 1);
    u64 count = below(pair->count - first + 1);
    u64 bytes = 0;
    kv_cursor_open(&forward, &pair->tree, 0, false);
    kv_cursor_open(&backward, &pair->tree, pair->count - 1, true);
    for (u64 i = 0; i < pair->count; i++) {
        REQUIRE(kv_cursor_next(&backward, &entry) &&
                same(&entry, &pair->model[pair->count - 1 - i]));
        REQUIRE(kv_cursor_next(&forward, &entry) && same(&entry, &pair->model[i]));
        kv_tree_insert(&rebuilt, i, &entry);
        bytes += i - first < count ? entry.key.size + entry.value.size : 0;
    }
    ck_assert(!kv_cursor_next(&forward, &entry) && !kv_cursor_next(&backward, &entry));
    ck_assert_uint_eq(kv_tree_count(&pair->tree), pair->count);
    ck_assert_uint_eq(kv_tree_range_bytes(&pair->tree, first, count), bytes);
    ck_assert_uint_eq(kv_tree_bytes(&pair->tree), kv_tree_bytes(&rebuilt));
    ck_assert_uint_eq(kv_tree_digest(&pair->tree), kv_tree_digest(&rebuilt));
    kv_tree_release(&rebuilt);
}

static void copy_pair(struct pair *to, const struct pair *from)
{
    check_all(to);
    kv_tree_release(&to->tree);
    to->tree = from->tree;
    kv_tree_hold(&to->tree);
    to->count = from->count;
    memcpy(to->model, from->model, from->count * sizeof(*to->model));
}

static void run_seed(enum kv_order order, u64 seed)
{
    struct pair pairs[1 + COPIES];
    u64 largest = 0;
    rng_init(&rng, seed);
    for (size_t i = 0; i < POOL_SIZE; i++)
        pool[i] = (u8)(below(2) * 255);
    for (size_t i = 0; i <= COPIES; i++)
        pairs[i] = (struct pair){
            {NULL, order, &forest}, memory_alloc(ENTRIES_MAX * sizeof(struct kv_entry)), 0};
    for (u32 step = 0; step < STEPS; step++) {
        struct pair *pair = &pairs[below(50) == 0 ? 1 + below(COPIES) : 0];
        if (below(1000) == 0)
            copy_pair(&pairs[1 + below(COPIES)], &pairs[0]);
        else if (step > STEPS / 2 && below(500) == 0)
            remove_some(pair, ENTRIES_MAX / 4);
        else if (pair->count == ENTRIES_MAX || below(10) < (step < STEPS * 3 / 4 ? 2 : 6))
            remove_some(pair, 2);
        else
            write_one(pair);
        largest = u64_max(largest, pair->count);
    }
    ck_assert_uint_gt(largest, 4096); /* three levels */
    for (size_t i = 0; i <= COPIES; i++) {
        check_all(&pairs[i]);
        kv_tree_release(&pairs[i].tree);
        memory_free(pairs[i].model);
    }
    (void)kv_forest_free(&forest, UINT32_MAX);
}

START_TEST(tree__by_position_matches_an_array)
{
    for (u64 seed = 1; seed <= 2; seed++)
        run_seed(KV_BY_POSITION, seed);
}
END_TEST

START_TEST(tree__by_key_matches_an_array)
{
    for (u64 seed = 3; seed <= 4; seed++)
        run_seed(KV_BY_KEY, seed);
}
END_TEST

START_TEST(tree__by_hash_matches_an_array)
{
    for (u64 seed = 5; seed <= 6; seed++)
        run_seed(KV_BY_HASH, seed);
}
END_TEST

static struct kv_tree list_of(const char *letters)
{
    struct kv_tree tree = {NULL, KV_BY_POSITION, &forest};
    for (u64 i = 0; letters[i] != '\0'; i++)
        kv_tree_insert(&tree, i, &(struct kv_entry){.value = {(const u8 *)letters + i, 1}});
    return tree;
}

START_TEST(digest__depends_on_the_order_of_a_list)
{
    struct kv_tree one = list_of("abaca");
    struct kv_tree other = list_of("acaba");
    ck_assert_uint_ne(kv_tree_digest(&one), kv_tree_digest(&other));
    kv_tree_release(&one);
    kv_tree_release(&other);
    (void)kv_forest_free(&forest, UINT32_MAX);
}
END_TEST

START_TEST(rank_of_hash__is_not_confused_by_an_empty_key)
{
    struct kv_tree tree = {NULL, KV_BY_HASH, &forest};
    for (u32 size = 0; size < 20; size++) {
        const struct kv_entry entry = {.key = {pool, size}};
        struct kv_path path;
        ck_assert(!kv_tree_seek(&tree, &entry.key, &path));
        kv_tree_put_at(&tree, &path, &entry);
    }
    for (u64 rank = 0; rank < 20; rank++) {
        const struct kv_entry entry = kv_tree_at(&tree, rank);
        ck_assert_uint_eq(kv_tree_rank_of_hash(&tree, kv_tree_hash(&entry.key)), rank);
    }
    kv_tree_release(&tree);
    (void)kv_forest_free(&forest, UINT32_MAX);
}
END_TEST

START_TEST(insert__into_a_shared_tree_copies_one_path)
{
    const struct kv_entry entry = {.value = {pool, 8}};
    struct kv_tree tree = {NULL, KV_BY_POSITION, &forest};
    for (u64 i = 0; i < 100000; i++)
        kv_tree_insert(&tree, i, &entry);
    struct kv_tree copy = tree;
    kv_tree_hold(&copy);
    kv_tree_insert(&tree, 50000, &entry);
    kv_tree_release(&copy);
    ck_assert_uint_eq(kv_forest_free(&forest, UINT32_MAX), 4); /* one per level */

    kv_tree_remove(&tree, 10, 99980);
    ck_assert_uint_eq(kv_forest_free(&forest, 100), 100);
    ck_assert_ptr_nonnull(forest.garbage);
    (void)kv_forest_free(&forest, UINT32_MAX);
    kv_tree_release(&tree);
    ck_assert_uint_le(kv_forest_free(&forest, UINT32_MAX), 7); /* two paths */
}
END_TEST

/* Removals at the front leave inner nodes with one child, which the copy passes as its root sinks.
 */
START_TEST(remove__lowering_the_root_keeps_shared_nodes)
{
    enum { COUNT = 5000 };
    struct kv_tree tree = {NULL, KV_BY_POSITION, &forest};
    const struct kv_entry expected = {.value = {pool, 200}};
    rng_init(&rng, 1);
    for (u64 i = 0; i < COUNT; i++) /* at random, so that some nodes are too full for a merge */
        kv_tree_insert(&tree, below(i + 1), &expected);
    for (u64 first = 0; first + 1 < COUNT; first++) {
        struct kv_tree copy = tree;
        kv_tree_hold(&copy);
        kv_tree_remove(&copy, 1, COUNT - first - 1);
        kv_tree_replace(&copy, 0, &(struct kv_entry){.value = {(const u8 *)"changed", 7}});
        kv_tree_release(&copy);
        (void)kv_forest_free(&forest, UINT32_MAX);
        const struct kv_entry found = kv_tree_at(&tree, 0);
        REQUIRE(kv_tree_count(&tree) == COUNT - first && same(&found, &expected));
        kv_tree_remove(&tree, 0, 1);
    }
    kv_tree_release(&tree);
    (void)kv_forest_free(&forest, UINT32_MAX);
}
END_TEST

START_TEST(free__large_entries_are_freed_a_few_at_a_time)
{
    struct kv_tree tree = {NULL, KV_BY_POSITION, &forest};
    u32 calls = 0;
    for (u64 i = 0; i < 20; i++)
        kv_tree_insert(&tree, i, &(struct kv_entry){.value = {pool, POOL_SIZE}});
    kv_tree_release(&tree);
    while (kv_forest_free(&forest, 4) > 0)
        calls++;
    ck_assert_uint_ge(calls, 20);
}
END_TEST

START_TEST(restore__refuses_repeated_unordered_and_malformed_entries)
{
    struct kv_entry a = {.key = {(const u8 *)"a", 1}};
    struct kv_entry b = {.key = {(const u8 *)"b", 1}};
    bool ordered = kv_tree_hash(&a.key) < kv_tree_hash(&b.key);
    struct kv_collection set = kv_collection_of(KV_TYPE_SET, &forest);
    struct kv_collection list = kv_collection_of(KV_TYPE_LIST, &forest);
    struct kv_collection sorted = kv_collection_of(KV_TYPE_ZSET, &forest);
    ck_assert(!kv_collection_restore(&set, &(struct kv_entry){a.key, b.key}));
    ck_assert(kv_collection_restore(&set, ordered ? &b : &a));
    ck_assert(!kv_collection_restore(&set, &a) && !kv_collection_restore(&set, &b));
    ck_assert(!kv_collection_restore(&list, &a) && !kv_collection_restore(&sorted, &a));
    kv_collection_release(&set);
    (void)kv_forest_free(&forest, UINT32_MAX);
}
END_TEST

UNIT_MAIN("kv_tree")
