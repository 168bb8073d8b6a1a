/* check_kv_bits.c - the fast paths of bitmaps, HyperLogLogs and large strings, against plain loops.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/rng.h"
#include "server/kv/kv_xxh3.h"
#include "server/kv/types/kv_hll.h"
#include "server/kv/types/kv_string.h"
#include "test/unit/support/kv_unit.h"

enum { SIZE_MAX_BYTES = 10000 };

struct bitmap {
    u32 size;
    u8 bytes[SIZE_MAX_BYTES];
};

static const char *ask(struct machine *machine, const char *format, ...) PRINTF_LIKE(2, 3);

static const char *ask(struct machine *machine, const char *format, ...)
{
    char line[200];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    return run(machine, line);
}

static u64 below(struct rng *rng, u64 limit)
{
    return rng_next(rng) % limit;
}

static i64 number_of(const char *reply)
{
    ck_assert_int_eq(reply[0], ':');
    return strtoll(reply + 1, NULL, 10);
}

static const struct kv_item *item_of(struct machine *machine, const char *name)
{
    const struct kv_argument key = {(const u8 *)name, (u32)strlen(name)};
    return kv_find(kv_of(machine), &key, kv_hash(machine->seed, &key));
}

static void set(struct machine *machine, const char *name, const u8 *bytes, u32 size)
{
    const struct kv_argument arguments[] = {{(const u8 *)name, (u32)strlen(name)}, {bytes, size}};
    run_arguments(machine, KV_SET, arguments, 2, NULL);
}

static int bit_at(const struct bitmap *bitmap, u64 bit)
{
    return bitmap->bytes[bit / 8] >> (7 - bit % 8) & 1;
}

/* Long runs of zeros, ones and noise, in a flat or a paged string. */
static void draw_bitmap(struct machine *machine, const char *name, struct rng *rng,
                        struct bitmap *bitmap)
{
    *bitmap = (struct bitmap){.size = 1 + (u32)below(rng, SIZE_MAX_BYTES)};
    for (u32 i = 0, kind = 0; i < bitmap->size; i++) {
        if (i == 0 || below(rng, 1500) == 0)
            kind = (u32)below(rng, 3);
        bitmap->bytes[i] = kind == 2 ? (u8)below(rng, 256) : (u8)(0xFF * kind);
    }
    set(machine, name, bitmap->bytes, bitmap->size);
    if (below(rng, 2) == 0) {
        (void)ask(machine, "setbit %s 0 %d", name, !bit_at(bitmap, 0));
        (void)ask(machine, "setbit %s 0 %d", name, bit_at(bitmap, 0));
        ck_assert_int_eq(item_of(machine, name)->paged, bitmap->size >= KV_APART_MIN);
    }
}

