/* check_kv_table.c - one hash table of the key space against a plain list.
 *
 * Hashes are chosen here, so that places are few: many items share a tag, a bucket, or all. */
#include "server/kv/kv_table.h"

#include <stdio.h>

#include "common/memory.h"
#include "common/rng.h"
#include "server/kv/kv_item.h"
#include "test/unit/support/unit.h"

enum { KEYS = 600, NAME_SIZE = 16 };

struct known {
    char name[NAME_SIZE];
    struct kv_argument key;
    u64 hash;
    struct kv_item *item; /* NULL: not in the table */
};

static struct known all[KEYS];

/* Keys whose tags are among so many, spread evenly or all side by side. */
static void choose_keys(struct rng *rng, u64 tags, bool spread)
{
    for (u32 i = 0; i < KEYS; i++) {
        struct known *known = &all[i];
        u32 size = (u32)snprintf(known->name, NAME_SIZE, "k%u", i);
        u64 tag = rng_range(rng, 0, tags - 1) * (spread ? (1U << KV_TAG_BITS) / tags : 1);
        known->key = (struct kv_argument){(const u8 *)known->name, size};
        known->hash = tag << (64 - KV_TABLE_BITS - KV_TAG_BITS) | (rng_next(rng) & UINT32_MAX);
        known->item = NULL;
    }
}

/* Every key is found, or not, and the places hold each item once. */
static void check_table(const struct kv_table *table)
{
    u32 present = 0;
    u32 held = 0;
    for (u32 i = 0; i < KEYS; i++) {
        ck_assert_ptr_eq(kv_table_find(table, all[i].hash, &all[i].key), all[i].item);
        present += all[i].item != NULL;
    }
    for (u32 place = 0; place < kv_table_places(table); place++)
        held += kv_table_at(table, place) != NULL;
    ck_assert_uint_eq(held, present);
    ck_assert_uint_eq(table->items, present);
    ck_assert_uint_ge(table->used, present);
    ck_assert_uint_lt(table->used, kv_table_places(table) + 1);
}

static void change(struct kv_table *table, struct known *known, bool replaces)
{
    if (known->item == NULL) {
        known->item = kv_item_create(&known->key, 0, false);
        (void)kv_table_add(table, known->hash, known->item);
        return;
    }
    struct kv_item *old = known->item;
    known->item = NULL;
    if (replaces) {
        known->item = kv_item_create(&known->key, 0, false);
        kv_table_replace(table, known->hash, old, known->item);
    } else {
        (void)kv_table_remove(table, known->hash, old);
    }
    kv_item_free(old);
}

START_TEST(kv_table__finds_what_is_in_it)
{
    static const u64 tags[] = {1, 2, 9, 300, 1U << KV_TAG_BITS};
    struct rng rng;
    rng_init(&rng, 1);
    for (u32 round = 0; round < 2 * ARRAY_LENGTH(tags); round++) {
        struct kv_table table = {.memory = NULL};
        choose_keys(&rng, tags[round / 2], round % 2 == 0);
        /* It fills up, is half empty, and empties; then once more. */
        for (u32 step = 0; step < 8 * KEYS; step++) {
            struct known *known = &all[rng_range(&rng, 0, KEYS - 1)];
            bool filling = step / KEYS % 4 < 2;
            if ((known->item == NULL) == filling || rng_chance(&rng, 1, 4))
                change(&table, known, rng_chance(&rng, 1, 4));
            if (step % 97 == 0)
                check_table(&table);
        }
        for (u32 i = 0; i < KEYS; i++) {
            if (all[i].item != NULL)
                change(&table, &all[i], false);
        }
        check_table(&table);
        ck_assert_ptr_null(table.memory); /* nothing is kept for nothing */
    }
}
END_TEST

/* Items that come and go for ever leave graves, which do not pile up. */
START_TEST(kv_table__does_not_grow_by_changes_alone)
{
    struct rng rng;
    rng_init(&rng, 2);
    struct kv_table table = {.memory = NULL};
    choose_keys(&rng, 1U << KV_TAG_BITS, true);
    for (u32 i = 0; i < KEYS / 2; i++)
        change(&table, &all[i], false);
    for (u32 step = 0; step < 100000; step++) {
        u32 out = (u32)rng_range(&rng, 0, KEYS - 1);
        u32 in = (u32)rng_range(&rng, 0, KEYS - 1);
        if (all[out].item == NULL || all[in].item != NULL)
            continue;
        change(&table, &all[out], false);
        change(&table, &all[in], false);
        ck_assert_uint_le(table.buckets, KEYS / 8 * 2);
    }
    check_table(&table);
    for (u32 i = 0; i < KEYS; i++) {
        if (all[i].item != NULL)
            change(&table, &all[i], false);
    }
}
END_TEST

START_TEST(kv_table_reserve__nothing_moves_up_to_there)
{
    struct rng rng;
    rng_init(&rng, 3);
    struct kv_table table = {.memory = NULL};
    choose_keys(&rng, 1U << KV_TAG_BITS, true);
    kv_table_reserve(&table, KEYS);
    for (u32 i = 0; i < KEYS; i++) {
        all[i].item = kv_item_create(&all[i].key, 0, false);
        ck_assert(!kv_table_add(&table, all[i].hash, all[i].item));
    }
    check_table(&table);
    kv_table_deinit(&table);
    for (u32 i = 0; i < KEYS; i++)
        kv_item_free(all[i].item);
}
END_TEST

UNIT_MAIN("kv_table")
