/* check_kv_packed.c - a packed collection has the entries, digest and charges of plain trees. */
#include <inttypes.h>
#include <stdio.h>

#include "common/rng.h"
#include "server/kv/types/kv_collection.h"
#include "server/kv/types/kv_packed.h"
#include "test/unit/support/unit.h"

enum { ROUNDS = 12, STEPS = 1500, TEXT_SIZE = 80 };

/* ck_assert is too slow for these loops. */
#define REQUIRE(condition) ((condition) ? (void)0 : (void)(ck_abort_msg("%s", #condition)))

static struct rng rng;
static struct kv_forest tested_forest;
static struct kv_forest plain_forest;
static struct kv_collection tested;
static struct kv_collection plain; /* changed only through kv_tree.h, and so never packed */

static u64 below(u64 end)
{
    return rng_range(&rng, 0, end - 1);
}

static struct kv_argument text_of(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static struct kv_argument print(i64 number, char text[TEXT_SIZE])
{
    (void)snprintf(text, TEXT_SIZE, "%" PRId64, number);
    return text_of(text);
}

static void begin(enum kv_type type)
{
    tested = kv_collection_of(type, &tested_forest);
    plain = kv_collection_of(type, &plain_forest);
}

static void end(void)
{
    kv_collection_release(&tested);
    kv_collection_release(&plain);
    (void)kv_forest_free(&tested_forest, UINT32_MAX);
    (void)kv_forest_free(&plain_forest, UINT32_MAX);
}

static bool is_packed(void)
{
    return kv_packed_of(&tested.entries) != NULL;
}

/* ---- changes to both ---- */

/* Adds an entry of the plain sorted set to its index, or removes it. */
static void toggle_in_index(const struct kv_entry *entry)
{
    u8 bytes[KV_SCORE_SIZE + TEXT_SIZE];
    const struct kv_entry indexed = {.key = {bytes, KV_SCORE_SIZE + entry->key.size}};
    struct kv_path path;
    if (plain.type != KV_TYPE_ZSET)
        return;
    memcpy(bytes, entry->value.data, KV_SCORE_SIZE);
    memcpy(bytes + KV_SCORE_SIZE, entry->key.data, entry->key.size);
    if (kv_tree_seek(&plain.index, &indexed.key, &path))
        kv_tree_remove_at(&plain.index, &path);
    else
        kv_tree_put_at(&plain.index, &path, &indexed);
}

static void put(const struct kv_entry *entry)
{
    struct kv_path path;
    if (kv_tree_seek(&plain.entries, &entry->key, &path))
        toggle_in_index(&path.entry);
    kv_tree_put_at(&plain.entries, &path, entry);
    toggle_in_index(entry);
    REQUIRE(kv_collection_put(&tested, entry) == !path.found);
}

static void remove_key(const struct kv_argument *key)
{
    REQUIRE(kv_collection_delete(&tested, key) == kv_collection_delete(&plain, key));
}

static void remove_ranks(void)
{
    u64 total = kv_collection_count(&plain);
    u64 count = below(u64_min(total, 5) + 1);
    u64 first = below(total - count + 1);
    bool rebuilds = count < total && below(2) == 0;
    for (u32 i = 0; i < 2; i++) {
        struct kv_collection *collection = i == 0 ? &tested : &plain;
        if (collection->type != KV_TYPE_ZSET)
            kv_tree_remove(&collection->entries, first, count);
        else if (rebuilds)
            kv_collection_rebuild_without(collection, first, count);
        else
            kv_collection_remove_ranked(collection, first, count);
    }
}

/* ---- comparisons ---- */

static void compare_entries(const struct kv_tree *one, const struct kv_tree *other)
{
    struct kv_cursor cursors[2];
    struct kv_entry entries[2];
    u64 count = kv_tree_count(other);
    u64 first = below(count + 1);
    bool backward = below(2) == 0;
    REQUIRE(kv_tree_range_bytes(one, first, count - first) ==
            kv_tree_range_bytes(other, first, count - first));
    kv_cursor_open(&cursors[0], one, backward ? count - 1 : 0, backward);
    kv_cursor_open(&cursors[1], other, backward ? count - 1 : 0, backward);
    while (kv_cursor_next(&cursors[0], &entries[0]))
        REQUIRE(kv_cursor_next(&cursors[1], &entries[1]) &&
                kv_argument_equals(&entries[0].key, &entries[1].key) &&
                kv_argument_equals(&entries[0].value, &entries[1].value));
    REQUIRE(!kv_cursor_next(&cursors[1], &entries[1]));
}

static void compare_all(void)
{
    u64 hash = below((u64)1 << (KV_TREE_HASH_BITS + 1));
    compare_entries(&tested.entries, &plain.entries);
    compare_entries(&tested.index, &plain.index);
    REQUIRE(kv_tree_rank_of_hash(&tested.entries, hash) ==
            kv_tree_rank_of_hash(&plain.entries, hash));
    REQUIRE(kv_collection_digest(&tested) == kv_collection_digest(&plain));
    REQUIRE(kv_collection_size(&tested) == kv_collection_size(&plain));
    REQUIRE(tested_forest.work == plain_forest.work);
    REQUIRE(tested_forest.written_bytes == plain_forest.written_bytes);
    REQUIRE(tested_forest.changes == plain_forest.changes);
}

/* ---- random changes ---- */

/* One of `span` numbers, and now and then a wider one. */
static i64 draw_number(u64 span)
{
    return (i64)(below(span) - span / 4) * (below(200) == 0 ? (i64)1 << below(52) : 1);
}

static void change_once(u64 span)
{
    char texts[2][TEXT_SIZE];
    u8 score[KV_SCORE_SIZE];
    struct kv_entry entry = {print(draw_number(span), texts[0]), {score, 0}};
    kv_score_store((double)draw_number(20), score);
    if (plain.type == KV_TYPE_HASH)
        entry.value = print(draw_number(1000), texts[1]);
    else if (plain.type == KV_TYPE_ZSET)
        entry.value.size = sizeof(score);
    u64 choice = below(40);
    if (choice == 0)
        remove_ranks();
    else if (choice < 6)
        remove_key(&entry.key);
    else
        put(&entry);
}

/* The last round outgrows the packed form. A copy must never change. */
static void change_at_random(enum kv_type type)
{
    rng_init(&rng, type);
    for (u32 round = 0; round < ROUNDS; round++) {
        bool outgrows = round + 1 == ROUNDS;
        begin(type);
        for (u32 step = 0; step < STEPS; step++) {
            struct kv_collection copy = tested;
            u64 digest = kv_collection_digest(&copy);
            bool shares = below(2) == 0;
            if (shares)
                kv_collection_hold(&copy);
            change_once(outgrows ? 2000 : 2 + 10 * round);
            if (shares) {
                REQUIRE(kv_collection_digest(&copy) == digest);
                kv_collection_release(&copy);
            }
            compare_all();
        }
        ck_assert(kv_collection_count(&tested) == 0 || is_packed() != outgrows);
        end();
    }
}

START_TEST(set__matches_a_plain_tree)
{
    change_at_random(KV_TYPE_SET);
}
END_TEST

START_TEST(hash__matches_a_plain_tree)
{
    change_at_random(KV_TYPE_HASH);
}
END_TEST

START_TEST(sorted_set__matches_plain_trees)
{
    change_at_random(KV_TYPE_ZSET);
}
END_TEST

/* ---- limits ---- */

static void put_neighbours(u64 power)
{
    for (u64 i = 0; i < 4; i++) {
        char texts[2][TEXT_SIZE];
        u64 number = (i < 2 ? power : 0 - power) - i % 2;
        put(&(struct kv_entry){print((i64)number, texts[0]), print((i64)~number, texts[1])});
        compare_all();
    }
}

START_TEST(numbers__keep_their_text_at_every_width_and_length)
{
    rng_init(&rng, 1);
    begin(KV_TYPE_HASH);
    for (u32 bits = 7; bits < 64; bits += 8)
        put_neighbours((u64)1 << bits);
    for (u64 power = 1; power <= INT64_MAX; power *= 10)
        put_neighbours(power);
    ck_assert(is_packed());
    end();
}
END_TEST

START_TEST(numbers__are_unpacked_for_any_other_text)
{
    static const char *const others[] = {"", "-0", "01", "+1", "1 ", "1.0", "9223372036854775808"};
    const struct kv_argument one = text_of("1");
    rng_init(&rng, 1);
    for (size_t i = 0; i < 2 * ARRAY_LENGTH(others); i++) {
        const struct kv_argument other = text_of(others[i / 2]);
        begin(KV_TYPE_HASH);
        put(&(struct kv_entry){one, one});
        ck_assert(is_packed());
        put(i % 2 == 0 ? &(struct kv_entry){other, one} : &(struct kv_entry){one, other});
        ck_assert(!is_packed());
        compare_all();
        end();
    }
}
END_TEST

/* The score's bytes are digits, which must not make the set one of numbers. */
START_TEST(scores__are_unpacked_for_a_long_member)
{
    char member[KV_PACKED_MEMBER_SIZE_MAX + 1];
    memset(member, '1', sizeof(member));
    rng_init(&rng, 1);
    begin(KV_TYPE_ZSET);
    for (u32 size = 0; size <= sizeof(member); size++) {
        put(&(struct kv_entry){{(const u8 *)member, size}, text_of("12345678")});
        ck_assert(is_packed() == (size < sizeof(member)));
        compare_all();
    }
    end();
}
END_TEST

UNIT_MAIN("kv_packed")
