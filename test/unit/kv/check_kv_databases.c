/* check_kv_databases.c - the cost of unused databases, and expiry dates across databases. */
#include <stdio.h>

#include "test/unit/support/kv_snapshot_unit.h"

/* Applies a command whose words are separated by spaces. It must succeed. */
static void apply_in(struct machine *store, u32 database, const char *text)
{
    const struct kv_origin origin = {.extended = true, .database = (u8)database};
    struct kv_argument words[ARGUMENTS_MAX] = {0};
    struct buffer reply = {0};
    u32 count = 0;
    u8 encoded[256];
    while (*text != '\0') {
        words[count] = (struct kv_argument){(const u8 *)text, (u32)strcspn(text, " ")};
        text += words[count++].size;
        text += *text == ' ';
    }
    enum kv_command command = kv_command_find(words[0].data, words[0].size)->command;
    size_t size = kv_origin_encoded_size(&origin, words + 1, count - 1);
    ASSERT(size <= sizeof(encoded));
    kv_origin_encode(&limits, &origin, command, words + 1, count - 1, encoded);
    context.id.index++;
    store->ops->apply(store, &context, encoded, size, &reply);
    ASSERT(reply.data[0] != '-');
    buffer_deinit(&reply);
}

/* A bit for each database that has memory of its own. */
static u32 allocated_databases(struct machine *store)
{
    u32 bits = 0;
    for (u32 i = 0; i < KV_DATABASES; i++)
        bits |= (u32)(kv_of(store)->databases[i].tables != &kv_no_tables) << i;
    return bits;
}

START_TEST(unused__databases_take_no_memory_and_no_snapshot_bytes)
{
    static const char *const without_effect[] = {"get k",      "del k",   "lpop k",    "set k v xx",
                                                 "expire k 1", "flushdb", "randomkey", "scan 0"};
    struct machine *store = kv_create();
    struct buffer before = {0};
    struct buffer after = {0};
    context.level = FEATURE_LIBRARIES;
    ck_assert_uint_eq(allocated_databases(store), 0);
    apply_in(store, 15, "set k v");
    take_state(store, MIB, &before);
    for (u32 database = 0; database < 15; database++)
        for (u32 i = 0; i < ARRAY_LENGTH(without_effect); i++)
            apply_in(store, database, without_effect[i]);
    ck_assert_uint_eq(allocated_databases(store), 1U << 15);
    take_state(store, MIB, &after);
    ck_assert_uint_eq(after.size, before.size);

    struct machine *copy = restored(after.data, after.size, MIB);
    ck_assert_uint_eq(allocated_databases(copy), 1U << 15);
    apply_in(copy, 15, "flushdb");
    ck_assert_uint_eq(allocated_databases(copy), 0);

    struct machine *first = kv_create();
    buffer_clear(&before);
    apply_in(first, 0, "set k v");
    take_state(first, MIB, &before);
    ck_assert_uint_eq(after.size, before.size + 2); /* the key's tag, and nothing per database */

    first->ops->destroy(first);
    copy->ops->destroy(copy);
    store->ops->destroy(store);
    buffer_deinit(&before);
    buffer_deinit(&after);
}
END_TEST

START_TEST(dates__that_are_overdue_expire_in_order_over_several_ticks)
{
    enum { KEYS = 2 * KV_END_EACH_TICK + 500, FIRST_DATE = 5000 };
    struct machine *store = kv_create();
    context.level = FEATURE_LIBRARIES;
    for (u32 i = 0; i <= KEYS; i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "set k%u v pxat %u", i, FIRST_DATE + i);
        apply_in(store, i % KV_DATABASES, text);
    }
    context.date_ms = FIRST_DATE + KEYS - 1; /* the last key is not due */
    for (u64 expired = 0; expired < KEYS;) {
        context.id.index++;
        store->ops->pass_time(store, &context);
        expired = u64_min(expired + KV_END_EACH_TICK, KEYS);
        ck_assert_uint_eq(kv_key_count(store), KEYS + 1 - expired);
        ck_assert_uint_eq(store->ops->due_date_ms(store), FIRST_DATE + expired);
    }
    context.date_ms = 0;
    store->ops->destroy(store);
}
END_TEST

UNIT_MAIN("kv_databases")
