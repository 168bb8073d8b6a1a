/* check_kv_dues.c - which key ends next, against a model that looks at all of them. */
#include <stdio.h>

#include "common/memory.h"
#include "common/rng.h"
#include "server/kv/kv_dues.h"
#include "server/kv/kv_item.h"
#include "test/unit/support/unit.h"

enum { KEYS = 2000 };

struct known {
    struct kv_item *item;
    bool is_in;
};

static struct kv_item *item_due(u32 number, u64 due_ms)
{
    char text[16];
    struct kv_argument key = {(const u8 *)text, (u32)snprintf(text, sizeof(text), "%u", number)};
    struct kv_item *item = kv_item_create(&key, 0, true);
    kv_item_life(item)->due_ms = due_ms;
    return item;
}

static bool ends_before(const struct kv_item *one, const struct kv_item *other)
{
    if (kv_item_due(one) != kv_item_due(other))
        return kv_item_due(one) < kv_item_due(other);
    u32 size = one->key_size < other->key_size ? one->key_size : other->key_size;
    int order = memcmp(one->data, other->data, size);
    return order != 0 ? order < 0 : one->key_size < other->key_size;
}

static struct kv_item *first_of(const struct known *known)
{
    struct kv_item *first = NULL;
    for (u32 i = 0; i < KEYS; i++) {
        if (known[i].is_in && (first == NULL || ends_before(known[i].item, first)))
            first = known[i].item;
    }
    return first;
}

/* One random change of one key; few due times, so that many are the same. */
static void change_one(struct kv_dues *dues, struct known *known, struct rng *rng)
{
    u32 number = (u32)rng_range(rng, 0, KEYS - 1);
    struct known *one = &known[number];
    u64 due_ms = rng_range(rng, 1, 50);
    if (!one->is_in) {
        one->item = item_due(number, due_ms);
        kv_dues_add(dues, one->item);
        one->is_in = true;
    } else if (rng_chance(rng, 1, 3)) {
        kv_dues_remove(dues, kv_item_place(one->item));
        kv_item_free(one->item);
        one->is_in = false;
    } else if (rng_chance(rng, 1, 2)) {
        kv_item_life(one->item)->due_ms = due_ms;
        kv_dues_change(dues, kv_item_place(one->item), one->item);
    } else {
        struct kv_item *other = item_due(number, due_ms);
        kv_dues_change(dues, kv_item_place(one->item), other);
        kv_item_free(one->item);
        one->item = other;
    }
}

START_TEST(kv_dues__first_is_first_whatever_happens)
{
    static struct known known[KEYS];
    memset(known, 0, sizeof(known));
    struct kv_dues dues = {0};
    struct rng rng;
    rng_init(&rng, 5);
    for (u32 round = 0; round < 20000; round++) {
        change_one(&dues, known, &rng);
        if (round % 10 == 0)
            ck_assert_ptr_eq(kv_dues_first(&dues), first_of(known));
    }
    while (kv_dues_first(&dues) != NULL) {
        struct kv_item *first = kv_dues_first(&dues);
        ck_assert_ptr_eq(first, first_of(known));
        kv_dues_remove(&dues, 0);
        for (u32 i = 0; i < KEYS; i++)
            known[i].is_in = known[i].is_in && known[i].item != first;
        kv_item_free(first);
    }
    while (kv_dues_free(&dues)) {
    }
}
END_TEST

START_TEST(kv_dues__memory_comes_and_goes_in_pieces)
{
    enum { MANY = 5 * KV_DUES_CHUNK + 1 };
    struct kv_item **items = memory_alloc_zero(MANY, sizeof(struct kv_item *));
    struct kv_dues dues = {0};
    for (u32 i = 0; i < MANY; i++) {
        items[i] = item_due(i, MANY - i);
        kv_dues_add(&dues, items[i]);
    }
    ck_assert_uint_eq(dues.chunk_count, 6);
    for (u32 i = MANY; i > 0; i--) {
        ck_assert_ptr_eq(kv_dues_first(&dues), items[i - 1]);
        kv_dues_remove(&dues, 0);
        kv_item_free(items[i - 1]);
        ck_assert_uint_le(dues.chunk_count, dues.count / KV_DUES_CHUNK + 2);
    }
    ck_assert_uint_eq(dues.chunk_count, 1);
    ck_assert(kv_dues_free(&dues));
    ck_assert(!kv_dues_free(&dues));
    memory_free(items);
}
END_TEST

UNIT_MAIN("kv_dues")