START_TEST(bitcount_and_bitpos__agree_with_a_loop_over_the_bits)
{
    static struct bitmap bitmap;
    struct machine *machine = kv_create();
    struct rng rng;
    rng_init(&rng, 1);
    for (u32 round = 0; round < 1000; round++) {
        if (round % 10 == 0)
            draw_bitmap(machine, "a", &rng, &bitmap);
        u32 first = (u32)below(&rng, (u64)8 * bitmap.size);
        u32 last = first + (u32)below(&rng, u64_min(8 * bitmap.size - first,
                                                    round % 3 == 0 ? 20 : UINT32_MAX));
        i64 ones = 0;
        i64 positions[2] = {-1, -1};
        for (i64 bit = last; bit >= first; bit--) {
            ones += bit_at(&bitmap, (u64)bit);
            positions[bit_at(&bitmap, (u64)bit)] = bit;
        }
        ck_assert_int_eq(number_of(ask(machine, "bitcount a %u %u bit", first, last)), ones);
        for (int bit = 0; bit < 2; bit++)
            ck_assert_int_eq(number_of(ask(machine, "bitpos a %d %u %u bit", bit, first, last)),
                             positions[bit]);
    }
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(bitop__agrees_with_a_loop_over_the_bytes)
{
    static const char *const lines[] = {"and c a b", "or c a b", "xor c a none b", "not c a",
                                        "and c none a b"};
    static struct bitmap a, b;
    struct machine *machine = kv_create();
    struct rng rng;
    rng_init(&rng, 2);
    for (u32 round = 0; round < 200; round++) {
        u32 kind = round % ARRAY_LENGTH(lines);
        u8 expected[SIZE_MAX_BYTES];
        draw_bitmap(machine, "a", &rng, &a);
        draw_bitmap(machine, "b", &rng, &b);
        for (u32 i = 0; i < SIZE_MAX_BYTES; i++) {
            const u8 x = a.bytes[i], y = b.bytes[i];
            expected[i] = (const u8[]){x & y, x | y, x ^ y, (u8)~x, 0}[kind];
        }
        u32 size = kind == 3 ? a.size : (u32)u64_max(a.size, b.size);
        const struct kv_argument result = {expected, size};
        ck_assert_int_eq(number_of(ask(machine, "bitop %s", lines[kind])), size);
        ck_assert(kv_string_equals(item_of(machine, "c"), &result));
    }
    machine->ops->destroy(machine);
}
END_TEST

/* The charges are those of the released levels. */
static void assert_charged(struct machine *machine, const char *line, u64 reply, u64 budget,
                           u64 work)
{
    (void)machine->ops->work(machine);
    u64 before = kv_of(machine)->forest.work;
    ck_assert_int_eq(number_of(run(machine, line)), (i64)reply);
    ck_assert_uint_eq(kv_of(machine)->budget.work, budget);
    ck_assert_uint_eq(kv_of(machine)->forest.work - before, work);
}

START_TEST(bitcount_and_bitop__cover_a_tall_tree_with_gaps)
{
    static u8 bytes[(2 * KV_PROGRESS_WORK) + 1001], inverse[sizeof(bytes)];
    struct machine *machine = kv_create();
    struct rng rng;
    u64 ones = 1;
    rng_init(&rng, 3);
    for (size_t i = 1, keeps = 0; i < sizeof(bytes); i++) {
        if (i % KV_PAGE_SIZE == 0)
            keeps = below(&rng, 8);
        bytes[i] = keeps != 0 ? (u8)below(&rng, 256) : 0;
        ones += (u64)__builtin_popcount(bytes[i]);
    }
    set(machine, "a", bytes, sizeof(bytes));
    (void)run(machine, "setbit a 7 1");
    ck_assert(item_of(machine, "a")->paged);
    bytes[0] = 1;
    for (size_t i = 0; i < sizeof(bytes); i++)
        inverse[i] = (u8)~bytes[i];
    assert_charged(machine, "bitcount a", ones, 525792, 525289);
    assert_charged(machine, "bitcount a 1 -1", ones - 1, 526816, 525288);
    assert_charged(machine, "bitop not b a", sizeof(bytes), 1052096, 1050578);
    ck_assert(
        kv_string_equals(item_of(machine, "b"), &(struct kv_argument){inverse, sizeof(bytes)}));
    assert_charged(machine, "bitop and c a a", sizeof(bytes), 1577888, 1575867);
    ck_assert(kv_string_equals(item_of(machine, "c"), &(struct kv_argument){bytes, sizeof(bytes)}));
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(rename__takes_over_the_hash_of_a_large_value)
{
    static u8 value[100000] = {1, 2, 3};
    struct machine *machine = kv_create();
    struct machine *direct = kv_create();
    set(machine, "a", value, sizeof(value));
    (void)run(machine, "expire a 100"); /* this replaces the item */
    (void)run(machine, "persist a");
    (void)machine->ops->work(machine);
    ck_assert_str_eq(run(machine, "rename a b"), "+OK");
    ck_assert_uint_lt(machine->ops->work(machine), sizeof(value) / 10);
    set(direct, "b", value, sizeof(value));
    ck_assert_uint_eq(kv_of(machine)->digest_sum, kv_of(direct)->digest_sum);
    ck_assert_uint_eq(kv_item_value_hash(item_of(machine, "b")), XXH3_64bits(value, sizeof(value)));
    machine->ops->destroy(machine);
    direct->ops->destroy(direct);
}
END_TEST

/* ---- HyperLogLog ---- */

static void fill_hll(struct machine *machine, const char *name, u32 first, u32 count)
{
    static struct kv_hll hll;
    kv_hll_init(&hll);
    for (u32 i = first; i < first + count; i++)
        (void)kv_hll_raise(&hll, kv_hll_register_of(&(struct kv_argument){(const u8 *)&i, 4}));
    (void)kv_hll_invalidate(hll.bytes);
    set(machine, name, hll.bytes, hll.size);
}

static struct kv_estimate *slot_of(struct machine *machine, const char *name)
{
    const struct kv_argument key = {(const u8 *)name, (u32)strlen(name)};
    return &kv_of(machine)->estimates[kv_hash(machine->seed, &key) % KV_ESTIMATES];
}

START_TEST(pfcount__a_hit_costs_what_a_miss_does)
{
    struct machine *machine = kv_create();
    const struct kv *kv = kv_of(machine);
    for (u32 count = 10; count <= 10000; count *= 10) {
        fill_hll(machine, "a", 0, count);
        context.id.index++;
        (void)machine->ops->work(machine);
        i64 estimate = number_of(run(machine, "pfcount a"));
        u64 budget = kv->budget.work;
        u64 work = kv->forest.work;
        ck_assert_int_eq(slot_of(machine, "a")->count, estimate);
        ck_assert_int_eq(number_of(run(machine, "pfcount a none")), estimate);
        slot_of(machine, "a")->count = 7;
        (void)machine->ops->work(machine);
        ck_assert_str_eq(run(machine, "pfcount a"), ":7");
        ck_assert_uint_eq(kv->budget.work, budget);
        ck_assert_uint_eq(kv->forest.work, work);
    }
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(pfcount__caches_no_value_that_its_entry_can_still_change)
{
    struct machine *machine = kv_create();
    context.id.index++;
    ck_assert_str_eq(run(machine, "pfadd a x"), ":1");
    ck_assert_str_eq(run(machine, "pfcount a"), ":1");
    ck_assert_uint_eq(slot_of(machine, "a")->item, 0);
    context.id.index++;
    ck_assert_str_eq(run(machine, "pfcount a"), ":1");
    ck_assert_str_eq(run(machine, "pfadd a y"), ":1");
    ck_assert_str_eq(run(machine, "pfcount a"), ":2");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(pfmerge__gives_the_bytes_of_adding_one_by_one)
{
    u8 merged[KV_HLL_DENSE_SIZE];
    struct machine *machine = kv_create();
    fill_hll(machine, "all", 0, 30000);
    fill_hll(machine, "a", 0, 100);
    fill_hll(machine, "b", 100, 20000);
    fill_hll(machine, "c", 10000, 20000);
    const struct kv_argument keys[] = {
        {(const u8 *)"b", 1}, {(const u8 *)"a", 1}, {(const u8 *)"c", 1}};
    run_arguments(machine, KV_PFMERGE, keys, 3, NULL);
    kv_string_read(item_of(machine, "b"), 0, merged, sizeof(merged));
    ck_assert(
        kv_string_equals(item_of(machine, "all"), &(struct kv_argument){merged, sizeof(merged)}));
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(hll_merge__takes_the_higher_of_any_two_ranks)
{
    static struct kv_hll hll;
    u8 own[KV_HLL_REGISTERS], ranks[KV_HLL_REGISTERS], expected[KV_HLL_REGISTERS];
    struct rng rng;
    rng_init(&rng, 4);
    for (size_t i = 0; i < KV_HLL_REGISTERS; i++) {
        own[i] = (u8)below(&rng, KV_HLL_RANKS);
        ranks[i] = (u8)below(&rng, KV_HLL_RANKS);
        expected[i] = (u8)u64_max(own[i], ranks[i]);
    }
    kv_hll_init(&hll);
    kv_hll_set_dense(&hll, own);
    ck_assert(kv_hll_merge(&hll, ranks));
    ck_assert_mem_eq(ranks, expected, sizeof(expected));
}
END_TEST

UNIT_MAIN("kv_bits")
